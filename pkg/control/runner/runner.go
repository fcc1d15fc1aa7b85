package runner

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
)

// A Runner is one replica's part in the elections.
type Runner struct {
	Store *clientv3.Client // with the role operator
	Node  string
	// TTL is how long after the death of a leader another replica takes over. After a stop it does so at once.
	TTL time.Duration
	Log *logrus.Entry
}

// An Election chooses the replica that runs some controllers.
type Election struct {
	// Leader has the name of that replica, under its lease.
	Leader keyspace.Key[string]
	// Needs, if it is set, is a key without which the controllers have no work, and nobody leads.
	Needs       string
	Veto        Veto
	Controllers []Controller
}

// A Veto, if it has a Key, keeps all replicas from leading while it holds for that key's value. Each change of the key ends the term.
type Veto struct {
	Key   keyspace.Key[[]byte]
	Holds func(value []byte) bool
}

// Run takes part in an election until ctx ends. While another replica leads, it only holds a watch.
func (r Runner) Run(ctx context.Context, e Election) {
	clock.Retry(ctx, func() error { return r.campaign(ctx, e) }, func(err error) {
		r.Log.WithError(err).WithField("key", e.Leader).Debug("not leading")
	})
}

// campaign returns when the term has ended, or when there is a reason to look again.
func (r Runner) campaign(ctx context.Context, e Election) error {
	var conditions []keyspace.Condition
	if e.Needs != "" {
		needed, err := keyspace.Key[[]byte](e.Needs).Read(ctx, r.Store, keyspace.NamesOnly())
		if err != nil {
			return err
		}
		if !needed.Exists() {
			return mirror.Await(ctx, r.Store, needed.ReadAt, e.Needs)
		}
		conditions = append(conditions, keyspace.Key[[]byte](e.Needs).Present())
	}
	if e.Veto.Key != "" {
		veto, err := e.Veto.Key.Read(ctx, r.Store)
		if err != nil {
			return err
		}
		if e.Veto.Holds(veto.Value) {
			return mirror.Await(ctx, r.Store, veto.ReadAt, string(e.Veto.Key))
		}
		conditions = append(conditions, e.Veto.Key.Unchanged(veto.Revision))
	}
	leader, err := e.Leader.Read(ctx, r.Store)
	if err != nil {
		return err
	}
	if leader.Lease != 0 && leader.Value != r.Node {
		return mirror.Await(ctx, r.Store, leader.ReadAt, string(e.Leader))
	}
	conditions = append(conditions, e.Leader.Unchanged(leader.Revision))
	return keyspace.WithLease(ctx, r.Store, r.TTL, func(lease clientv3.LeaseID) error {
		// Writing the key again also fences this node's own earlier requests that are still under way.
		term, err := keyspace.CommitAt(ctx, r.Store, conditions, e.Leader.PutUnder(lease, r.Node))
		if errors.Is(err, keyspace.ErrConflict) {
			return nil
		}
		if err != nil {
			return err
		}
		return r.lead(e.Leader.Fence(ctx, term), e, term)
	})
}

// lead runs the controllers until the leader's key changes, or this replica can no longer tell. One controller's failure stops no other.
func (r Runner) lead(ctx context.Context, e Election, term int64) error {
	var controllers sync.WaitGroup
	defer controllers.Wait()
	ctx, end := context.WithCancel(ctx)
	defer end()
	for _, c := range e.Controllers {
		controllers.Go(func() {
			clock.Retry(ctx, func() error { return r.control(ctx, c) }, func(err error) {
				r.Log.WithError(err).WithField("controller", c.Name).Debug("the controller begins anew")
			})
		})
	}
	watched := []keyspace.Range{e.Leader.Range()}
	if e.Needs != "" {
		watched = append(watched, keyspace.Range{Key: e.Needs})
	}
	if e.Veto.Key != "" {
		watched = append(watched, e.Veto.Key.Range())
	}
	return mirror.Watch(clientv3.WithRequireLeader(ctx), r.Store, watched, term, func(changes []*mvccpb.Event) bool {
		last := changes[len(changes)-1]
		return string(last.Kv.Key) == e.Needs && last.Type != mvccpb.DELETE
	})
}

func (r Runner) control(ctx context.Context, c Controller) error {
	state, decide := c.Begin()
	if err := state.Load(ctx, r.Store); err != nil {
		return err
	}
	ranges, loaded := state.Ranges, state.Loaded
	follow := func(ctx context.Context, post func(Outcome)) error {
		return mirror.Watch(ctx, r.Store, ranges, loaded, func(changes []*mvccpb.Event) bool {
			post(func() { state.Apply(changes) })
			return true
		})
	}
	return Loop{Store: r.Store, Copy: state, Follow: follow}.Run(ctx, decide)
}
