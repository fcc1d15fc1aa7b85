// Package notifyconf has the stored settings of a cluster's notifications. Package notify changes them and
// sends the messages, and a recovery restores them.
package notifyconf

import (
	"cmp"
	"context"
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
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	// Key holds the Settings.
	Key keyspace.Key[Settings] = layout.NotificationSettings
	// NoAlerts tells the roles that cannot read the settings that those are undecided.
	NoAlerts keyspace.Key[bool] = layout.NoAlerts
	// Placeholder stands for the message in a template.
	Placeholder = "{{message}}"
	// DefaultTemplate has the fields that most chat servers read.
	DefaultTemplate = `{"text":"{{message}}","content":"{{message}}"}`
	// DefaultDelay is the Delay unless the owner has set another.
	DefaultDelay = 2 * time.Minute

	maxDelay   = time.Hour
	maxSetting = 2048 // bytes
)

// ErrURL says what a webhook or a heartbeat has to look like.
var ErrURL = errors.New("expected a URL that begins with https:// or http://, without spaces and of up to 2,048 bytes")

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

// Check returns why the settings cannot be used.
func (s Settings) Check() error {
	for name, text := range map[string]string{"webhook": s.Webhook, "heartbeat": s.Heartbeat} {
		if text != "" && !isURL(text) {
			return fmt.Errorf("cannot use the %s: %w", name, ErrURL)
		}
	}
	template := cmp.Or(s.Template, DefaultTemplate)
	looksLikeJSON := regexp.MustCompile(`^[\s\x{feff}\[]*\{[^{]`).MatchString(template)
	switch {
	case s.Delay < 5*time.Second || s.Delay > maxDelay:
		return fmt.Errorf("the delay is from 5s to 1h, not %v", s.Delay)
	case s.Webhook == "" && (s.Template != "" || s.Delay != DefaultDelay):
		return errors.New("a template or a delay needs a webhook")
	case len(template) > maxSetting || !utf8.ValidString(template):
		return errors.New("a template is up to 2,048 bytes of UTF-8")
	case !strings.Contains(template, Placeholder), strings.Count(template, "{{") != strings.Count(template, Placeholder):
		return errors.New("a template must contain " + Placeholder + ", and no other placeholder")
	case looksLikeJSON && !json.Valid([]byte(template)):
		return errors.New("the template is not valid JSON; " + Placeholder + " belongs within double quotes")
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

// IsUndecided reports whether the owner has neither given a webhook nor declined to. A heartbeat tells of no failed backup.
func (s Settings) IsUndecided() bool { return s.Webhook == "" && !s.Declined }

// MarkOp sets or deletes layout.NoAlerts.
func MarkOp(isUndecided bool) keyspace.Write {
	if isUndecided {
		return NoAlerts.Put(true)
	}
	return NoAlerts.Delete()
}

// Restore stores the settings that a lost cluster has had, unless this one has any. It sends no test.
func Restore(ctx context.Context, store clientv3.KV, s Settings) error {
	if err := s.Check(); err != nil {
		return err
	}
	_, err := keyspace.Request(ctx, store, []keyspace.Condition{Key.Absent()}, Key.Put(s), MarkOp(s.IsUndecided()))
	return err
}
