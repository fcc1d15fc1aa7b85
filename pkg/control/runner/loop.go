package runner

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// conflictDelay is for a lost race whose winner does not arrive through the watch.
const conflictDelay = time.Second

// inboxSize is how many changes can gather during a decision.
const inboxSize = 256

// A Loop takes the steps of one controller. Runner has one for each. A controller that writes nothing can run in a Loop without an election.
type Loop struct {
	Store *clientv3.Client
	Copy  *keyspace.Copy
	// Follow passes each change of the controller's state to post, until its context ends or it fails.
	Follow func(ctx context.Context, post func(Outcome)) error
}

type running struct {
	Loop
	inbox chan Outcome
	fail  context.CancelCauseFunc
	tasks sync.WaitGroup
	stops map[string]context.CancelCauseFunc // by job
	names map[string]bool                    // see Moment.Running
}

// Run returns the first error, once all jobs have ended.
func (l Loop) Run(ctx context.Context, decide Decide) error {
	r := &running{Loop: l, inbox: make(chan Outcome, inboxSize), stops: map[string]context.CancelCauseFunc{}, names: map[string]bool{}}
	defer r.tasks.Wait()
	ctx, r.fail = context.WithCancelCause(ctx)
	defer r.fail(nil)
	r.tasks.Go(func() { r.fail(l.Follow(ctx, func(change Outcome) { r.post(ctx, change) })) })
	for ctx.Err() == nil {
		steps := decide(Moment{Now: time.Now(), Running: r.names})
		switch err := r.take(ctx, steps); {
		case errors.Is(err, keyspace.ErrConflict):
			r.await(ctx, conflictDelay)
		case err != nil:
			return err
		case len(steps.Writes) == 0:
			r.await(ctx, steps.Wake)
		}
		r.drain()
	}
	return context.Cause(ctx)
}

func (r *running) take(ctx context.Context, steps Steps) error {
	for _, t := range steps.Writes {
		if err := r.commit(ctx, t); err != nil {
			return err
		}
	}
	if steps.Stored != nil {
		steps.Stored()
	}
	for _, name := range steps.Stop {
		if r.names[name] {
			r.stops[name](ErrStopped)
		}
	}
	for _, j := range steps.Jobs {
		if !r.names[j.Name] {
			r.start(ctx, j)
		}
	}
	return nil
}

func (r *running) commit(ctx context.Context, t Txn) error {
	ctx = events.With(ctx, t.Event)
	if t.IsQuiet {
		ctx = events.Quiet(ctx)
	}
	for _, w := range t.Then {
		if !t.IsBlind {
			t.If = append(t.If, r.Copy.Unchanged(string(w.KeyBytes())))
		}
	}
	revision, err := keyspace.CommitAt(ctx, r.Store, t.If, t.Then...)
	if err == nil {
		r.Copy.Note(revision, t.Then...)
	}
	return err
}

func (r *running) start(ctx context.Context, j Job) {
	own, stop := context.WithCancelCause(ctx)
	r.stops[j.Name], r.names[j.Name] = stop, true
	r.tasks.Go(func() {
		defer stop(nil)
		outcome, err := j.Run(own, r.Store)
		if err != nil && !errors.Is(context.Cause(own), ErrStopped) {
			r.fail(err)
		}
		r.post(ctx, func() {
			delete(r.stops, j.Name)
			delete(r.names, j.Name)
			if outcome != nil {
				outcome()
			}
		})
	})
}

func (r *running) post(ctx context.Context, outcome Outcome) {
	select {
	case r.inbox <- outcome:
	case <-ctx.Done():
	}
}

// await returns after the next change, or after a time other than 0.
func (r *running) await(ctx context.Context, wake time.Duration) {
	var timer <-chan time.Time
	if wake > 0 {
		timer = time.After(wake)
	}
	select {
	case <-ctx.Done():
	case <-timer:
	case change := <-r.inbox:
		change()
	}
}

// drain takes all changes that are waiting, so that a burst costs one decision.
func (r *running) drain() {
	for {
		select {
		case change := <-r.inbox:
			change()
		default:
			return
		}
	}
}
