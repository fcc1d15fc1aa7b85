// Package records reads what the store has of groups: their revisions, their rollouts, and the nodes that they
// select. The workstation (package catalog), the coordinator and each node (package follower) share it. It writes nothing.
package records

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The keys of applications that package keys cannot name, because their types are in this subsystem.
const (
	ImageWarnings keyspace.Map[map[string]string]     = layout.ImageWarnings
	Recovery      keyspace.Key[savedcluster.Recovery] = layout.Recovery
	Replaced      keyspace.Key[time.Time]             = layout.Replaced
	SaveRecords   keyspace.Map[savedcluster.Record]   = layout.SavedRecords
	NodePlaces    keyspace.Map[datarecord.Groups]     = layout.Places
	Owed          keyspace.Map[datarecord.Group]      = layout.Owed
	lockQueues    keyspace.Map[string]                = layout.Locks
)

// A Cache is a copy of the keys that rollouts depend on.
type Cache struct {
	*keyspace.Copy

	Groups    map[string]rollout.Group
	Rollouts  map[string]rollout.Rollout
	Pauses    map[string]rollout.Pause
	Progress  map[string]rollout.Progress
	Nodes     map[string]registry.Node
	Live      map[string]registry.Status
	Bars      map[string]project.Bars
	Claims    map[string]transfer.Claim
	Baselines map[string]keys.Baseline
	Warnings  map[string]map[string]string // about images
	Runs      map[string]runs.Record       // by the rest of their keys
	Places    map[string]datarecord.Groups // by node
	Debts     datarecord.Groups            // see Unpaid
	Queued    map[string]string            // the keys below layout.Locks, for the coordinator
	Backups   *project.ClusterBackup       // without its credentials; nil if the cluster has no such setting
	Followed  gitsource.State              // zero if the cluster follows no repository
}

// WithFacts adds the labels that services are placed by.
func WithFacts(n registry.Node) registry.Node {
	n.Labels = project.Facts(n.Labels, n.Name, n.MachineID, n.Replica)
	return n
}

// Load copies what everybody may read and, with specs, what operators have asked for.
func Load(ctx context.Context, store clientv3.KV, specs bool, options ...clientv3.OpOption) (*Cache, error) {
	if specs {
		return LoadWith(ctx, store, []string{layout.Specs, layout.Backups}, options...)
	}
	return LoadWith(ctx, store, nil, options...)
}

// New returns a Cache of a store that has no keys.
func New() *Cache {
	m := new(Cache)
	m.Copy = keyspace.NewCopy(
		keys.Specs.Into(&m.Groups), keys.Rollouts.Into(&m.Rollouts), keys.Pauses.Into(&m.Pauses), keys.Progress.Into(&m.Progress),
		registry.Nodes.IntoAs(&m.Nodes, WithFacts), registry.Live.Into(&m.Live),
		keys.Bars.Into(&m.Bars), keys.Baselines.Into(&m.Baselines), keys.FollowState.Into(&m.Followed),
		transfer.Claims.Into(&m.Claims), ImageWarnings.Into(&m.Warnings), runs.Records.Into(&m.Runs), runs.Setting.Into(&m.Backups),
		NodePlaces.Into(&m.Places), Owed.Into((*map[string]datarecord.Group)(&m.Debts)), lockQueues.Into(&m.Queued),
	)
	m.Ranges = []keyspace.Range{keyspace.Prefix(layout.Rollouts), registry.Nodes.Range(), registry.Live.Range()}
	return m
}

// LoadWith copies what everybody may read, and the keys below some more prefixes.
func LoadWith(ctx context.Context, store clientv3.KV, more []string, options ...clientv3.OpOption) (*Cache, error) {
	m := New()
	for _, prefix := range more {
		m.Ranges = append(m.Ranges, keyspace.Prefix(prefix))
	}
	if err := m.Load(ctx, store, options...); err != nil {
		return nil, fmt.Errorf("cannot read the groups: %w", err)
	}
	return m, nil
}

// State returns the input of package rollout.
func (m *Cache) State() rollout.State { return m.StateAt(time.Now()) }

// StateAt is State with the ages that the nodes' records have at a time.
func (m *Cache) StateAt(now time.Time) rollout.State {
	s := rollout.State{Groups: m.Groups, Rollouts: m.Rollouts, Pauses: m.Pauses}
	for _, name := range slices.Sorted(maps.Keys(m.Nodes)) {
		n := rollout.Node{Name: name, Labels: m.Nodes[name].Labels}
		status, isLive := m.Live[name]
		n.Online, n.HasProblem = isLive, len(baseline.Problems(status.Findings)) > 0
		if p, reported := m.Progress[name]; reported {
			n.Progress, n.Age = &p, now.Sub(m.Versions[layout.Progress+name].Seen)
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}
