// Package group keeps the configs of groups in the store and carries out their rollouts.
// Operators call Set; every node runs Follow, and every replica Coordinate. Package rollout
// makes the decisions. See docs/adr/0026-group-rollouts.md.
//
// A depot is a replica's blob store: it serves the services' definitions and built images to nodes.
// Package project defines the terms part, share, home and earn.
package group

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/internal/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/internal/stage"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

func encode[T rollout.Group | rollout.Rollout | rollout.Progress | stage.Bars | project.Terms | baseline](value T) string {
	text, _ := json.Marshal(value) // none of these types can fail
	return string(text)
}

// A cache is a copy of the keys that rollouts depend on.
type cache struct {
	prefixes []string
	loaded   int64 // the store's revision when the copy was made
	versions map[string]version

	groups    map[string]rollout.Group
	rollouts  map[string]rollout.Rollout
	progress  map[string]rollout.Progress
	nodes     map[string]registry.Node
	live      map[string]abilities
	bars      map[string]stage.Bars
	claims    map[string]transfer.Claim
	baselines map[string]baseline
	warnings  map[string]map[string]string // about images
	queued    map[string]bool              // the keys below layout.Locks, for the coordinator
}

// abilities is the part of a registry.Status that groups depend on.
type abilities struct {
	Compose  int      `json:"compose"`
	Problems []string `json:"problems"`
}

// withFacts adds the labels that services are placed by.
func withFacts(n registry.Node) registry.Node {
	n.Labels = project.Facts(n.Labels, n.Name, n.MachineID, n.Replica)
	return n
}

type version struct {
	revision int64
	deleted  bool
	seen     time.Time
}

// load copies what everybody may read and, with specs, what operators have asked for.
func load(ctx context.Context, store clientv3.KV, specs bool, options ...clientv3.OpOption) (*cache, error) {
	if specs {
		return loadWith(ctx, store, []string{keys.Specs}, options...)
	}
	return loadWith(ctx, store, nil, options...)
}

func loadWith(ctx context.Context, store clientv3.KV, more []string, options ...clientv3.OpOption) (*cache, error) {
	m := &cache{
		prefixes: append([]string{layout.Rollouts, layout.Nodes, layout.Live}, more...), versions: map[string]version{},
		groups: map[string]rollout.Group{}, rollouts: map[string]rollout.Rollout{}, progress: map[string]rollout.Progress{},
		nodes: map[string]registry.Node{}, live: map[string]abilities{}, bars: map[string]stage.Bars{}, queued: map[string]bool{},
		claims: map[string]transfer.Claim{}, baselines: map[string]baseline{}, warnings: map[string]map[string]string{},
	}
	var ops []clientv3.Op
	for _, prefix := range m.prefixes {
		ops = append(ops, clientv3.OpGet(prefix, append([]clientv3.OpOption{clientv3.WithPrefix()}, options...)...))
	}
	reply, err := keys.Commit(ctx, store, nil, ops...)
	if err != nil {
		return nil, fmt.Errorf("cannot read the groups: %w", err)
	}
	for _, response := range reply.Responses {
		for _, kv := range response.GetResponseRange().Kvs {
			m.put(string(kv.Key), kv.Value, kv.ModRevision, false)
		}
	}
	m.loaded = reply.Header.Revision
	return m, nil
}

// put records a write unless it is known already.
func (m *cache) put(key string, value []byte, revision int64, deleted bool) {
	if revision <= m.versions[key].revision {
		return
	}
	m.versions[key] = version{revision, deleted, time.Now()}
	decode(m.groups, keys.Specs, key, value)
	decode(m.rollouts, keys.Rollouts, key, value)
	decode(m.progress, layout.Progress, key, value)
	decode(m.nodes, layout.Nodes, key, value)
	decode(m.live, layout.Live, key, value)
	decode(m.bars, stage.BarsPrefix, key, value)
	decode(m.claims, transfer.Claims, key, value)
	decode(m.baselines, keys.Baselines, key, value)
	decode(m.warnings, layout.ImageWarnings, key, value)
	if place, isPlace := strings.CutPrefix(key, layout.Locks); isPlace && deleted {
		delete(m.queued, place)
	} else if isPlace {
		m.queued[place] = true
	}
	name, isNode := strings.CutPrefix(key, layout.Nodes)
	if n, exists := m.nodes[name]; isNode && exists {
		m.nodes[name] = withFacts(n)
	}
}

// decode treats a value that it cannot read as absent, so that one bad key stops nothing else.
func decode[T any](into map[string]T, prefix, key string, value []byte) {
	if name, ok := strings.CutPrefix(key, prefix); ok {
		var decoded T
		delete(into, name)
		if err := json.Unmarshal(value, &decoded); err == nil {
			into[name] = decoded
		}
	}
}

// unchanged is the condition that a key is as the cache has it.
func (m *cache) unchanged(key string) clientv3.Cmp {
	if v := m.versions[key]; !v.deleted {
		return keys.Unchanged(key, v.revision)
	}
	return keys.Unchanged(key, 0)
}

func (m *cache) state() rollout.State {
	s := rollout.State{Groups: m.groups, Rollouts: m.rollouts}
	for _, name := range slices.Sorted(maps.Keys(m.nodes)) {
		n := rollout.Node{Name: name, Labels: m.nodes[name].Labels}
		_, n.Online = m.live[name]
		if p, reported := m.progress[name]; reported {
			n.Progress, n.Age = &p, time.Since(m.versions[layout.Progress+name].seen)
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

// follow calls visit now, after each change, and every second while visit asks to be polled.
// It returns the first error.
func (m *cache) follow(ctx context.Context, store *clientv3.Client, visit func() (poll bool, err error)) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(clientv3.WithRequireLeader(ctx))
	defer cancel(nil)
	var ranges []mirror.Range
	for _, prefix := range m.prefixes {
		ranges = append(ranges, mirror.Prefix(prefix))
	}
	changes := make(chan []*mvccpb.Event)
	watcher.Go(func() {
		cancel(mirror.Watch(ctx, store, ranges, m.loaded, func(events []*mvccpb.Event) bool {
			select {
			case changes <- events:
				return true
			case <-ctx.Done():
				return false
			}
		}))
	})
	for {
		poll, err := visit()
		if err != nil {
			return err
		}
		var tick <-chan time.Time
		if poll {
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("cannot watch the groups: %w", context.Cause(ctx))
		case <-tick:
		case events := <-changes:
			for _, e := range events {
				m.put(string(e.Kv.Key), e.Kv.Value, e.Kv.ModRevision, e.Type == mvccpb.DELETE)
			}
		}
	}
}

// retry calls attempt until ctx ends, and pauses after each failure.
func retry(ctx context.Context, attempt func() error, failed func(error)) {
	for delay := time.Second; ctx.Err() == nil; {
		began := time.Now()
		err := attempt()
		if err == nil || time.Since(began) > time.Minute {
			delay = time.Second
		}
		if err != nil && ctx.Err() == nil {
			failed(err)
			clock.Sleep(ctx, delay)
			delay = min(2*delay, 8*time.Second)
		}
	}
}
