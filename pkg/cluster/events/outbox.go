package events

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

const (
	// maxWaiting bounds the file of a node that cannot reach a quorum. The journal has the events that come after.
	maxWaiting    = 500
	maxRetryDelay = 30 * time.Second
)

// An Outbox has what a node reports, on disk until the store has taken it. So a session needs no quorum, and a reboot loses nothing.
type Outbox struct {
	node, file string
	log        *logrus.Entry
	added      chan struct{}

	mu    sync.Mutex
	state outboxFile
}

type outboxFile struct {
	BootID  string    `json:"bootID"`
	Version string    `json:"version"`
	Update  string    `json:"update,omitempty"` // the version of the update in progress
	Waiting []waiting `json:"waiting,omitempty"`
}

type waiting struct {
	ID    string `json:"id"`
	Event Event  `json:"event"`
}

// OpenOutbox takes a damaged file for an empty one.
func OpenOutbox(node, file string, log *logrus.Entry) *Outbox {
	state, err := jsonfile.ReadOptional[outboxFile](file)
	if err != nil {
		log.WithError(err).Warn("the events that this node has not reported yet are lost")
	}
	return &Outbox{node: node, file: file, log: log, added: make(chan struct{}, 1), state: state}
}

// Add gives an event its time, and returns when it is on disk.
func (o *Outbox) Add(e Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.add(e)
}

// NoteBoot adds an event if the node has booted, or runs another version, since the last call.
func (o *Outbox) NoteBoot(bootID, version string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.state
	o.state.BootID, o.state.Version = bootID, version
	e := Event{Author: string(Cluster), Role: Cluster, Verb: "boot", Target: "node/" + o.node, Result: OK, Detail: version}
	if before.Version != "" && before.Version != version {
		e.Detail = fmt.Sprintf("%s, after %s", version, before.Version)
	}
	if before.BootID != bootID || before.Version != version {
		o.add(e)
	}
}

// NoteUpdate adds the outcome of an update that has ended since the last call. coming is the version of the
// update in progress, or "". An update lasts until the health gate has decided.
func (o *Outbox) NoteUpdate(running, coming string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ended := o.state.Update
	if ended == coming {
		return
	}
	o.state.Update = coming
	e := Event{Author: string(Cluster), Role: Cluster, Verb: "upgrade", Target: "node/" + o.node, Result: OK, Detail: "to " + ended}
	if running != ended {
		e.Result, e.Detail = Failed, fmt.Sprintf("to %s; the node stays on %s", ended, running)
	}
	if ended != "" {
		o.add(e)
	}
	o.save()
}

func (o *Outbox) add(e Event) {
	e.Time = time.Now()
	e = e.cleaned()
	if len(o.state.Waiting) >= maxWaiting {
		o.log.WithField("event", string(e.encode())).Warn("too many events await a quorum; this one is only in the journal")
		return
	}
	o.state.Waiting = append(o.state.Waiting, waiting{ID: newID(), Event: e})
	o.save()
	tasks.Wake(o.added)
}

func (o *Outbox) save() {
	if err := jsonfile.Write(o.file, o.state, 0o600); err != nil {
		o.log.WithError(err).Warn("cannot save the events that this node has not reported yet")
	}
}

// Run reports the events until ctx ends. The store has the node's role.
func (o *Outbox) Run(ctx context.Context, store clientv3.KV) {
	delay := time.Second
	for ctx.Err() == nil {
		if err := o.send(ctx, store); err != nil {
			o.log.WithError(err).Debug("cannot report the node's events")
			clock.Sleep(ctx, delay)
			delay = min(2*delay, maxRetryDelay)
			continue
		}
		delay = time.Second
		select {
		case <-o.added:
		case <-ctx.Done():
		}
	}
}

// send may repeat an event whose response was lost. A Keeper knows it by its ID.
func (o *Outbox) send(ctx context.Context, store clientv3.KV) error {
	o.mu.Lock()
	due := slices.Clone(o.state.Waiting)
	o.mu.Unlock()
	for _, w := range due {
		if err := keyspace.Key[[]byte](inboxKey(w.ID, o.node)).Set(ctx, store, w.Event.encode()); err != nil {
			return err
		}
		o.mu.Lock()
		o.state.Waiting = o.state.Waiting[1:]
		o.save()
		o.mu.Unlock()
	}
	return nil
}
