package overview

import (
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// A Problem is something that the cluster's owner should act on. Node, Group and Topic identify it,
// while its Text may change. Every role may read it.
type Problem struct {
	Node  string `json:"node,omitempty"`
	Group string `json:"group,omitempty"`
	Topic string `json:"topic"`
	Text  string `json:"text"`
	Next  string `json:"next"`  // a command to type
	Where string `json:"where"` // to type it: Node, "a replica" or "your workstation"
	// Warning is set for what only ages. It makes no node unhealthy, and holds up nothing.
	Warning bool `json:"warning,omitempty"`
}

// plain returns the problem as a finding without a remedy.
func (p Problem) plain() finding.Finding {
	f := finding.New(p.Topic, p.Text)
	f.Node, f.Application = p.Node, p.Group
	if p.Warning {
		f.Severity = finding.Warning
	}
	return f
}

// String returns the line that stands for the problem wherever it is shown.
func (p Problem) String() string { return p.plain().Line() }

// Findings returns all that is wrong in the cluster, given the result of group.List.
func (c Cluster) Findings(groups []rollout.Status) (all []finding.Finding) {
	if !c.Store.Quorum {
		remedy := finding.Remedy{Next: finding.OnNode("nodectl", "cluster")}
		all = append(all, finding.Finding{Kind: finding.Store, Cause: "it has no quorum, so this list may be stale", Remedy: remedy})
	}
	for _, n := range c.Nodes {
		if n.Health == Down {
			down := finding.Finding{Kind: finding.Down, Cause: "it is off, or cut off from the store"}
			down.Node = n.Name
			all = append(all, down)
		}
		all = append(all, admissionFindings(n.Node, c.declared[n.Name].Labels)...)
		all = append(all, judge.Release(n.Entry)...)
		all = append(all, judge.Node(n.Name, n.Status)...)
	}
	all = judge.WithExposuresOfGroups(judge.WithoutStoppedDomains(all, groups))
	all = judge.WithUpgrades(all, groups, time.Now())
	all = append(all, judge.Following(c.followed, groups)...)
	all = append(all, c.Upgrades.VersionFindings(lists.Map(c.Nodes, func(n Node) registry.Entry { return n.Entry }), time.Now())...)
	return slices.Concat(all, judge.Groups(groups, c.imageWarnings), judge.Sites(groups, c.proxyReports), judge.NotBack(groups, c.notBack), c.Upgrades.Findings(), c.expiring, c.alertFindings())
}

func admissionFindings(n registry.Node, declared registry.Labels) []finding.Finding {
	if !n.AwaitsAdmission(declared) {
		return nil
	}
	f := finding.New("admission", "it is not granted the labels "+declared.String()+" of corebox.yaml, and so lacks their secrets and firewall rules")
	f.Node, f.Remedy = n.Name, finding.Advise("if it is the node that you mean, run %s", finding.Nodectl("admit", n.Name))
	return []finding.Finding{f}
}

func (c Cluster) alertFindings() []finding.Finding {
	if !c.lacksAlerts {
		return nil
	}
	setUp, decline := finding.Nodectl("notify", "--webhook", "URL"), finding.Nodectl("notify", "--decline")
	remedy := finding.Suggest("set them up with %s, or do without them with %s", setUp, decline)
	remedy.Next = setUp
	return []finding.Finding{{Kind: "alerts", Severity: finding.Warning, Cause: "nobody is told when something fails", Remedy: remedy}}
}

// Problems returns the cluster's one list of problems, given the result of group.List. Warnings come last.
func (c Cluster) Problems(groups []rollout.Status) []Problem { return list(c.Findings(groups)) }

// Starting names the nodes that have yet to take their first look at some kind of problem, so that Problems may lack it.
func (c Cluster) Starting() (names []string) {
	isUnseen := func(f finding.Finding) bool {
		return f.Severity == finding.Pending && f.Kind != finding.Further && len(f.Hides) > 0
	}
	for _, n := range c.Nodes {
		if n.Status != nil && slices.ContainsFunc(n.Status.Findings, isUnseen) {
			names = append(names, n.Name)
		}
	}
	return names
}

func list(findings []finding.Finding) []Problem {
	all := []Problem{}
	for _, severity := range []finding.Severity{finding.Problem, finding.Warning} {
		for _, f := range findings {
			if f.Severity != severity {
				continue
			}
			next, where := f.Next()
			p := Problem{Node: f.Node, Topic: f.Topic(), Text: f.Error(), Next: next.Line(advice.Words{}), Where: where, Warning: severity == finding.Warning}
			if f.Node == "" {
				p.Group = f.Application
			}
			all = append(all, p)
		}
	}
	return all
}

// notice is how long before their end credentials are a problem.
const notice = 7 * 24 * time.Hour

// needsSuccessor is false for a context, which renews itself, and for what was issued for a short task.
func needsSuccessor(c authority.Credential, now time.Time) bool {
	left := c.Expires.Sub(now)
	switch {
	case c.Renewal > 0:
		return false
	case c.Lifetime == 0:
		return left.Abs() < notice
	}
	return c.Lifetime > notice && left < min(notice, c.Lifetime/4)
}

// expiring leaves out the credentials that have a successor of the same name.
func expiring(credentials map[string]authority.Credential, now time.Time) (all []finding.Finding) {
	newest := map[string]authority.Credential{}
	for _, c := range credentials {
		if c.Expires.After(newest[c.Name].Expires) {
			newest[c.Name] = c
		}
	}
	for _, name := range slices.Sorted(maps.Keys(newest)) {
		if c := newest[name]; needsSuccessor(c, now) {
			text := "valid only until " + c.Expires.UTC().Format(time.RFC3339) + "; issue new ones with this name, or revoke them"
			f := finding.New("credentials "+name, text)
			f.Severity, f.Remedy.Next = finding.Warning, finding.Nodectl("credentials", "--list")
			all = append(all, f)
		}
	}
	return all
}
