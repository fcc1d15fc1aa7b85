package group

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/internal/stage"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// Coordinate runs on every replica until ctx ends, with the operator role. On one at a time, the
// coordinator, it hands out turns; on the others it only watches the coordinator's key. Another
// replica takes over ttl after the coordinator has died.
func Coordinate(ctx context.Context, store *clientv3.Client, node string, ttl time.Duration, log *logrus.Entry) {
	retry(ctx, func() error {
		reply, err := keys.Commit(ctx, store, nil, clientv3.OpGet(keys.Coordinator))
		if err != nil {
			return err
		}
		var seen int64
		for _, kv := range reply.Responses[0].GetResponseRange().Kvs {
			seen = kv.ModRevision
			if string(kv.Value) != node && kv.Lease != 0 {
				return mirror.Await(ctx, store, reply.Header.Revision, keys.Coordinator)
			}
		}
		return withLease(ctx, store, ttl, func(lease clientv3.LeaseID) error {
			// Writing the key again also fences this node's own earlier requests that are still under way.
			reply, err := keys.Commit(ctx, store, []clientv3.Cmp{keys.Unchanged(keys.Coordinator, seen)}, clientv3.OpPut(keys.Coordinator, node, clientv3.WithLease(lease)))
			if err != nil || !reply.Succeeded {
				return err
			}
			m, err := loadWith(ctx, store, []string{keys.Specs, layout.Locks})
			if err != nil {
				return err
			}
			log.Debug("coordinating rollouts")
			c := &coordinator{cache: m, store: store, term: reply.Header.Revision, log: log}
			return m.follow(ctx, store, func() (bool, error) { return c.work(ctx) })
		})
	}, func(err error) { log.WithError(err).Debug("not coordinating rollouts") })
}

// withLease keeps a new lease alive while use runs. The node's own lease would not do: the node
// role may not renew one that holds an operator's key.
func withLease(ctx context.Context, store clientv3.Lease, ttl time.Duration, use func(clientv3.LeaseID) error) error {
	limited, cancel := context.WithTimeout(ctx, keys.Timeout)
	defer cancel()
	lease, err := store.Grant(limited, int64(ttl/time.Second))
	if err != nil {
		return err
	}
	alive, end := context.WithCancel(ctx)
	defer func() {
		end()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = store.Revoke(last, lease.ID) // it expires otherwise
	}()
	if _, err := store.KeepAlive(alive, lease.ID); err != nil { // its loss shows as the deletion of its keys
		return err
	}
	return use(lease.ID)
}

type coordinator struct {
	*cache
	store *clientv3.Client
	term  int64 // every write is conditional on it
	log   *logrus.Entry

	details   map[string][]stage.Details // by document
	idleSince map[string]time.Time       // of the groups that have ailments, and no turn that could end them
	turnsSeen map[turnState]time.Time
	tied      map[string]int // by group, the revision that tieCompanions has looked at
}

// work writes all steps that are due. A write that loses a race is no error: the winner's
// arrives through the watch.
func (c *coordinator) work(ctx context.Context) (poll bool, err error) {
	if c.versions[keys.Coordinator].revision != c.term {
		return false, errors.New("the coordinator's lease has ended")
	}
	if err := c.sweep(ctx); err != nil {
		return false, err
	}
	for {
		if isDone, err := c.tieCompanions(ctx); !isDone {
			return true, err
		}
		if areStored, err := c.updateBaselines(ctx); !areStored {
			return true, err
		}
		state := c.state()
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
	for _, p := range c.progress {
		poll = poll || p.Turn != nil || len(p.Failures) > 0 // deadlines and retries
	}
	return poll, nil
}

func (c *coordinator) take(ctx context.Context, step rollout.Step, bars stage.Bars) (written bool, err error) {
	if bars != nil {
		return c.storeBars(ctx, step.Node, bars)
	}
	if step.Node != "" {
		if turn := step.Progress.Turn; turn != nil && turn.ID == "" {
			turn.ID = rand.Text()
		}
		return c.write(ctx, clientv3.OpPut(layout.Progress+step.Node, encode(step.Progress)))
	}
	before := c.rollouts[step.Group]
	written, err = c.write(ctx, clientv3.OpPut(keys.Rollouts+step.Group, encode(step.Rollout)))
	isNews := before.Phase != step.Rollout.Phase || !before.Target.Is(step.Rollout.Target)
	if written && isNews {
		c.log.WithFields(logrus.Fields{"group": step.Group, "revision": step.Rollout.Target.Number, "phase": step.Rollout.Phase}).Info("rollout")
	}
	return written, err
}

// sweep deletes what is left of removed nodes and of groups that were erased from the store.
func (c *coordinator) sweep(ctx context.Context) error {
	orphans := map[string]string{} // to the key that must be absent
	for name := range c.progress {
		if _, member := c.nodes[name]; !member {
			orphans[layout.Progress+name] = layout.Nodes + name
		}
	}
	for name := range c.bars {
		if _, member := c.nodes[name]; !member {
			orphans[stage.BarsPrefix+name] = layout.Nodes + name
		}
	}
	for name := range c.rollouts {
		if _, exists := c.groups[name]; !exists {
			orphans[keys.Rollouts+name] = keys.Specs + name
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
	return nil
}

func (c *coordinator) write(ctx context.Context, op clientv3.Op, conditions ...clientv3.Cmp) (written bool, err error) {
	key := string(op.KeyBytes())
	reply, err := keys.Commit(ctx, c.store, append(conditions, keys.Unchanged(keys.Coordinator, c.term), c.unchanged(key)), op)
	if err != nil {
		return false, fmt.Errorf("cannot write %s: %w", key, err)
	}
	if reply.Succeeded {
		c.put(key, op.ValueBytes(), reply.Header.Revision, op.IsDelete())
	}
	return reply.Succeeded, nil
}
