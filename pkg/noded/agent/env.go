package agent

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"reflect"
	"sync"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/node/ingress"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/uplink"
	"github.com/corebox-os/corebox/pkg/control/asker"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// An Env is what a component gets.
type Env struct {
	Root    local.Root // every path of the node goes through Root.Path
	Name    string
	Address netip.Addr
	// Store has the node role. It talks to a replica that is ready, the node's own if it can.
	// Without a quorum it stays with one, so serializable reads and watches work. Calls wait
	// while no replica is reachable, and fail at a switch: give them a deadline, and repeat them.
	Store *clientv3.Client
	// Access names the node's certificate, which is valid for Name, Address and loopback.
	Access local.Access
	Log    *logrus.Entry

	applets    []string // see Run
	link       *uplink.Link
	linked     *cell[uplink.State]
	second     *cell[netip.Addr] // the node's address of the other family, if it has one
	node       *cell[registry.Node]
	session    *cell[*Session]
	findings   *cell[map[string]finding.Finding] // by topic
	state      *cell[local.State]
	update     *cell[updaterState]
	absent     *cell[absence]
	callers    *cell[[]netip.Addr] // see awaitCalls
	rereads    chan chan<- error   // see applySettings
	turnEnds   chan struct{}       // has room for one signal, from runGroups to runWorkloads
	soakStarts chan struct{}       // likewise, from announceSoak to runHealth
	asker      *asker.Asker
	outbox     *events.Outbox
	visitor    *ingress.Visitor
	serving    *ingress.OwnServices
	topics     *sync.Map // if not nil, it collects the topics of the findings

	observations *cell[registry.Observations]
	secrets      *cell[map[string]bool] // see registry.Status
}

// Node returns this node's record, from disk while the store is unreachable, and a channel that
// is closed when the record changes. The caller must not modify the labels.
func (e *Env) Node() (registry.Node, <-chan struct{}) { return e.node.get() }

// A Session is a time in which the node holds its lease, which carries its status and its services.
type Session struct {
	Lease clientv3.LeaseID
	Done  <-chan struct{} // closed when it ends; if the next has another lease, write the keys again
}

func (s *Session) ended() bool {
	select {
	case <-s.Done:
		return true
	default:
		return false
	}
}

// Session waits until the node has a lease.
func (e *Env) Session(ctx context.Context) (Session, error) {
	for {
		s, changed := e.session.get()
		if s != nil && !s.ended() {
			return *s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return Session{}, ctx.Err()
		}
	}
}

// Connected reports whether a quorum has renewed the node's lease within its TTL.
func (e *Env) Connected() bool { return e.session.current() != nil }

// Report shows a problem in `nodectl nodes`, until it is called with the same topic and nil.
func (e *Env) Report(topic string, problem error) { e.report(topic, problem, finding.Problem) }

// warn is Report for what only ages: the node stays healthy, and nothing waits for it.
func (e *Env) warn(topic string, problem error) { e.report(topic, problem, finding.Warning) }

func (e *Env) report(topic string, problem error, severity finding.Severity) {
	if problem == nil {
		e.replace([]finding.Finding{finding.New(topic, "")}, nil)
		return
	}
	f := finding.FromError(topic, problem)
	f.Severity = cmp.Or(f.Severity, severity)
	e.replace(nil, []finding.Finding{f})
}

// reporter returns a function that replaces the findings of its last call.
func (e *Env) reporter() func(...finding.Finding) {
	var last []finding.Finding
	return func(now ...finding.Finding) {
		e.replace(last, now)
		last = now
	}
}

// replace changes the node's findings in one step, so that no status lacks both the old and the new findings.
func (e *Env) replace(old, now []finding.Finding) {
	e.findings.update(func(before map[string]finding.Finding) map[string]finding.Finding {
		all := maps.Clone(before)
		for _, f := range old {
			delete(all, f.Topic())
		}
		for _, f := range now {
			all[f.Topic()] = f
			if e.topics != nil {
				e.topics.Store(f.Topic(), nil)
			}
		}
		return all
	})
}

// notYetSeen returns the finding of a component that has not had its first look at some kinds.
func notYetSeen(topic string, kinds ...finding.Kind) finding.Finding {
	f := finding.Finding{Kind: finding.Kind(topic), Severity: finding.Pending, Cause: "the node has not looked at them yet"}
	for _, kind := range kinds {
		f.Hides = append(f.Hides, finding.Scope{Kind: kind})
	}
	return f
}

// A cell holds a value and announces its changes.
type cell[T any] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{}
}

func newCell[T any](value T) *cell[T] { return &cell[T]{value: value, changed: make(chan struct{})} }

func (c *cell[T]) get() (T, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value, c.changed
}

// current is get for a caller that waits for no change.
func (c *cell[T]) current() T {
	value, _ := c.get()
	return value
}

func (c *cell[T]) set(value T) { c.update(func(T) T { return value }) }

func (c *cell[T]) update(next func(T) T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value := next(c.value); !reflect.DeepEqual(value, c.value) {
		close(c.changed)
		c.value, c.changed = value, make(chan struct{})
	}
}
