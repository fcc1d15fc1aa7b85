package apps

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file gives package plan what a SavedCluster has.

// RecoveryOptions are the operator's choices for a recovery.
type RecoveryOptions struct {
	// Node and its Architecture are for PlanRestore. Node may be empty if the cluster has only one.
	Node, Architecture string
	// As is Node if that takes only the place of the lost node with its name.
	As string
	// EmptyVolumes has APPLICATION or APPLICATION/SERVICE for what may start without the data that no backup has.
	EmptyVolumes []string
	// DataFrom has the snapshots, or APPLICATION/NUMBER for the backups, that take the place of the latest ones.
	DataFrom    []string
	IsRehearsal bool
	// HasFounded says that the node's own journal has the cluster as one that this recovery has started.
	HasFounded bool
}

// descent returns the ancestors of the cluster that is recovered now. It replaces the saved cluster after all that is listed,
// because the lost server's clock may have been ahead of this one.
func (r *SavedCluster) descent(now time.Time) []savedcluster.Ancestor {
	end := now
	for _, s := range slices.Concat(slices.Concat(slices.Collect(maps.Values(r.Snapshots))...), r.others, []transfer.Snapshot{r.Snapshot}) {
		if s.Tag(transfer.ClusterTag) == r.Cluster.ID && s.Time.After(end) {
			end = s.Time
		}
	}
	return r.Cluster.Descent(end.Add(time.Second)) // Descent rounds down
}

// Plan needs no cluster. It fails only for options that name nothing, or for a saved cluster that is damaged.
func (r *SavedCluster) Plan(to plan.Successor, o RecoveryOptions) (plan.Recovery, error) {
	c := r.Cluster
	lost := plan.LostCluster{
		ID: c.ID, Backups: r.Setting.Public(), HasKubernetes: c.HasKubernetes, Gaps: c.Gaps, Clash: catalog.Clash,
		Secrets: map[string]rollout.Selector{}, Listings: r.listings(),
	}
	if at := savedcluster.ReplacedAt(r.others, c.ID); at.After(r.Snapshot.Time) {
		lost.Replaced = at
	}
	lost.Ancestors = lists.Map(c.Replaces, func(a savedcluster.Ancestor) string { return a.ID })
	for _, n := range c.Nodes {
		lost.Nodes = append(lost.Nodes, plan.LostNode{Name: n.Name, Architecture: c.Architecture, MachineID: n.MachineID, Labels: n.Labels, Granted: n.Granted, IsReplica: n.IsReplica})
	}
	for name := range c.Secrets {
		s, err := c.Secret(name)
		if err != nil {
			return plan.Recovery{}, err
		}
		lost.Secrets[name] = s.Selector
	}
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		g := c.Groups[name]
		group := plan.SavedGroup{Name: name, Document: g.Document, Definitions: g.Definitions, Former: g.Former, CopyOf: g.Cause.CopyOf, Restored: g.Cause.Sources}
		group.Images, group.Places = r.imagesOf(name), g.Places
		if err := json.Unmarshal(g.Revision, &group.Revision); err != nil {
			return plan.Recovery{}, fmt.Errorf("cannot read group %s in the saved cluster: %w", name, err)
		}
		lost.Groups = append(lost.Groups, group)
	}
	to.EmptyVolumes, to.DataFrom, to.IsRehearsal, to.TakesOnePlace = o.EmptyVolumes, o.DataFrom, o.IsRehearsal, o.As != ""
	return plan.PlanRecovery(lost, to)
}

func (r *SavedCluster) listings() map[string]plan.SnapshotList {
	all := map[string]plan.SnapshotList{}
	for key, err := range r.Unlisted {
		all[key] = plan.SnapshotList{Err: err}
	}
	for key, snapshots := range r.Snapshots {
		all[key] = plan.SnapshotList{Snapshots: snapshots, Err: r.Unlisted[key]}
	}
	return all
}
