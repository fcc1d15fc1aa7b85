package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file says which nodes are behind, and why.

// A Lag is something that a node lacks.
type Lag struct {
	Group  string `json:"group,omitempty"` // empty for the release
	Lacks  string `json:"lacks"`           // a version, or the number of a revision
	Reason string `json:"reason"`
}

func (l Lag) String() string {
	if l.Group == "" {
		return fmt.Sprintf("behind release %s: %s", l.Lacks, l.Reason)
	}
	return fmt.Sprintf("behind revision %s of %s: %s", l.Lacks, l.Group, l.Reason)
}

// WithLags returns the nodes with their field Behind, given the result of records.List.
func (c Cluster) WithLags(groups []rollout.Status) []Node {
	newest := ""
	for _, n := range c.Nodes {
		newest = newer(newest, n.Version)
	}
	ofGroups := map[string][]Lag{}
	for _, g := range groups {
		for _, m := range g.Members {
			if reason := groupReason(g, m); reason != "" {
				ofGroups[m.Node] = append(ofGroups[m.Node], Lag{Group: g.Name, Lacks: strconv.Itoa(g.Goal().Number), Reason: reason})
			}
		}
	}
	nodes := slices.Clone(c.Nodes)
	for i, n := range nodes {
		wanted := newer(newest, n.incoming())
		if version, reason, isBehind := c.Upgrades.Lag(n.Name); isBehind {
			nodes[i].Behind = []Lag{{Lacks: version, Reason: reason}}
		} else if n.Version != "" && newer(n.Version, wanted) != n.Version {
			nodes[i].Behind = []Lag{{Lacks: wanted, Reason: n.releaseReason(wanted)}}
		}
		nodes[i].Behind = append(nodes[i].Behind, ofGroups[n.Name]...)
	}
	return nodes
}

// newer returns the first of two equal versions. Either may be empty.
func newer(a, b string) string {
	if a == "" || (b != "" && esp.CompareVersions(b, a) > 0) {
		return b
	}
	return a
}

// incoming returns the version of the node's update in progress, or "".
func (n Node) incoming() string {
	if n.Status == nil {
		return ""
	}
	_, version, _ := strings.Cut(n.Status.Update, ":")
	return version
}

func (n Node) releaseReason(wanted string) string {
	s := n.Status
	if s == nil {
		return "it is down"
	}
	state, _, _ := strings.Cut(s.Update, ":")
	hasFallenBack := slices.ContainsFunc(s.Findings, func(f finding.Finding) bool { return f.Kind == finding.Kind("update to "+wanted) })
	switch {
	case s.Pin != "" && newer(s.Pin, wanted) != s.Pin:
		return "it is pinned to " + s.Pin
	case state == "failed":
		return "its update has failed; see 'updatectl status' on it"
	case state == "waiting":
		return cmp.Or(s.UpdateWait, "its update waits; see 'updatectl status' on it")
	case n.incoming() != "":
		return "it is installing " + n.incoming()
	case hasFallenBack:
		return "that release has failed on it"
	case state == "":
		return "its updater does not run"
	case state == "unconfigured":
		return "it follows no repository, and waits for 'nodectl upgrade'"
	}
	return cmp.Or(s.UpdateWait, "see 'updatectl status' on it")
}

// groupReason returns "" for a node that has what the group wants it to have.
func groupReason(g rollout.Status, m rollout.Member) string {
	switch m.Standing {
	case rollout.Applying:
		return "it is applying that"
	case rollout.Offline:
		return "it is down"
	case rollout.HeldBack:
		return "an operator holds it back"
	case rollout.Failed:
		return "that has failed on it"
	case rollout.Waiting:
		return waitingReason(g)
	}
	return ""
}

func waitingReason(g rollout.Status) string {
	switch {
	case g.OnPause:
		return "the rollout is paused"
	case g.Phase == rollout.Paused:
		return "the rollout has halted"
	case g.Batch.Soaks:
		return "an earlier batch soaks"
	}
	return "the rollout has not reached it yet"
}

// State returns the node's health, and its drain if it has one.
func (n Node) State() string { return strings.TrimSuffix(string(n.Health)+","+n.Drain, ",") }

// A Count is the nodes that have one version and one state.
type Count struct {
	Version string   `json:"version"` // empty if it is not known
	State   string   `json:"status"`
	Count   int      `json:"count"`
	Names   []string `json:"nodes"`
}

// Summarize puts the newest version first and, within a version, the most frequent state.
func Summarize(nodes []Node) []Count {
	counts := []Count{}
	for _, n := range nodes {
		at := slices.IndexFunc(counts, func(c Count) bool { return c.Version == n.Version && c.State == n.State() })
		if at < 0 {
			at = len(counts)
			counts = append(counts, Count{Version: n.Version, State: n.State()})
		}
		counts[at].Count++
		counts[at].Names = append(counts[at].Names, n.Name)
	}
	slices.SortFunc(counts, func(a, b Count) int {
		return cmp.Or(esp.CompareVersions(b.Version, a.Version), cmp.Compare(b.Count, a.Count), cmp.Compare(a.State, b.State))
	})
	return counts
}
