package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Orphaned is the Phase of a group that nodes have and the store has not, and the Standing of those
// nodes. A restore leaves such groups, and so does a node that comes from another cluster. They
// stay until an operator deletes them: an old backup must not stop what runs.
const Orphaned = "orphaned"

// Names returns the groups that have a rollout or are on a node, sorted.
func (s State) Names() []string {
	names := slices.Collect(maps.Keys(s.Rollouts))
	for _, n := range s.Nodes {
		if n.Progress != nil {
			names = slices.AppendSeq(names, maps.Keys(n.Progress.Held))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Live returns how many selected nodes are up.
func (s Status) Live() int {
	return lists.Count(s.Members, func(m Member) bool { return m.Selected && !m.Down })
}

func (s Status) problem() string {
	var all, selected []string
	for _, m := range s.Members {
		all = append(all, m.Node)
		if m.Selected {
			selected = append(selected, m.Node)
		}
	}
	switch unmet := codec.CheckNeeds(s.Target.Unknown); {
	case unmet != nil:
		return fmt.Sprintf("revision %d may not roll out: %v; upgrade the replicas", s.Target.Number, unmet)
	case s.Phase == Orphaned:
		return fmt.Sprintf("the store does not have it, but it is on %s; 'nodectl group delete %s' takes it off, and 'nodectl group set %[2]s' replaces it", Some(all), s.Name)
	case s.Goal().Digest == "", s.Live() > 0:
		return ""
	case len(selected) == 0:
		return fmt.Sprintf("no live node: none matches the selector %q", s.Goal().Selector) + s.afterLoss()
	}
	return "no live node: all its nodes are down (" + Some(selected) + ")" + s.afterLoss()
}

// afterLoss continues the problem of a group without a live node. It is empty if another node with the right labels is all that it takes.
func (s Status) afterLoss() string {
	goal := s.Goal()
	if s.Name == project.ProxyGroup {
		return "; no site is served under HTTPS; if its node is lost, run 'nodectl replace --lost OLD NEW' or only 'appctl https --node NODE', and change the DNS records"
	}
	for _, service := range goal.Services {
		if service.DataNode.Node == "" || service.Once {
			continue
		}
		what := s.Name
		isElsewhere := func(other project.Placement) bool {
			return other.DataNode.Node != "" && other.DataNode != service.DataNode
		}
		if slices.ContainsFunc(goal.Services, isElsewhere) { // that data may not be lost
			what += " " + service.Name
		}
		return fmt.Sprintf("; if %s is lost, run 'nodectl replace --lost %[1]s NEW', or restore only this backup with 'appctl restore -p %s --to NODE'", service.DataNode.Node, what)
	}
	if len(goal.Services) > 0 && strings.HasPrefix(goal.Selector.String(), project.NameLabel+"=") {
		return fmt.Sprintf("; if that node is lost, run 'nodectl replace --lost OLD NEW' or only 'appctl move -p %s --to NODE'", s.Name)
	}
	return ""
}

// Some lists the first few names.
func Some(names []string) string {
	return series.Brief(names, 5, " ")
}
