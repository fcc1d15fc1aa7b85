// Package runner runs the controllers of a cluster on one replica at a time. It owns the election, the fence, the watches and the
// retries, and knows nothing of what a controller is for. See docs/adr/0261-one-runner.md.
//
// A controller is a function from the state of the store to Steps. It has no loop, no clock and no client. Whatever takes time,
// such as a request to a node, is a Job.
package runner

import (
	"cmp"
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// A Controller begins anew with each term of its replica, and after each failure.
type Controller struct {
	Name string
	// Begin returns an empty copy, which the runner loads and keeps up to date, and the function that decides by it.
	Begin func() (*keyspace.Copy, Decide)
}

// A Decide is called after each change of the store, after its own writes, at the end of a job, and when it has asked to be woken.
// It does no I/O.
type Decide func(Moment) Steps

// A Moment is what a decision knows besides the store.
type Moment struct {
	Now     time.Time
	Running map[string]bool // the names of the jobs that have not ended
}

// Steps are taken in the order of their fields. If a write loses a race, the rest is dropped, and the controller decides again.
type Steps struct {
	Writes []Txn
	// Stored, if set, is called once the store has all writes.
	Stored func()
	// Stop names the jobs whose contexts end with ErrStopped. Their outcomes still count.
	Stop []string
	// Jobs are started, except for those whose names are running.
	Jobs []Job
	// Wake is when to decide again although nothing has changed; 0 for never.
	Wake time.Duration
}

// WakeIn brings Wake forward, if it is later.
func (s *Steps) WakeIn(d time.Duration) {
	d = max(d, 10*time.Millisecond)
	s.Wake = min(cmp.Or(s.Wake, d), d)
}

// A Txn writes single keys. It also requires that each of them is as the controller's copy has it, unless it is Blind.
type Txn struct {
	If      []keyspace.Condition
	Then    []keyspace.Write
	IsBlind bool // for keys that nobody else writes, and that the copy need not have
	// Event describes the transaction. Without one, it has only the event that its keys have in the table of package layout.
	Event   events.Event
	IsQuiet bool // it has no event at all
}

// Write returns the steps of one transaction.
func Write(t Txn) Steps { return Steps{Writes: []Txn{t}} }

// A Job runs beside the decisions, so it must not touch the copy or the controller. Each write under its context is fenced.
type Job struct {
	Name string
	// Run returns its Outcome, or nil. After an error, the controller begins anew.
	Run func(ctx context.Context, store *clientv3.Client) (Outcome, error)
}

// An Outcome hands the result of a job to its controller, between two decisions.
type Outcome func()

// ErrStopped is the cause with which the context of a job ends for Steps.Stop.
var ErrStopped = errors.New("the controller has stopped this job")
