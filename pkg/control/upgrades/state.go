package upgrades

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Course is how far the rollout of an order has come. Only the driver writes it.
type Course struct {
	Attempt int `json:"attempt"`
	// Serial is that of the orders for which the driver has last asked all nodes. So a command knows when the records respond to it.
	Serial int `json:"serial"`
	rollout.Course
	HasBegun bool `json:"begun,omitempty"` // a node has had a turn
	// Finished is when the rollout came to its end after that. It stays when a node that returns or joins opens the rollout again.
	Finished time.Time `json:"finished,omitzero"`
}

// A Standing is where a node is with respect to an order.
type Standing string

// The standings.
const (
	Current   Standing = "current" // it has reached the order's goal
	Waiting   Standing = "waiting" // for its batch, or for the end of another update
	Upgrading Standing = "upgrading"
	Staged    Standing = "staged"   // it has the release, and reboots into it later
	Deferred  Standing = "deferred" // it is pinned, outside its window or needed by others, or it has rejected the version
	Held      Standing = "held"
	Down      Standing = "down"
	Refused   Standing = "refused" // something is wrong with the release for this node, or with the node's updater
	Failed    Standing = "failed"
	Exempt    Standing = "exempt" // the order is not for a node such as this
)

// A Step is how far the turn of a node has come. The zero value is before anything was sent.
type Step string

// The steps.
const (
	Sending    Step = "sending" // stored BEFORE the request, which the node may have got even if the driver never learns that
	Accepted   Step = "accepted"
	Struggling Step = "struggling" // a step of the updater has failed, and the updater repeats it
	PutOff     Step = "put off"    // the node has said "not now"
	Settling   Step = "settling"   // the node has passed its health gate, and has yet to report that it works
)

// A Record is where one node is. Only the driver writes it.
type Record struct {
	Upgrade  string   `json:"upgrade"` // the name of its order
	Attempt  int      `json:"attempt"`
	Machine  string   `json:"machine"` // so that a later node of the same name does not inherit the record
	Standing Standing `json:"state"`
	Version  string   `json:"version,omitempty"` // that it ran when it last responded
	Text     string   `json:"text,omitempty"`
	// HasDetail says that the node's updater has more to say than every role may read.
	HasDetail bool `json:"detail,omitempty"`
	// BootID is the boot in which the node was found Current or, in a turn, the boot that the turn has to end.
	BootID string `json:"bootID,omitempty"`
	// HasArrived says that the node was Current in this attempt. If its owner changes its version again, that stays so.
	HasArrived bool `json:"arrived,omitempty"`
	// IsLost says that an upgrade has given the node up, and that it has not responded since. It may still hold the reboot lock.
	IsLost bool `json:"lost,omitempty"`
	// IsOverdue says that it has waited for longer than permit.LongWait.
	IsOverdue bool `json:"overdue,omitempty"`
	// Services are the names that it has shared with other nodes in DNS. They stay, so that an instance which is gone is still missed.
	Services []string `json:"services,omitempty"`

	// The rest is about its turn.
	Step       Step     `json:"step,omitempty"`
	Goal       string   `json:"goal,omitempty"`     // the version that it reboots into
	NeedsWhole bool     `json:"whole,omitempty"`    // the delta has failed
	Problems   []string `json:"problems,omitempty"` // the topics of those that a canary has had ever since before its turn
}

// State is all that is below layout.Upgrades, except for the permits.
type State struct {
	Orders   Orders
	Revision int64             // at which Orders was written; 0 if it never was
	Courses  map[string]Course // by the names of their orders
	Records  map[string]Record // by node
	Driver   string            // "" while no replica drives
}

// NewState returns the state of a cluster that has had no upgrade.
func NewState() State { return State{Courses: map[string]Course{}, Records: map[string]Record{}} }

// Clone returns a copy that later changes of the maps leave alone.
func (s State) Clone() State {
	s.Courses, s.Records = maps.Clone(s.Courses), maps.Clone(s.Records)
	return s
}

// The keys of a State.
const (
	OrdersKey  keyspace.Key[Orders]         = layout.UpgradeOrders
	Courses    keyspace.Map[Course]         = layout.UpgradeCourses
	Records    keyspace.Map[Record]         = layout.UpgradeRecords
	DriverKey  keyspace.Key[string]         = layout.UpgradeDriver
	PermitsKey keyspace.Key[layout.Permits] = layout.RebootPermits
)

// Bindings connects all fields but Revision to a copy of the store.
func (s *State) Bindings() []keyspace.Binding {
	return []keyspace.Binding{OrdersKey.Into(&s.Orders), Courses.Into(&s.Courses), Records.Into(&s.Records), DriverKey.Into(&s.Driver)}
}

// Read needs a quorum, unless an option says otherwise.
func Read(ctx context.Context, store clientv3.KV, options ...keyspace.Option) (State, error) {
	var s State
	c := keyspace.NewCopy(s.Bindings()...)
	if err := c.Load(ctx, store, options...); err != nil {
		return s, fmt.Errorf("cannot read the upgrades: %w", err)
	}
	s.Revision = c.Revision(layout.UpgradeOrders)
	return s, nil
}

// CourseOf returns the course of an order's present attempt. It has no phase until the driver has begun.
func (s State) CourseOf(name string) Course {
	order := s.Orders.Upgrades[name]
	if course := s.Courses[name]; course.Attempt == order.Attempt {
		return course
	}
	course := Course{Attempt: order.Attempt}
	if len(order.Canaries) > 0 {
		course.Batch = rollout.Batch{Number: 1, Nodes: order.Canaries, IsCanary: true}
	}
	return course
}

// RecordOf returns a node's record, unless that is of an earlier attempt.
func (s State) RecordOf(node string) (Record, bool) {
	r, found := s.Records[node]
	order, isOrdered := s.Orders.Upgrades[r.Upgrade]
	if !found || !isOrdered || order.Attempt != r.Attempt {
		return Record{}, false
	}
	return r, true
}

// Changes returns the writes that lead to a later state. Those of the records come first, and last among them those of the turns.
// So a course never refers to records that are not there, even if the writes need several transactions.
func (s State) Changes(later State) []keyspace.Write {
	isInTurn := func(w keyspace.Write) bool {
		return later.Records[strings.TrimPrefix(string(w.KeyBytes()), layout.UpgradeRecords)].Standing == Upgrading
	}
	records := changes(Records, s.Records, later.Records)
	turns := lists.Filter(records, isInTurn)
	writes := slices.Concat(slices.DeleteFunc(records, isInTurn), turns, changes(Courses, s.Courses, later.Courses))
	if later.Orders.Serial != s.Orders.Serial {
		writes = append(writes, OrdersKey.Put(later.Orders))
	}
	return writes
}

func changes[T Course | Record](m keyspace.Map[T], before, after map[string]T) (writes []keyspace.Write) {
	for name := range before {
		if _, stays := after[name]; !stays {
			writes = append(writes, m.At(name).Delete())
		}
	}
	for name, value := range after {
		old, existed := before[name]
		if existed && reflect.DeepEqual(old, value) {
			continue
		}
		if w := m.At(name).Put(value); !existed || !bytes.Equal(w.ValueBytes(), m.At(name).Put(old).ValueBytes()) {
			writes = append(writes, w)
		}
	}
	return writes
}

// Equal reports whether the store would have the same for both states.
func (s State) Equal(other State) bool { return len(s.Changes(other)) == 0 }

// Permits returns what the reboot lock has to know of the state.
func (s State) Permits() layout.Permits {
	p := layout.Permits{AreRequired: s.Orders.OrdersReboots(), Versions: map[string]string{}}
	for _, node := range slices.Sorted(maps.Keys(s.Records)) {
		switch r, _ := s.RecordOf(node); {
		case r.Standing == Upgrading && r.Goal != "":
			p.Versions[r.Machine] = r.Goal
		case r.Standing == Failed, r.IsLost:
			p.Failed = append(p.Failed, r.Machine)
		}
	}
	return p
}
