package templater

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

// The limits of what one rendering reads.
const (
	maxRanges = 4096
	maxRead   = 16 << 20
)

// A Snapshot is a render.Source. It reads the store at one revision, and remembers the ranges
// that it read: a change elsewhere cannot change the result.
type Snapshot struct {
	ctx      context.Context
	client   *clientv3.Client
	revision int64
	read     map[keyspace.Range][]render.Pair
	size     int
	failed   bool // the store did not answer
}

// NewSnapshot returns a snapshot whose first read chooses the revision.
func NewSnapshot(ctx context.Context, client *clientv3.Client) *Snapshot {
	return &Snapshot{ctx: ctx, client: client, read: map[keyspace.Range][]render.Pair{}}
}

// Keys implements render.Source.
func (s *Snapshot) Keys(key string, prefix bool) ([]render.Pair, error) {
	r := keyspace.Range{Key: key}
	if prefix {
		r = keyspace.Prefix(key)
	}
	pairs, found := s.read[r]
	if found {
		return pairs, nil
	}
	if len(s.read) == maxRanges {
		return nil, fmt.Errorf("the template reads more than %d different keys and services", maxRanges)
	}
	revision, err := mirror.Read(s.ctx, s.client, r, s.revision, func(kv *mvccpb.KeyValue) error {
		s.size += len(kv.Key) + len(kv.Value)
		if s.size > maxRead {
			return fmt.Errorf("the template reads more than %d MiB", maxRead>>20)
		}
		pairs = append(pairs, render.Pair{Key: string(kv.Key), Value: string(kv.Value)})
		return nil
	})
	if err != nil {
		s.failed = true
		return nil, err
	}
	s.revision, s.read[r] = revision, pairs
	return pairs, nil
}

// Instances implements render.Source. It skips keys that are not instances.
func (s *Snapshot) Instances(name string) ([]service.Instance, error) {
	pairs, err := s.Keys(service.KeyPrefix(name), true)
	instances := []service.Instance{}
	for _, p := range pairs {
		if i, err := service.Decode([]byte(p.Key), []byte(p.Value)); err == nil {
			instances = append(instances, i)
		}
	}
	slices.SortFunc(instances, service.Compare)
	return instances, err
}

// Nodes implements render.Source.
func (s *Snapshot) Nodes() ([]render.Node, error) {
	pairs, err := s.Keys(layout.Nodes, true)
	nodes := []render.Node{}
	for _, p := range pairs {
		var n registry.Node
		if err := json.Unmarshal([]byte(p.Value), &n); err != nil {
			return nil, fmt.Errorf("cannot decode %s: %w", p.Key, err)
		}
		nodes = append(nodes, render.Node{Name: n.Name, Address: n.Address, Labels: n.Labels})
	}
	return nodes, err
}

// await returns when something that was read may have changed, or ctx ends.
func (s *Snapshot) await(ctx context.Context) {
	ranges := slices.Collect(maps.Keys(s.read))
	s.read = nil
	switch {
	case !s.failed && len(ranges) == 0:
		<-ctx.Done()
	case s.failed || mirror.Watch(ctx, s.client, ranges, s.revision, func([]*mvccpb.Event) bool { return false }) != nil:
		clock.Sleep(ctx, 2*time.Second)
	}
}
