// Package coordinator carries out the rollouts of groups, on one replica at a time. Package rollout makes the decisions.
// See docs/adr/0026-group-rollouts.md.
// It runs in noded, where package agent starts it.
package coordinator

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Run runs on every replica until ctx ends, with the operator role. On one at a time, the
// coordinator, it hands out turns; on the others it only watches the coordinator's key. Another
// replica takes over ttl after the coordinator has died.
func Run(ctx context.Context, store *clientv3.Client, node string, ttl time.Duration, log *logrus.Entry) {
	clock.Retry(ctx, func() error {
		return records.Lead(ctx, store, layout.Coordinator, node, ttl, func(term int64) error {
			m, err := records.LoadWith(ctx, store, []string{layout.Specs, layout.Locks})
			if err != nil {
				return err
			}
			log.Debug("coordinating rollouts")
			c := &coordinator{Cache: m, store: store, term: term, log: log}
			return m.Follow(ctx, store, func() (bool, error) { return c.work(ctx) })
		})
	}, func(err error) { log.WithError(err).Debug("not coordinating rollouts") })
}

type coordinator struct {
	*records.Cache
	store *clientv3.Client
	term  int64 // every write is conditional on it
	log   *logrus.Entry

	details     map[string][]stage.Details // by document
	idleSince   map[string]time.Time       // of the groups that have ailments, and no turn that could end them
	ailingSince map[ailmentID]time.Time
	turnsSeen   map[turnState]time.Time
	tied        map[string]int // by group, the revision that tieCompanions has looked at
}

// work writes all steps that are due. A write that loses a race is no error: the winner's
// arrives through the watch.
func (c *coordinator) work(ctx context.Context) (poll bool, err error) {
	if c.Versions[layout.Coordinator].Revision != c.term {
		return false, errors.New("the coordinator's lease has ended")
	}
	if err := c.sweep(ctx); err != nil {
		return false, err
	}
	for {
		if isDone, err := c.tieCompanions(ctx); !isDone {
			return true, err
		}
		if areEnded, err := c.endPauses(ctx); !areEnded {
			return true, err
		}
		if areStored, err := c.updateBaselines(ctx); !areStored {
			return true, err
		}
		state := c.State()
		known, err := c.known(ctx, state)
		if err != nil {
			return false, err
		}
		step, bars, due := state.NextKnowing(known)
		if !due {
			poll = len(known.Harm) > 0
			break
		}
		written, err := c.take(ctx, step, bars)
		if !written {
			return true, err
		}
	}
	for _, p := range c.Progress {
		poll = poll || p.Turn != nil || len(p.Failures) > 0 // deadlines and retries
	}
	for _, r := range c.Rollouts {
		poll = poll || r.Batch.Soaks
	}
	return poll, nil
}

func (c *coordinator) take(ctx context.Context, step rollout.Step, bars project.Bars) (written bool, err error) {
	if bars != nil {
		return c.storeBars(ctx, step.Node, bars)
	}
	if step.Node != "" {
		if turn := step.Progress.Turn; turn != nil && turn.ID == "" {
			turn.ID = rand.Text()
		}
		return c.write(ctx, clientv3.OpPut(layout.Progress+step.Node, records.Encode(step.Progress)))
	}
	before := c.Rollouts[step.Group]
	written, err = c.write(records.WithOutcome(ctx, step.Group, before, step.Rollout), clientv3.OpPut(layout.GroupRollouts+step.Group, records.Encode(step.Rollout)))
	isNews := before.Phase != step.Rollout.Phase || !before.Target.Is(step.Rollout.Target)
	if written && isNews {
		c.log.WithFields(logrus.Fields{"group": step.Group, "revision": step.Rollout.Target.Number, "phase": step.Rollout.Phase}).Info("rollout")
	}
	return written, err
}

// sweep deletes what is left of removed nodes and of groups that were erased from the store.
func (c *coordinator) sweep(ctx context.Context) error {
	orphans := map[string]string{} // to the key that must be absent
	for name := range c.Progress {
		if _, member := c.Nodes[name]; !member {
			orphans[layout.Progress+name] = layout.Nodes + name
		}
	}
	for name := range c.Bars {
		if _, member := c.Nodes[name]; !member {
			orphans[layout.Bars+name] = layout.Nodes + name
		}
	}
	for name := range c.Rollouts {
		if _, exists := c.Groups[name]; !exists {
			orphans[layout.GroupRollouts+name] = layout.Specs + name
		}
	}
	for _, key := range c.staleRuns() {
		if _, err := c.write(ctx, clientv3.OpDelete(key)); err != nil {
			return err
		}
	}
	for key, parent := range orphans {
		if _, err := c.write(ctx, clientv3.OpDelete(key), keys.Unchanged(parent, 0)); err != nil {
			return err
		}
	}
	return c.sweepPlaces(ctx)
}

// endPauses deletes those of the groups that are gone. It reports whether all are gone.
func (c *coordinator) endPauses(ctx context.Context) (areEnded bool, err error) {
	for name := range c.Pauses {
		r, exists := c.Rollouts[name]
		isDeleted := r.Phase == rollout.Done && r.Target.Digest == ""
		if exists && !isDeleted {
			continue
		}
		if written, err := c.write(events.Quiet(ctx), clientv3.OpDelete(layout.Pauses+name)); !written {
			return false, err
		}
	}
	return true, nil
}

func (c *coordinator) write(ctx context.Context, op clientv3.Op, conditions ...clientv3.Cmp) (written bool, err error) {
	key := string(op.KeyBytes())
	reply, err := keys.Commit(ctx, c.store, append(conditions, keys.Unchanged(layout.Coordinator, c.term), c.Unchanged(key)), op)
	if err != nil {
		return false, fmt.Errorf("cannot write %s: %w", key, err)
	}
	if reply.Succeeded {
		c.Put(key, op.ValueBytes(), reply.Header.Revision, op.IsDelete())
	}
	return reply.Succeeded, nil
}

// staleRuns returns the keys of the runs of services that are gone or stopped. A service that comes back begins anew, so it has
// missed no run. A stopped service keeps a record that describes a backup.
func (c *coordinator) staleRuns() (stale []string) {
	for key, v := range c.Versions {
		task, isRecord := runs.TaskOf(key)
		if !isRecord || v.Deleted {
			continue
		}
		record := c.Runs[strings.TrimPrefix(key, layout.Runs)]
		isOnlyASchedule := record.Schedule != "" && record.Snapshot.IsZero() // a proxy's report has neither
		needsRecord := func(r rollout.Revision) bool {
			hasService := slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.Name == task.Service })
			isPaused := isOnlyASchedule && slices.Contains(r.Stopped, task.Service)
			return hasService && !isPaused
		}
		if r := c.Rollouts[task.Group]; !needsRecord(r.Target) && !needsRecord(r.Stable) {
			stale = append(stale, key)
		}
	}
	return stale
}
