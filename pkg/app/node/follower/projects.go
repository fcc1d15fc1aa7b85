//go:build !client

package follower

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file takes the turns of Compose projects, which run beside each other.

// projectTurns are the turns of Compose projects that have not ended on the node.
type projectTurns struct {
	running sync.WaitGroup
	active  map[string]context.Context // by group; each ends with its turn
}

// startProjects begins the turns that are new, and reports whether any is running. Nothing else may change the node meanwhile.
func (f *follower) startProjects(ctx context.Context, r reading) bool {
	active := map[string]context.Context{}
	for group, turn := range f.projects.active {
		if turn.Err() == nil {
			active[group] = turn
		}
	}
	for _, p := range r.ByTurn() {
		turn := *p.Turn
		if turn.Project == "" || active[turn.Project] != nil {
			continue
		}
		ctx, end := context.WithCancel(ctx)
		active[turn.Project] = ctx
		f.projects.running.Go(func() {
			defer end()
			f.forProject(turn.Project).finish(ctx, turn)
		})
	}
	f.projects.active = active
	return len(active) > 0
}

// awaitProjects returns when the node's record has changed, or a turn has ended.
func (f *follower) awaitProjects(ctx context.Context, r reading) error {
	ctx, wake := context.WithCancel(ctx)
	defer wake()
	for _, turn := range f.projects.active {
		defer context.AfterFunc(turn, wake)()
	}
	err := mirror.Await(ctx, f.store, r.at, f.key())
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (f *follower) forProject(group string) *follower {
	machine := func(ctx context.Context, r Request) (Reply, error) {
		r.Project = group
		return f.machine(ctx, r)
	}
	return &follower{store: f.store, node: f.node, machine: machine, log: f.log}
}

// finish takes a project's turn, and reports its end. Like step, it is safe to interrupt anywhere.
func (f *follower) finish(ctx context.Context, turn rollout.Turn) {
	var outcome Reply
	f.persist(ctx, func() (err error) {
		outcome, err = f.attempt(ctx, turn)
		return err
	})
	f.persist(ctx, func() error { return f.report(ctx, turn, outcome) })
}

// persist repeats an attempt until it succeeds or ctx ends.
func (f *follower) persist(ctx context.Context, attempt func() error) {
	retrying, succeeded := context.WithCancel(ctx)
	defer succeeded()
	var once sync.Once
	clock.Retry(retrying, func() error {
		err := attempt()
		if err == nil {
			succeeded()
		}
		return err
	}, func(err error) {
		once.Do(func() { f.log.WithError(err).Warn("cannot apply a revision; retrying") })
	})
}

// attempt returns what the node has of the project afterwards, with the failure of the turn.
func (f *follower) attempt(ctx context.Context, turn rollout.Turn) (Reply, error) {
	r, err := f.read(ctx)
	if err != nil {
		return Reply{}, err
	}
	var outcome Reply
	turn.Cancelled = !r.permits(turn)
	if !turn.Cancelled {
		outcome, err = f.take(ctx, turn)
		if err != nil {
			return Reply{}, err
		}
	}
	if outcome.IsEnded {
		f.logEnd(turn, "")
		return outcome, nil
	}
	reply, err := f.machine(ctx, Request{Verb: Revert, Reason: outcome.Failure, Cause: outcome.Cause, Resume: true, Trial: provision.Trial{ID: turn.ID, Timeout: turn.Reach()}})
	if err != nil {
		return Reply{}, err
	}
	if reply.Failure != "" {
		return Reply{}, errors.New(reply.Failure)
	}
	f.logEnd(turn, outcome.Failure)
	reply.Failure, reply.Cause = outcome.Failure, outcome.Cause
	return reply, nil
}

// report tries again at once if another turn has written the record.
func (f *follower) report(ctx context.Context, turn rollout.Turn, outcome Reply) error {
	confirmed := project.ParseAssignmentRef(outcome.Held[turn.Project])
	for range rollout.MaxGroups {
		r, err := f.read(ctx)
		p, has := r.about(turn)
		if err != nil || !has {
			return err
		}
		held := map[string]project.AssignmentRef{}
		maps.Copy(held, p.Held)
		held[turn.Project] = confirmed
		if confirmed.IsZero() {
			delete(held, turn.Project)
		}
		kept := map[string]map[string]string{}
		maps.Copy(kept, p.Kept)
		kept[turn.Project] = outcome.Kept
		if len(outcome.Kept) == 0 {
			delete(kept, turn.Project)
		}
		p.Kept = kept
		if err := f.write(ctx, r, p.End(f.node, held, outcome.Failure, outcome.Cause)); !errors.Is(err, errRecordChanged) {
			return err
		}
	}
	return errRecordChanged
}
