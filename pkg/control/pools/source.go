package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// These are read only for their keys, which begin with NAME/NODE/.
const (
	instances keyspace.Map[[]byte] = layout.Services
	standbys  keyspace.Map[[]byte] = layout.Locks
)

// maxVotersAge is how long a list of the store's members is used. kvd moves votes by itself, and no key shows that.
const maxVotersAge = 2 * time.Second

// A Source has the variables of a keyspace.Copy that a Cluster is made from.
type Source struct {
	Nodes    map[string]registry.Node
	Live     map[string]registry.Status
	Groups   map[string]rollout.Rollout
	Progress map[string]rollout.Progress
	Permits  map[string]permit.Record

	instances, standbys map[string][]byte
	members             []*etcdserverpb.Member
	membersAt           time.Time
}

// Bindings connects all maps to a copy.
func (s *Source) Bindings() []keyspace.Binding {
	return append(s.OwnBindings(), registry.Nodes.Into(&s.Nodes), registry.Live.Into(&s.Live), keys.Rollouts.Into(&s.Groups), keys.Progress.Into(&s.Progress))
}

// OwnBindings is Bindings for a source that shares the maps Nodes, Live, Groups and Progress with the owner of the copy.
func (s *Source) OwnBindings() []keyspace.Binding {
	drop := func([]byte) []byte { return nil }
	return []keyspace.Binding{keys.Permits.Into(&s.Permits), instances.IntoAs(&s.instances, drop), standbys.IntoAs(&s.standbys, drop)}
}

// HasVoters reports whether the list of the store's members is recent.
func (s *Source) HasVoters(now time.Time) bool { return now.Sub(s.membersAt) < maxVotersAge }

// ReadVoters returns the job that renews that list.
func (s *Source) ReadVoters() runner.Job {
	return runner.Job{Name: "voters", Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		ctx, cancel := context.WithTimeout(ctx, keyspace.Timeout)
		defer cancel()
		reply, err := store.MemberList(ctx, keyspace.Stale())
		if err != nil {
			return nil, fmt.Errorf("cannot list the members of the store: %w", err)
		}
		return func() { s.members, s.membersAt = reply.Members, time.Now() }, nil
	}}
}

// Cluster shares the source's maps of groups, progress and permits. It leaves out the nodes that are being removed.
func (s *Source) Cluster() Cluster {
	c := Cluster{Groups: s.Groups, Progress: s.Progress, Permits: s.Permits, Services: map[string][]string{}}
	for _, name := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := registry.Entry{Node: s.Nodes[name]}
		if status, isLive := s.Live[name]; isLive {
			n.Status = &status
		}
		if !n.Leaving {
			c.Nodes = append(c.Nodes, n)
		}
		if !n.Replica {
			continue
		}
		if member := authority.MemberOf(s.members, name, n.Address); member == nil || member.IsLearner {
			c.Learners = append(c.Learners, name)
		}
	}
	for key := range s.instances {
		c.addName(key)
	}
	for key := range s.standbys {
		if !strings.HasPrefix(key, "backups:") { // the queue of a repository
			c.addName(string(finding.Lock) + " " + key)
		}
	}
	return c
}

func (c Cluster) addName(key string) {
	name, rest, _ := strings.Cut(key, "/")
	node, _, _ := strings.Cut(rest, "/")
	if at, isKnown := slices.BinarySearch(c.Services[node], name); !isKnown {
		c.Services[node] = slices.Insert(c.Services[node], at, name)
	}
}

// Read returns the cluster as it is now.
func Read(ctx context.Context, store *clientv3.Client) (Cluster, error) {
	var s Source
	if err := keyspace.NewCopy(s.Bindings()...).Load(ctx, store); err != nil {
		return Cluster{}, err
	}
	note, err := s.ReadVoters().Run(ctx, store)
	if err != nil {
		return Cluster{}, err
	}
	note()
	return s.Cluster(), nil
}
