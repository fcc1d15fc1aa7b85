package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/series"
	nodechange "github.com/corebox-os/corebox/pkg/node/change"
	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
)

// This file describes what the nodes have said about a config for nodes.

// NodeSentences gathers what is said of nodes, so that a sentence about 200 of them takes one line. The zero value is empty.
type NodeSentences struct {
	order []string
	nodes map[string][]string // by sentence
}

// Addf notes a sentence about a node.
func (s *NodeSentences) Addf(node, format string, args ...any) {
	sentence := fmt.Sprintf(format, args...)
	if s.nodes == nil {
		s.nodes = map[string][]string{}
	}
	if s.nodes[sentence] == nil {
		s.order = append(s.order, sentence)
	}
	s.nodes[sentence] = lists.AppendNew(s.nodes[sentence], node)
}

// Lines returns each sentence after the names of its nodes.
func (s *NodeSentences) Lines() (lines []string) {
	const shown = 5
	for _, sentence := range s.order {
		nodes := slices.Sorted(slices.Values(s.nodes[sentence]))
		lines = append(lines, series.Brief(nodes, shown, ", ")+": "+sentence)
	}
	return lines
}

// Previews are what the nodes would do with a group's next config, by node.
type Previews map[string]nodeplan.Preview

// Notes returns what the plan has to say besides the changes of files.
func (all Previews) Notes() []string {
	var s NodeSentences
	verbs := map[nodechange.Verb]string{nodechange.Reload: "reloads", nodechange.Restart: "restarts", nodechange.Start: "runs"}
	for _, node := range slices.Sorted(maps.Keys(all)) {
		p := all[node]
		for _, what := range p.TakenOver {
			s.Addf(node, "takes over %s from the node's own config", what)
		}
		for _, what := range p.GivenBack {
			s.Addf(node, "gives %s back to the node's own config", what)
		}
		for _, drift := range p.Repaired {
			s.Addf(node, "undoes drift: %s", drift)
		}
		for _, r := range p.Reads {
			if r.Verb == nodechange.Wait {
				s.Addf(node, "%s reads %s at its next start, so the rollout does not try that", r.Unit, r.Path)
			} else {
				s.Addf(node, "%s %s, which reads %s", verbs[r.Verb], r.Unit, r.Path)
			}
		}
		for _, sentence := range p.Deferred {
			s.Addf(node, "%s", sentence)
		}
		for _, name := range p.Unread {
			s.Addf(node, "no unit is known to read %s, so none restarts for it; a unit can name it in X-RestartOn= or X-ReloadOn=", name)
		}
		for _, l := range p.Returning {
			s.Addf(node, "%s logs in as %s again, through %s", l.Credential(), l.User, l.Through)
		}
	}
	return s.Lines()
}

// Refusals says why nodes would refuse the config, and how many would.
func (all Previews) Refusals() (sentences []string, count int) {
	var s NodeSentences
	for _, node := range slices.Sorted(maps.Keys(all)) {
		if refusal := all[node].Refusal; refusal != "" {
			s.Addf(node, "applying it would fail: %s", refusal)
			count++
		}
	}
	return s.Lines(), count
}

// A Removal has the people whom a config stops admitting on some node.
type Removal struct {
	Group string
	Keys  []nodeplan.Login
	Users []string
}

// Removal returns whom the previews remove.
func (all Previews) Removal(group string) Removal {
	r := Removal{Group: group}
	for _, node := range slices.Sorted(maps.Keys(all)) {
		r.Keys = lists.AppendNew(r.Keys, all[node].Removed...)
		r.Users = append(r.Users, all[node].RemovedUsers...)
	}
	return r
}

// IsEmpty reports whether nobody is removed.
func (r Removal) IsEmpty() bool { return len(r.Keys)+len(r.Users) == 0 }

// Concerns reports whether a name, such as that of a certificate, may be a removed person's.
func (r Removal) Concerns(name string) bool {
	return slices.Contains(r.Users, name) || slices.ContainsFunc(r.Keys, func(l nodeplan.Login) bool {
		person, _, _ := strings.Cut(l.Comment, "@")
		return person == name
	})
}

// Remaining names what still admits the removed people, given the logins that each node will have. It also returns their keys among that.
func (r Removal) Remaining(logins map[string][]nodeplan.Login) (sentences, keys []string) {
	var s NodeSentences
	for _, node := range slices.Sorted(maps.Keys(logins)) {
		for _, l := range logins[node] {
			hasKey := slices.ContainsFunc(r.Keys, func(removed nodeplan.Login) bool { return removed.Key == l.Key })
			isMeant := l.Through == nodeplan.Layer{Group: r.Group}.String() // as on the nodes that stay in the group
			if isMeant || !hasKey && !slices.Contains(r.Users, l.User) {
				continue
			}
			s.Addf(node, "%s still logs in as %s, through %s", l.Credential(), l.User, l.Through)
			if l.Kind == nodeplan.ByKey && !slices.Contains(keys, l.Key) {
				keys = append(keys, l.Key)
			}
		}
	}
	return s.Lines(), keys
}
