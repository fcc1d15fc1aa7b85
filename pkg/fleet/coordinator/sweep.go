package coordinator

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// sweep deletes what is left of removed nodes, of groups that are gone, and of debts that are paid.
func (c *coordinator) sweep() []runner.Txn {
	all := slices.Concat(
		orphans(c.Copy, keys.Progress, c.Progress, registry.Nodes),
		orphans(c.Copy, keys.Bars, c.Bars, registry.Nodes),
		orphans(c.Copy, keys.Permits, c.source.Permits, registry.Nodes),
		orphans(c.Copy, keys.Rollouts, c.Rollouts, keys.Specs),
		orphans(c.Copy, records.NodePlaces, c.unneededPlaces(), registry.Nodes),
	)
	add := func(w keyspace.Write) { all = append(all, runner.Txn{Then: []keyspace.Write{w}, IsQuiet: true}) }
	for _, name := range c.staleRuns() {
		add(runs.Records.At(name).Delete())
	}
	for group, debts := range c.Debts {
		switch unpaid := c.Unpaid(group); len(unpaid) {
		case 0:
			add(records.Owed.At(group).Delete())
		case len(debts):
		default:
			add(records.Owed.At(group).Put(unpaid))
		}
	}
	for group := range c.Pauses {
		if r, exists := c.Rollouts[group]; !exists || r.Phase == rollout.Done && r.Target.Digest == "" {
			add(keys.Pauses.At(group).Delete())
		}
	}
	return all
}

// orphans returns the deletions of the values whose parent of the same name does not exist. One that is damaged does exist.
func orphans[T, P any](stored *keyspace.Copy, m keyspace.Map[T], values map[string]T, parents keyspace.Map[P]) (all []runner.Txn) {
	for name := range values {
		if parent := parents.At(name); stored.Revision(string(parent)) == 0 {
			all = append(all, runner.Txn{If: []keyspace.Condition{parent.Absent()}, Then: []keyspace.Write{m.At(name).Delete()}})
		}
	}
	return all
}

// unneededPlaces returns the records of the removed nodes that no recovery can need.
func (c *coordinator) unneededPlaces() map[string]datarecord.Groups {
	unneeded := map[string]datarecord.Groups{}
	for node, places := range c.Places {
		if _, isMember := c.Nodes[node]; !isMember && !c.IsDataNode(node) {
			unneeded[node] = places
		}
	}
	return unneeded
}

// staleRuns returns the names of the runs of services that are gone or stopped. A service that comes back begins anew, so it has
// missed no run. A stopped service keeps a record that describes a backup.
func (c *coordinator) staleRuns() (stale []string) {
	for key, v := range c.Versions {
		task, isRecord := runs.TaskOf(key)
		if !isRecord || v.Deleted {
			continue
		}
		name := strings.TrimPrefix(key, layout.Runs)
		record := c.Runs[name]
		isOnlyASchedule := record.Schedule != "" && record.Snapshot.IsZero() // a proxy's report has neither
		needsRecord := func(r rollout.Revision) bool {
			hasService := slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.Name == task.Service })
			isPaused := isOnlyASchedule && slices.Contains(r.Stopped, task.Service)
			return hasService && !isPaused
		}
		if r := c.Rollouts[task.Group]; !needsRecord(r.Target) && !needsRecord(r.Stable) {
			stale = append(stale, name)
		}
	}
	return stale
}
