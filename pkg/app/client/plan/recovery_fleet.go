package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is for a node that takes the place of one lost node alone. The others become members that are down, and keep their
// groups, so that `nodectl replace --lost` finds what it finds after the loss of a single node.

// absentID begins the ID of such a member, which has no key. The name of the node follows.
const absentID = "lost-"

// IsAbsent reports whether the ID of a node, or the loss of a debt, is that of such a member.
func IsAbsent(id string) bool { return strings.HasPrefix(id, absentID) }

// ErrRestored is in the failure of a restore whose own services work.
var ErrRestored = errors.New("restored and in use")

// leftBy returns the records of the lost nodes whose place a node does not take. They have no address.
func (l LostCluster) leftBy(to Successor) (others []registry.Node, err error) {
	for _, n := range l.Nodes {
		if to.TakesOnePlace && n.Name != to.Name {
			others = append(others, registry.Node{Name: n.Name, ID: absentID + n.Name, MachineID: n.MachineID, Labels: n.Labels, Granted: n.Granted})
		}
	}
	if to.TakesOnePlace && len(others) == len(l.Nodes) {
		return nil, fmt.Errorf("--as: the saved cluster has no node %q, but %s", to.Name, rollout.Some(lists.Map(others, func(n registry.Node) string { return n.Name })))
	}
	return others, nil
}

// leaveToOthers takes out of the plan what a lost node did not have.
func (r *GroupRecovery) leaveToOthers(lost LostCluster, node string) {
	if !r.IsApplication() {
		selected := lists.Filter(lost.Nodes, func(n LostNode) bool { return r.Selector.Matches(n.facts()) })
		if names := lists.Map(selected, func(n LostNode) string { return n.Name }); !slices.Contains(names, node) {
			r.LostNodes, r.IsIdle = names, len(names) > 0
		}
		return
	}
	isElsewhere := func(service string) bool {
		return len(r.nodes[service]) > 0 && !slices.Contains(r.nodes[service], node)
	}
	r.LostDebts, r.LostBackups = datarecord.Group{}, map[runs.Task]runs.Record{}
	for _, s := range r.services {
		if isElsewhere(s.Name) {
			r.LostNodes = lists.AppendNew(r.LostNodes, r.nodes[s.Name]...)
			r.leaveData(lost, s, r.nodes[s.Name][0])
		}
	}
	r.services = slices.DeleteFunc(r.services, func(s project.Service) bool { return isElsewhere(s.Name) })
	r.manifest.Services = slices.DeleteFunc(r.manifest.Services, func(e project.Entry) bool { return isElsewhere(e.Name) })
	r.IsIdle = len(r.LostNodes) > 0 && len(r.services) == 0
}

// leaveData notes what the lost cluster's store knew of a service on a node: that it has data, and which of that has a backup.
func (r *GroupRecovery) leaveData(lost LostCluster, s project.Service, node string) {
	if s.PerNode || r.Name == project.ProxyGroup {
		return
	}
	hasData := len(lostData(s)) > 0 || len(r.Places[s.Name].Places) > 0 || slices.Contains(r.Writers, s.Name)
	if places := LostPlaces(s, r.Places[s.Name]); hasData && len(places) > 0 {
		r.LostDebts[s.Name] = datarecord.Service{Loss: absentID + node, Places: places}
	}
	sources := r.sourcesOf(lost, s)
	if s.Tasks().Backup == nil || len(sources) == 0 {
		return
	}
	last := sources[0].Latest()
	record := runs.Record{Succeeded: last.Time, Saved: runs.Saved{Node: node, Snapshot: last.Time}}
	isSaved := func(data string) bool { return hasPlace(last, s, data) }
	record.SetData(s.Tasks().Backup.Repository, lists.Filter(slices.Concat(s.SavedData(), s.UndeclaredMounts()), isSaved))
	r.LostBackups[runs.BackupOf(r.Name, s)] = record
}
