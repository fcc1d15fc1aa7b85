package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	settingsKey = layout.Notifications + "settings"
	sentKey     = layout.Notifications + "sent"
	// testsPrefix + ID is a test, under the lease of the command that waits for it.
	testsPrefix = layout.Notifications + "tests/"

	defaultDelay = 2 * time.Minute
	maxSetting   = 2048 // bytes
)

var errURL = errors.New("expected a URL that begins with https:// or http://, without spaces and of up to 2,048 bytes")

// Settings say where a cluster reports to. An empty URL turns that part off.
type Settings struct {
	Webhook   string `json:"webhook,omitempty"`
	Template  string `json:"template,omitempty"` // of a request's body
	Heartbeat string `json:"heartbeat,omitempty"`
	// Delay is how long a problem, or its absence, has to last before it is reported.
	Delay time.Duration `json:"delay"`
	// Declined says that the owner wants no URL, and no warning about that.
	Declined bool `json:"declined,omitempty"`
}

// Redacted returns the settings for display. A template may hold a token too.
func (s Settings) Redacted() Settings {
	s.Webhook, s.Heartbeat = redact.URLs(s.Webhook), redact.URLs(s.Heartbeat)
	if s.Template != "" {
		s.Template = "custom"
	}
	return s
}

func (s Settings) check() error {
	for name, text := range map[string]string{webhookTopic: s.Webhook, heartbeatTopic: s.Heartbeat} {
		if text != "" && !isURL(text) {
			return fmt.Errorf("cannot use the %s: %w", name, errURL)
		}
	}
	template := cmp.Or(s.Template, defaultTemplate)
	looksLikeJSON := regexp.MustCompile(`^[\s\x{feff}\[]*\{[^{]`).MatchString(template)
	switch {
	case s.Delay < 5*time.Second || s.Delay > maxCalm:
		return fmt.Errorf("the delay is from 5s to 1h, not %v", s.Delay)
	case s.Webhook == "" && (s.Template != "" || s.Delay != defaultDelay):
		return errors.New("a template or a delay needs a webhook")
	case len(template) > maxSetting || !utf8.ValidString(template):
		return errors.New("a template is up to 2,048 bytes of UTF-8")
	case !strings.Contains(template, placeholder), strings.Count(template, "{{") != strings.Count(template, placeholder):
		return errors.New("a template must contain " + placeholder + ", and no other placeholder")
	case looksLikeJSON && !json.Valid([]byte(template)):
		return errors.New("the template is not valid JSON; " + placeholder + " belongs within double quotes")
	}
	return nil
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || len(text) > maxSetting || strings.ContainsFunc(text, unicode.IsSpace) {
		return false
	}
	return u.Hostname() != "" && (u.Scheme == "https" || u.Scheme == "http")
}

// A Change has the settings that an operator has given, and nil for the others.
type Change struct {
	Webhook, Template, Heartbeat *string
	Delay                        *time.Duration
	Test                         bool // also of the URLs that stay
	Decline                      bool
}

// apply returns the new settings, and the part of them that needs a test.
func (c Change) apply(s Settings) (next, untested Settings) {
	if c.Webhook != nil {
		s.Webhook, s.Template = *c.Webhook, "" // the old template was for another receiver, and may have its token
	}
	if s.Webhook == "" {
		s.Delay = defaultDelay
	}
	s.Template = *cmp.Or(c.Template, &s.Template)
	s.Heartbeat = *cmp.Or(c.Heartbeat, &s.Heartbeat)
	s.Delay = *cmp.Or(c.Delay, &s.Delay)
	s.Declined = s.Webhook == "" && (s.Declined || c.Decline)
	if c.Test || c.Webhook != nil || c.Template != nil {
		untested.Webhook, untested.Template = s.Webhook, s.Template
	}
	if c.Test || c.Heartbeat != nil {
		untested.Heartbeat = s.Heartbeat
	}
	return s, untested
}

// Configure stores a change once the cluster has reached its URLs. It returns the settings in
// effect, and the node that has sent a test, if one was due. It needs the role operator.
func Configure(ctx context.Context, store *clientv3.Client, c Change) (_ Settings, tester string, err error) {
	before, err := load(ctx, store)
	if err != nil {
		return Settings{}, "", err
	}
	s, untested := c.apply(before.settings)
	if err := s.check(); err != nil {
		return s, "", err
	}
	if c.Decline && !s.Declined {
		return s, "", errors.New("cannot decline alerts while a webhook is set; add --webhook off")
	}
	if untested != (Settings{}) {
		tester, err = requestTest(ctx, store, untested)
	} else if c.Test {
		err = errors.New("there is nothing to test; set a webhook or a heartbeat first")
	}
	isUnchanged := c == Change{Test: c.Test}
	if err != nil || isUnchanged {
		return s, tester, err
	}
	writes := []clientv3.Op{clientv3.OpPut(settingsKey, encode(s)), markOp(s.IsUndecided())}
	if s.Webhook != before.settings.Webhook {
		latest, err := load(ctx, store) // messages may have gone out during the test
		if err != nil {
			return s, tester, err
		}
		if s.Webhook == "" {
			clear(latest.sent)
		}
		writes = append(writes, clientv3.OpPut(sentKey, encode(latest.sent.forNewReceiver())))
	}
	reply, err := store.Txn(ctx).If(isAt(settingsKey, before.settingsRevision)).Then(writes...).Commit()
	if err == nil && !reply.Succeeded {
		err = errors.New("somebody else has just changed the settings; repeat the command")
	}
	return s, tester, err
}

// Restore stores the settings that a lost cluster has had, unless this one has any. It sends no test.
func Restore(ctx context.Context, store clientv3.KV, s Settings) error {
	if err := s.check(); err != nil {
		return err
	}
	_, err := store.Txn(ctx).If(isAt(settingsKey, 0)).Then(clientv3.OpPut(settingsKey, encode(s)), markOp(s.IsUndecided())).Commit()
	return err
}

// A test goes out from the node that will send the messages, because a workstation has another network.
type test struct {
	Settings
	Node    string `json:"node"`
	Done    bool   `json:"done,omitempty"`
	Failure string `json:"failure,omitempty"`
}

func requestTest(ctx context.Context, store *clientv3.Client, s Settings) (sender string, err error) {
	_, sender, err = look(ctx, store)
	if err != nil {
		return "", err
	}
	if sender == "" {
		return "", errors.New("no replica is up whose release can send notifications; see 'nodectl nodes'")
	}
	const seconds = 60
	lease, err := store.Grant(ctx, seconds)
	if err != nil {
		return "", err
	}
	defer func() { _, _ = store.Revoke(ctx, lease.ID) }() // it expires otherwise
	key := testsPrefix + rand.Text()
	written, err := store.Put(ctx, key, encode(test{Settings: s, Node: sender}), clientv3.WithLease(lease.ID))
	if err != nil {
		return "", err
	}
	_ = mirror.Await(ctx, store, written.Header.Revision, key) // the read says whether there is a result
	now, err := load(ctx, store)
	switch result := now.tests[key]; {
	case err != nil || !result.Done:
		return "", fmt.Errorf("%s has not sent the test in time, so nothing was changed; see 'nodectl nodes'", sender)
	case result.Failure != "":
		return "", fmt.Errorf("the test from %s has failed, so nothing was changed: %s", sender, result.Failure)
	}
	return sender, nil
}
