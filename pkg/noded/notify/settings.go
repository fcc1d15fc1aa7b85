package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
)

// A Change has the settings that an operator has given, and nil for the others.
type Change struct {
	Webhook, Template, Heartbeat *string
	Delay                        *time.Duration
	Test                         bool // also of the URLs that stay
	Decline                      bool
}

// apply returns the new settings, and the part of them that needs a test.
func (c Change) apply(s notifyconf.Settings) (next, untested notifyconf.Settings) {
	if c.Webhook != nil {
		s.Webhook, s.Template = *c.Webhook, "" // the old template was for another receiver, and may have its token
	}
	if s.Webhook == "" {
		s.Delay = notifyconf.DefaultDelay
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
func Configure(ctx context.Context, store *clientv3.Client, c Change) (_ notifyconf.Settings, tester string, err error) {
	before, err := load(ctx, store)
	if err != nil {
		return notifyconf.Settings{}, "", err
	}
	s, untested := c.apply(before.settings)
	if err := s.Check(); err != nil {
		return s, "", err
	}
	if c.Decline && !s.Declined {
		return s, "", errors.New("cannot decline alerts while a webhook is set; add --webhook off")
	}
	if untested != (notifyconf.Settings{}) {
		tester, err = requestTest(ctx, store, untested)
	} else if c.Test {
		err = errors.New("there is nothing to test; set a webhook or a heartbeat first")
	}
	isUnchanged := c == Change{Test: c.Test}
	if err != nil || isUnchanged {
		return s, tester, err
	}
	writes := []keyspace.Write{notifyconf.Key.Put(s), notifyconf.MarkOp(s.IsUndecided())}
	if s.Webhook != before.settings.Webhook {
		latest, err := load(ctx, store) // messages may have gone out during the test
		if err != nil {
			return s, tester, err
		}
		if s.Webhook == "" {
			clear(latest.sent)
		}
		writes = append(writes, sentKey.Put(latest.sent.forNewReceiver()))
	}
	err = keyspace.Commit(ctx, store, []keyspace.Condition{notifyconf.Key.Unchanged(before.settingsRevision)}, writes...)
	if errors.Is(err, keyspace.ErrConflict) {
		err = errors.New("somebody else has just changed the settings; repeat the command")
	}
	return s, tester, err
}

// A test goes out from the node that will send the messages, because a workstation has another network.
type test struct {
	notifyconf.Settings
	Node    string `json:"node"`
	Done    bool   `json:"done,omitempty"`
	Failure string `json:"failure,omitempty"`
}

func requestTest(ctx context.Context, store *clientv3.Client, s notifyconf.Settings) (sender string, err error) {
	_, sender, err = look(ctx, store)
	if err != nil {
		return "", err
	}
	if sender == "" {
		return "", errors.New("no replica is up to send notifications; see 'nodectl nodes'")
	}
	const seconds = 60
	lease, err := store.Grant(ctx, seconds)
	if err != nil {
		return "", err
	}
	defer func() { _, _ = store.Revoke(ctx, lease.ID) }() // it expires otherwise
	key := testKeys.At(rand.Text())
	written, err := keyspace.CommitAt(ctx, store, nil, key.PutUnder(lease.ID, test{Settings: s, Node: sender}))
	if err != nil {
		return "", err
	}
	_ = mirror.Await(ctx, store, written, string(key)) // the read says whether there is a result
	now, err := load(ctx, store)
	switch result := now.tests[key]; {
	case err != nil || !result.Done:
		return "", fmt.Errorf("%s has not sent the test in time, so nothing was changed; see 'nodectl nodes'", sender)
	case result.Failure != "":
		return "", fmt.Errorf("the test from %s has failed, so nothing was changed: %s", sender, result.Failure)
	}
	return sender, nil
}
