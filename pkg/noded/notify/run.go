package notify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The topics of the sender's own warnings.
const (
	webhookTopic   = "webhook"
	heartbeatTopic = "heartbeat"
	settingsTopic  = "notifications"
)

const (
	storeTimeout = 10 * time.Second
	beatInterval = time.Minute
	maxInterval  = 20 * time.Second
	// maxUndelivered is how long the heartbeat goes on while the webhook takes no message.
	maxUndelivered = 15 * time.Minute
)

// A notifier runs on each replica. All of them time the problems, so that any can take over at once.
type notifier struct {
	store *clientv3.Client
	node  string
	root  string
	warn  func(topic string, problem error)

	tracker tracker
	started time.Time
	looked  time.Time
	// sent is ahead of the store's record while that cannot be written, as when the store is full.
	sent         record
	sentRevision int64
	// announced is ahead in the same way.
	announced         announced
	announcedRevision int64

	markedAt *int64 // the revision of the settings with which layout.NoAlerts is known to agree

	settings     notifyconf.Settings
	nextPost     time.Time
	failingSince time.Time // zero unless a message is waiting
	nextBeat     time.Time
	beats        sync.WaitGroup
}

// Run serves until ctx ends. The store has the role operator. file is for what the node has sent without the store.
// The node below root sends nothing if it is a rehearsal. warn takes nil when a warning is over.
func Run(ctx context.Context, store *clientv3.Client, node, root, file string, warn func(topic string, problem error)) {
	n := &notifier{store: store, node: node, root: root, warn: warn, tracker: tracker{}, started: time.Now()}
	quorum := newQuorumAlarm(store, node, file)
	defer n.standBy()
	defer warn(settingsTopic, nil)
	for clock.Sleep(ctx, 200*time.Millisecond) {
		call, cancel := context.WithTimeout(ctx, storeTimeout)
		s, err := load(call, store)
		cancel()
		if rehearsal.IsOn(root) {
			s.settings = notifyconf.Settings{Delay: notifyconf.DefaultDelay}
		} else {
			quorum.round(ctx, err == nil, time.Now())
		}
		if err != nil { // the node's session reports that
			clock.Sleep(ctx, time.Second)
			continue
		}
		warn(settingsTopic, s.damage)
		n.mark(ctx, s)
		n.runTests(ctx, s.tests)
		n.round(ctx, s, time.Now())
		n.pause(ctx, s)
	}
}

func isOff(s notifyconf.Settings) bool { return s.Webhook == "" && s.Heartbeat == "" }

func interval(s notifyconf.Settings) time.Duration { return min(s.Delay/6, maxInterval) }

// pause waits for a change of the keys and, unless notifications are off, at most for an interval.
func (n *notifier) pause(ctx context.Context, s stored) {
	if !isOff(s.settings) {
		limited, cancel := context.WithTimeout(ctx, interval(s.settings))
		defer cancel()
		ctx = limited
	}
	keys := []keyspace.Range{keyspace.Prefix(layout.Notifications), keyspace.Prefix(layout.FormatKey)} // see mark
	_ = mirror.Watch(ctx, n.store, keys, s.revision, func([]*mvccpb.Event) bool { return false })      // the caller reads again
}

func (n *notifier) round(ctx context.Context, s stored, now time.Time) {
	if s.settings != n.settings {
		n.settings = s.settings
		n.standBy()
	}
	if s.sentRevision != n.sentRevision {
		n.sent, n.sentRevision = s.sent, s.sentRevision
	}
	if s.announcedRevision != n.announcedRevision {
		n.announced, n.announcedRevision = maps.Clone(s.announced), s.announcedRevision
	}
	if isOff(s.settings) {
		clear(n.tracker)
		return
	}
	call, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	v, sender, err := look(call, n.store)
	if err != nil { // the heartbeat's silence reports that
		return
	}
	span := min(now.Sub(n.looked), 2*interval(s.settings)) // one look says little about a long gap
	n.looked = now
	v.mergeFailedImages(n.sent)
	n.tracker.observe(v, n.sent, span, s.settings.Delay)
	if sender != n.node {
		n.standBy()
		return
	}
	if s.settings.Heartbeat != "" && !now.Before(n.nextBeat) && n.canReport(now) {
		n.nextBeat = now.Add(beatInterval)
		n.beats.Go(func() { n.report(heartbeatTopic, beat(ctx, s.settings)) })
	}
	if s.settings.Webhook != "" && !now.Before(n.nextPost) {
		due := n.tracker.due(v, n.sent, s.settings.Delay)
		due.updates = n.findUpdates(call, v, now)
		n.deliver(ctx, due, now)
	}
	if !maps.Equal(n.announced, s.announced) {
		n.save(ctx, updatesKey.Unchanged(s.announcedRevision), updatesKey.Put(n.announced))
	}
	if !maps.Equal(n.sent, s.sent) {
		n.save(ctx, sentKey.Unchanged(s.sentRevision), sentKey.Put(n.sent))
	}
}

// canReport is what a heartbeat vouches for. A node that keeps restarting never gets to send a message.
func (n *notifier) canReport(now time.Time) bool {
	isSettled := now.Sub(n.started) >= min(n.settings.Delay, notifyconf.DefaultDelay)
	delivers := n.failingSince.IsZero() || now.Sub(n.failingSince) < maxUndelivered
	return isSettled && delivers
}

// deliver changes the record only AFTER the receiver has taken the message. A crash between the
// two repeats that message, and loses none.
func (n *notifier) deliver(ctx context.Context, due news, now time.Time) {
	text, part := due.message()
	if !part.isEmpty() {
		n.nextPost = now.Add(n.settings.Delay / 2)
		err := post(ctx, n.settings, text)
		n.report(webhookTopic, err)
		if err != nil {
			n.failingSince = cmp.Or(n.failingSince, now)
			return
		}
	}
	n.failingSince = time.Time{}
	n.sent = n.tracker.after(n.sent, part)
	for _, u := range part.updates {
		n.announced[u.group] = u.Number
	}
}

// save also works while noded stops. After a failure, the next round finds the same difference.
func (n *notifier) save(ctx context.Context, condition clientv3.Cmp, write clientv3.Op) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	_ = keyspace.Commit(ctx, n.store, []keyspace.Condition{condition}, write)
}

func (n *notifier) report(topic string, err error) {
	if err != nil {
		err = finding.Finding{Cause: fmt.Sprintf("%.200s", err), Remedy: finding.Advise("try %s", finding.Nodectl("notify", "--test"))}
	}
	n.warn(topic, err)
}

// standBy drops what concerns only a sender with the same settings.
func (n *notifier) standBy() {
	n.beats.Wait()
	n.nextPost, n.nextBeat, n.failingSince = time.Time{}, time.Time{}, time.Time{}
	n.warn(webhookTopic, nil)
	n.warn(heartbeatTopic, nil)
}

func (n *notifier) runTests(ctx context.Context, tests map[keyspace.Key[test]]test) {
	for key, t := range tests {
		if t.Node != n.node || t.Done {
			continue
		}
		result := test{Done: true}
		if err := n.try(ctx, t.Settings); err != nil {
			result.Failure = err.Error()
		}
		n.save(ctx, key.WrittenOnce(), key.Replace(result)) // unless the command has given up, or has its result
	}
}

func (n *notifier) try(ctx context.Context, s notifyconf.Settings) error {
	if rehearsal.IsOn(n.root) {
		return rehearsal.ErrSilent
	}
	if s.Heartbeat != "" {
		if err := beat(ctx, s); err != nil {
			return fmt.Errorf("the heartbeat: %w", err)
		}
	}
	if s.Webhook == "" {
		return nil
	}
	text := "TEST from " + n.node + ": this cluster's problems will be reported here."
	if s.Template == "" {
		text += " If you see this as JSON, run: nodectl notify --template '" + notifyconf.Placeholder + "'"
	}
	if err := post(ctx, s, text); err != nil {
		return fmt.Errorf("the webhook: %w", err)
	}
	if s.Webhook == n.settings.Webhook {
		n.warn(webhookTopic, nil)
	}
	return nil
}
