//go:build !client

// Package follower is a node's side of groups. It takes the turns that the coordinator hands out, gets the services and
// images for them, and ends the holds that moves and backups leave.
// It runs in noded, where package agent starts it.
package follower

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Follow takes the node's turns until ctx ends. It watches one key, and leaves the node as
// it is while the store is unreachable.
func Follow(ctx context.Context, store *clientv3.Client, node string, machine Machine, log *logrus.Entry) {
	f := &follower{store: store, node: node, machine: machine, log: log}
	defer f.projects.running.Wait()
	last := ""
	clock.Retry(ctx, func() error { return f.step(ctx) }, func(err error) {
		if err.Error() != last {
			log.WithError(err).Warn("cannot follow the groups; retrying")
		}
		last = err.Error()
	})
}

type follower struct {
	store   *clientv3.Client
	node    string
	machine Machine
	log     *logrus.Entry
	held    map[string]project.AssignmentRef // nil if the machine has to be asked

	projects projectTurns
}

// A reading is the node's key. Getting a reading takes a quorum.
type reading struct {
	rollout.Progress
	modified, at int64
	valid        bool
}

func (f *follower) key() string { return layout.Progress + f.node }

func (f *follower) read(ctx context.Context) (reading, error) {
	e, err := keys.Progress.At(f.node).Read(ctx, f.store)
	return reading{Progress: e.Value, modified: e.Revision, at: e.ReadAt, valid: e.Exists() && !e.IsDamaged}, err
}

// about returns the progress with a turn as its Turn, if it has that.
func (r reading) about(turn rollout.Turn) (_ rollout.Progress, has bool) {
	return lists.Find(r.ByTurn(), func(p rollout.Progress) bool { return p.Turn.ID == turn.ID })
}

func (r reading) permits(turn rollout.Turn) bool {
	p, has := r.about(turn)
	return has && !p.Turn.Cancelled
}

var errRecordChanged = errors.New("the node's record has changed, or the node was removed")

func (f *follower) write(ctx context.Context, r reading, next rollout.Progress) error {
	key := keys.Progress.At(f.node)
	err := keyspace.Commit(ctx, f.store, []keyspace.Condition{registry.Nodes.At(f.node).Present(), key.Unchanged(r.modified)}, key.Put(next))
	if errors.Is(err, keyspace.ErrConflict) {
		err = errRecordChanged
	}
	return err
}

// step is safe to interrupt anywhere: the store remembers the turn, and the machine the trial.
func (f *follower) step(ctx context.Context) error {
	r, err := f.read(ctx)
	if err != nil {
		return err
	}
	if f.startProjects(ctx, r) {
		f.held = nil
		return f.awaitProjects(ctx, r)
	}
	turn, outcome := r.Turn, Reply{}
	if turn != nil && !turn.Cancelled {
		f.held = nil
		outcome, err = f.take(ctx, *turn)
		if err != nil {
			return err
		}
	}
	if f.held == nil {
		last := Request{Verb: Revert, Reason: outcome.Failure, Cause: outcome.Cause, Resume: true}
		if turn != nil {
			last.Trial = provision.Trial{ID: turn.ID, Timeout: turn.Reach()}
		}
		reply, err := f.machine(ctx, last)
		if err != nil {
			return err
		} else if reply.Failure != "" {
			return errors.New(reply.Failure)
		}
		f.held = map[string]project.AssignmentRef{}
		for group, text := range reply.Held {
			f.held[group] = project.ParseAssignmentRef(text)
		}
	}
	if turn != nil {
		f.logEnd(*turn, outcome.Failure)
		r, err = f.read(ctx)
		if _, has := r.about(*turn); err != nil || !has {
			return err
		}
	} else if r.reports(f.held) {
		return mirror.Await(ctx, f.store, r.at, f.key())
	}
	return f.write(ctx, r, r.End(f.node, f.held, outcome.Failure, outcome.Cause))
}

func (f *follower) logEnd(turn rollout.Turn, failure string) {
	for group, move := range turn.Moves {
		if log := f.log.WithFields(logrus.Fields{"group": group, "revision": move.Revision}); failure != "" {
			log.WithField("reason", failure).Warn("config not applied")
		} else if !turn.Cancelled {
			log.WithField("digest", move.Assignment).Info("config applied")
		}
	}
}

const withdrawn = "the rollout was halted or superseded"

// take tries the turn's documents and confirms them. If it returns a failure, the caller reverts.
func (f *follower) take(ctx context.Context, turn rollout.Turn) (_ Reply, err error) {
	turn.IsTransaction = false // the trial gets the time that was granted
	trial := provision.Trial{ID: turn.ID, Timeout: turn.Timeout, Settle: turn.Settle, Restore: turn.Restore, Expiry: turn.Deadline() - 5*time.Second}
	for _, group := range slices.Sorted(maps.Keys(turn.Moves)) {
		d := provision.GroupDocument{Group: group, Digest: turn.Moves[group].Assignment.String()}
		if d.Digest != "" {
			d.Text, err = f.fetch(ctx, group, turn.Moves[group].Assignment)
			if err != nil {
				return Reply{}, err
			} else if d.Text == nil {
				return Reply{Failure: "the store has no such config of group " + group}, nil
			}
		}
		trial.Documents = append(trial.Documents, d)
	}
	if err := f.addCheck(ctx, turn, &trial); err != nil {
		return Reply{}, err
	}
	limits, err := f.limitsOf(ctx, turn)
	if err != nil {
		return Reply{}, err
	}
	for _, l := range limits {
		trial.IsTransaction = l.Transaction != project.Transaction{}
	}
	if trial.IsTransaction {
		if err := f.prolong(ctx, turn); err != nil {
			return Reply{}, err
		}
	}
	var watcher sync.WaitGroup
	trying, tried := context.WithCancel(ctx)
	watcher.Go(func() { f.interruptIfWithdrawn(trying, turn) })
	reply, err := f.machine(ctx, Request{Verb: Try, Trial: trial, Limits: limits})
	tried()
	watcher.Wait()
	if reply.IsCommitted {
		return Reply{}, err
	}
	if err != nil || reply.Failure != "" {
		return reply, err
	}
	failure := f.reach(ctx, turn)
	if failure != "" || ctx.Err() != nil {
		return Reply{Failure: failure}, ctx.Err()
	}
	isProject := turn.Project != "" // the end of another turn may restart noded, and so needs a scope of its own
	return f.machine(ctx, Request{Verb: Confirm, Trial: provision.Trial{ID: turn.ID, Timeout: turn.Reach()}, Resume: isProject})
}

// addCheck has a trial look for lock-outs, if nobody could ask this node about one of its revisions.
func (f *follower) addCheck(ctx context.Context, turn rollout.Turn, trial *provision.Trial) error {
	if turn.Restore || turn.Project != "" {
		return nil
	}
	for group, move := range turn.Moves {
		r, err := keys.Rollouts.At(group).Get(ctx, f.store)
		if err != nil {
			return err
		}
		agreed, mustCheck := r.UncheckedFor(f.node, move.Assignment)
		trial.IsUnchecked, trial.Agreed = trial.IsUnchecked || mustCheck, append(trial.Agreed, agreed...)
	}
	return nil
}

// limitsOf returns the value of Request.Limits. A node that catches up after a rollout has no operator who could agree.
func (f *follower) limitsOf(ctx context.Context, turn rollout.Turn) (map[string]project.Limits, error) {
	limits := map[string]project.Limits{}
	for group, move := range turn.Moves {
		terms, err := keys.Terms(group).Get(ctx, f.store)
		if err != nil {
			return nil, err
		}
		if terms.Revision != move.Revision || terms.Document != move.Assignment.Document {
			continue
		}
		r, err := keys.Rollouts.At(group).Get(ctx, f.store)
		if err != nil {
			return nil, err
		}
		if r.Phase == rollout.Done {
			terms.Agreed = nil
		}
		if r.Phase == rollout.Done || turn.Restore || move.Assignment.Partial {
			terms.Transaction = project.Transaction{}
		}
		for _, s := range r.Target.Services {
			limits[group+"/"+s.Name] = terms.For(f.node, s.Name)
		}
	}
	return limits, nil
}

// fetch returns a document, or nil. It checks that an operator meant the document for
// the labels that the node has now.
func (f *follower) fetch(ctx context.Context, name string, ref project.AssignmentRef) ([]byte, error) {
	var group rollout.Group
	var node *registry.Node
	var text []byte
	record := keyspace.Key[*registry.Node](registry.Nodes.At(f.node))
	err := keyspace.NewCopy(keys.Specs.At(name).Into(&group), record.Into(&node), keys.Document(name, ref.Document).Into(&text)).Load(ctx, f.store)
	if err != nil {
		return nil, err
	}
	if len(group.Revisions) == 0 || rollout.Digest(text) != ref.Document {
		return nil, nil
	}
	selects := func(r rollout.Revision) bool {
		return ref.LeadsTo(r.For(records.WithFacts(*node).Labels))
	}
	if node == nil || !slices.ContainsFunc(group.Revisions, selects) {
		// After a change of labels the coordinator cancels the turn.
		return nil, fmt.Errorf("no revision of group %s selects this node", name)
	}
	return text, nil
}

// prolong comes BEFORE a transaction.
func (f *follower) prolong(ctx context.Context, turn rollout.Turn) error {
	r, err := f.read(ctx)
	p, has := r.about(turn)
	if err != nil || !has || p.Turn.IsTransaction {
		return err
	}
	prolonged := *p.Turn
	prolonged.IsTransaction = true
	p.Turn = &prolonged
	return f.write(ctx, r, p)
}

// interruptIfWithdrawn ends a trial that is still waiting for health when its turn is taken away.
func (f *follower) interruptIfWithdrawn(ctx context.Context, turn rollout.Turn) {
	clock.Retry(ctx, func() error {
		r, err := f.read(ctx)
		if err != nil {
			return err
		} else if r.permits(turn) {
			return mirror.Await(ctx, f.store, r.at, f.key())
		}
		_, err = f.machine(context.WithoutCancel(ctx), Request{Verb: Revert, Reason: withdrawn})
		clock.Sleep(ctx, 2*time.Second) // the trial may not have begun yet
		return err
	}, func(error) {}) // reach reports a store that stays unreachable
}

// reach proves that the changed node can still reach a quorum, and that it still has the turn.
func (f *follower) reach(ctx context.Context, turn rollout.Turn) (failure string) {
	ctx, cancel := context.WithTimeout(ctx, turn.Reach())
	defer cancel()
	for ; ctx.Err() == nil; clock.Sleep(ctx, 200*time.Millisecond) {
		attempt, cancel := context.WithTimeout(ctx, max(turn.Reach()/4, time.Second)) // a request to a lost leader is never answered
		r, err := f.read(attempt)
		cancel()
		if err == nil && r.permits(turn) {
			return ""
		} else if err == nil {
			return withdrawn
		}
	}
	return fmt.Sprintf("cut off: with the new config the node could not reach a quorum of the store for %v", turn.Reach())
}
