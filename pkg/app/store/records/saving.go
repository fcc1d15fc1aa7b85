package records

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// RenamedFrom + NAME is the note of the first revision of a group that was renamed.
const RenamedFrom = "renamed from "

// Saving says whether and how the cluster saves itself. Only an operator gets its Records.
type Saving struct {
	Setting  *project.ClusterBackup // without its credentials; nil if there is none
	Revision int64                  // of the Setting
	Recovery savedcluster.Recovery
	Records  map[string]savedcluster.Record // by node
}

// ReadSaving asks a quorum.
func ReadSaving(ctx context.Context, store clientv3.KV) (Saving, error) {
	s, err := LoadSaving(ctx, store, keyspace.NewCopy())
	if err != nil {
		return s, fmt.Errorf("cannot read when the cluster was saved: %w", err)
	}
	return s, nil
}

// LoadSaving loads a copy of other keys in the same request. It takes a damaged Recovery for a rehearsal, which must write
// nothing to the destination.
func LoadSaving(ctx context.Context, store clientv3.KV, c *keyspace.Copy) (s Saving, err error) {
	var recovery []byte
	c.Bind(runs.Setting.Into(&s.Setting), keyspace.Key[[]byte](Recovery).Into(&recovery), SaveRecords.Into(&s.Records))
	err = c.Load(ctx, store)
	if s.Setting != nil {
		s.Revision = c.Revision(layout.Backups)
	}
	if c.Revision(layout.Recovery) != 0 && json.Unmarshal(recovery, &s.Recovery) != nil {
		s.Recovery.IsRehearsal = true
	}
	return s, err
}

// IsOn reports whether the cluster is to be saved.
func (s Saving) IsOn() bool {
	return s.Setting != nil && s.Setting.SavesCluster && !s.Recovery.IsRehearsal
}

// Savers returns the sorted names of the replicas that save the cluster. That is the first which is up. A directory
// may be another on each node, so then each saves, and any of their directories serves a recovery.
func (s Saving) Savers(m *Cache) []string {
	if !s.IsOn() {
		return nil
	}
	able := slices.DeleteFunc(slices.Sorted(maps.Keys(m.Live)), func(name string) bool { return !m.Nodes[name].Replica })
	if s.Setting.IsInDirectory() {
		return able
	}
	return able[:min(len(able), 1)]
}

// HasNoPlace reports whether all of some nodes have found that they lack the destination's directory.
func (s Saving) HasNoPlace(savers []string) bool {
	mayHaveIt := func(node string) bool {
		return !s.Records[node].LacksDirectory || s.Records[node].Setting != s.Revision
	}
	return len(savers) > 0 && !slices.ContainsFunc(savers, mayHaveIt)
}

// NoPlace says what follows from HasNoPlace.
func (s Saving) NoPlace() string {
	return fmt.Sprintf("the cluster itself is not saved, because no replica has the directory %s; create it on one, and set the destination again", s.Setting.Repository)
}
