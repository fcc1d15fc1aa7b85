package driver

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A View is what others have written to the store.
type View struct {
	Orders   upgrades.Orders
	Revision int64            // of Orders; 0 if the driver has its orders from elsewhere
	Nodes    []registry.Entry // sorted by name
	Learners []string         // the replicas that do not vote
	Groups   map[string]rollout.Rollout
	Services map[string][]string // by node, the sorted names that it has in DNS
	Revoked  map[string]time.Time
}

// A Mirror is the Cluster of a store. It needs no quorum, and keeps what it has while the store is away.
type Mirror struct {
	changed chan struct{}

	mu       sync.Mutex
	orders   map[string]stored[upgrades.Orders]
	trust    map[string]stored[registry.Trust]
	nodes    map[string]stored[registry.Node]
	live     map[string]stored[registry.Status]
	groups   map[string]stored[rollout.Rollout]
	services map[string]stored[struct{}]
	learners []string
}

type stored[T any] struct {
	value    T
	revision int64
}

// Follow returns once the mirror is complete, or ctx has ended. The mirror follows the store until then, in some tasks.
// Without withOrders it leaves the orders out.
func Follow(ctx context.Context, store *clientv3.Client, tasks *sync.WaitGroup, withOrders bool) (*Mirror, error) {
	m := &Mirror{changed: make(chan struct{}, 1)}
	members := make(chan struct{}, 1)
	f := follower{m, store, tasks}
	loads := []<-chan struct{}{
		follow(ctx, f, keyspace.Range{Key: layout.Trust}, &m.trust, nil),
		follow(ctx, f, keyspace.Prefix(layout.Nodes), &m.nodes, members),
		follow(ctx, f, keyspace.Prefix(layout.Live), &m.live, members),
		follow(ctx, f, keyspace.Prefix(layout.GroupRollouts), &m.groups, nil),
		follow(ctx, f, keyspace.Prefix(layout.Services), &m.services, nil),
	}
	if withOrders {
		loads = append(loads, follow(ctx, f, keyspace.Range{Key: layout.UpgradeOrders}, &m.orders, nil))
	}
	for _, loaded := range loads {
		select {
		case <-loaded:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	m.readLearners(ctx, store)
	tasks.Go(func() {
		for clock.Sleep(ctx, time.Second) {
			select {
			case <-members: // a promotion has no key of its own
				m.readLearners(ctx, store)
			case <-ctx.Done():
			}
		}
	})
	return m, nil
}

type follower struct {
	*Mirror
	store *clientv3.Client
	tasks *sync.WaitGroup
}

// follow keeps a map up to date, by the rest of each key. A value that cannot be read counts as absent.
func follow[T any](ctx context.Context, f follower, r keyspace.Range, into *map[string]stored[T], also chan struct{}) (loaded <-chan struct{}) {
	put := func(values map[string]stored[T], kv *mvccpb.KeyValue) {
		name, entry := strings.TrimPrefix(string(kv.Key), r.Key), stored[T]{revision: kv.ModRevision}
		delete(values, name)
		if json.Unmarshal(kv.Value, &entry.value) == nil {
			values[name] = entry
		}
	}
	change := func(edit func()) {
		f.mu.Lock()
		defer f.mu.Unlock()
		edit()
		signal(f.changed)
		signal(also)
	}
	first := make(chan struct{}, 1)
	f.tasks.Go(func() {
		mirror.Follow(ctx, f.store, r, mirror.Follower{
			Load: func() (func(*mvccpb.KeyValue), func()) {
				fresh := map[string]stored[T]{}
				commit := func() {
					change(func() { *into = fresh })
					signal(first)
				}
				return func(kv *mvccpb.KeyValue) { put(fresh, kv) }, commit
			},
			Change: func(events []*mvccpb.Event) {
				change(func() {
					for _, e := range events {
						put(*into, e.Kv)
					}
				})
			},
			Failed: func(error) {}, // it goes on trying, and the node's session or the command reports the store
		})
	})
	return first
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// readLearners keeps the last list after a failure. The reboot lock checks the quorum again in any case.
func (m *Mirror) readLearners(ctx context.Context, store *clientv3.Client) {
	ctx, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	reply, err := store.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var learners []string
	for _, name := range slices.Sorted(maps.Keys(m.nodes)) {
		n := m.nodes[name].value
		if !n.Replica {
			continue
		}
		if member := authority.MemberOf(reply.Members, name, n.Address); member == nil || member.IsLearner {
			learners = append(learners, name)
		}
	}
	if !slices.Equal(learners, m.learners) {
		m.learners = learners
		signal(m.changed)
	}
}

// View implements Cluster.
func (m *Mirror) View() (View, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := View{
		Orders: m.orders[""].value, Revision: m.orders[""].revision, Learners: m.learners, Revoked: m.trust[""].value.Revoked,
		Groups: map[string]rollout.Rollout{}, Services: map[string][]string{},
	}
	for _, name := range slices.Sorted(maps.Keys(m.nodes)) {
		e := registry.Entry{Node: m.nodes[name].value}
		if status, isLive := m.live[name]; isLive {
			e.Status = &status.value
		}
		if !e.Leaving {
			v.Nodes = append(v.Nodes, e)
		}
	}
	for name, group := range m.groups {
		v.Groups[name] = group.value
	}
	for _, key := range slices.Sorted(maps.Keys(m.services)) {
		service, rest, _ := strings.Cut(key, "/")
		node, _, _ := strings.Cut(rest, "/")
		if !slices.Contains(v.Services[node], service) {
			v.Services[node] = append(v.Services[node], service)
		}
	}
	return v, m.changed
}
