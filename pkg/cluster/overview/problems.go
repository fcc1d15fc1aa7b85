package overview

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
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

// placementTopic is left out of a line, because the text says it all.
const placementTopic = "placement"

// Subject names the problem, without its details.
func (p Problem) Subject() string { return p.place() + ": " + p.Topic }

func (p Problem) place() string {
	if p.Group != "" {
		return "group " + p.Group
	}
	return cmp.Or(p.Node, "cluster")
}

// String returns the line that stands for the problem wherever it is shown.
func (p Problem) String() string {
	switch {
	case p.Warning:
		return p.place() + ": warning: " + p.Topic + ": " + p.Text
	case p.Topic == placementTopic:
		return p.place() + ": " + p.Text
	}
	return strings.TrimSuffix(p.Subject()+": "+p.Text, ": ")
}

// Problems returns the cluster's one list of problems, given the result of group.List. Warnings come last.
func (c Cluster) Problems(groups []rollout.Status) []Problem {
	all := []Problem{}
	if !c.Store.Quorum {
		all = append(all, Problem{Topic: "store", Text: "it has no quorum, so this list may be stale", Next: "nodectl cluster"})
	}
	for _, n := range c.Nodes {
		all = append(all, n.problems()...)
	}
	for _, g := range groups {
		next := "nodectl group status " + g.Name
		if g.Problem != "" {
			all = append(all, Problem{Group: g.Name, Topic: placementTopic, Text: g.Problem, Next: next})
		}
		if len(g.Goal().Routes) > 0 && !slices.ContainsFunc(groups, isProxy) {
			all = append(all, Problem{Group: g.Name, Topic: "https", Text: "the proxy is stopped or removed, so nobody serves its names", Next: "appctl status -p " + g.Name})
		}
		if g.Halted() {
			all = append(all, Problem{Group: g.Name, Topic: "rollout", Text: describeHalt(g), Next: next, Warning: true})
		}
		for _, p := range warningsOf("", c.imageWarnings[g.Name]) {
			p.Group, p.Next = g.Name, next
			all = append(all, p)
		}
	}
	for i, p := range all {
		all[i] = p.reworded(groups)
	}
	all = locate(append(all, c.expiring...))
	warnings := slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return !p.Warning })
	return append(slices.DeleteFunc(all, func(p Problem) bool { return p.Warning }), warnings...)
}

// describeHalt says what an auto-update has tried, because nobody has watched it.
func describeHalt(g rollout.Status) string {
	text := g.Summary()
	if g.Target.Author == project.AutoUpdateAuthor {
		text += "; that was an auto-update (" + g.Target.Note + "), which is not tried again"
	}
	if g.Phase == rollout.Reverted {
		text += "; " + AdviseOnRevert(g)
	}
	return text
}

// AdviseOnRevert says how to end the warning about a reverted rollout.
func AdviseOnRevert(g rollout.Status) string {
	const advice = "to end the warning, set a corrected revision, or "
	switch {
	case g.Target.Author == project.AutoUpdateAuthor: // after a rollback, the moved tag would be the warning
		return "the warning ends when the tag moves to an image that works, or with a deploy without auto-update"
	case g.Stable.Digest == "":
		return advice + "run 'nodectl group delete " + g.Name + "'"
	}
	return advice + fmt.Sprintf("keep the earlier one with 'nodectl group rollback %s --to %d'", g.Name, g.Stable.Number)
}

func isProxy(g rollout.Status) bool {
	return g.Name == project.ProxyGroup && g.Goal().Digest != "" && len(g.Goal().Stopped) == 0
}

func (n Node) problems() (all []Problem) {
	if n.Health == Down {
		return []Problem{{Node: n.Name, Topic: string(Down), Text: "it is off, or cut off from the store", Next: "nodectl nodes"}}
	}
	if n.Status == nil {
		return nil
	}
	for _, line := range n.Status.Problems {
		topic, text, _ := strings.Cut(line, ": ")
		all = append(all, Problem{Node: n.Name, Topic: topic, Text: text, Next: nextCommand(topic, text)})
	}
	return append(all, warningsOf(n.Name, n.Status.Warnings)...)
}

func warningsOf(node string, texts map[string]string) (all []Problem) {
	for _, topic := range slices.Sorted(maps.Keys(texts)) {
		all = append(all, Problem{Node: node, Topic: topic, Text: texts[topic], Next: nextCommand(topic, texts[topic]), Warning: true})
	}
	return all
}

var quotedCommand = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`'((?:sudo|df|\w+ctl) [^']*[^' ])'`) })

// incompleteCommand matches one that has a placeholder, or lacks its operand.
var incompleteCommand = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\b(URL|NODE|NAME|FILE|LABELS|TOKEN|TIME|ADDRESS|VALUE|SERVICE)\b|^appctl status$| (set|remove|label|--keep-value)$`)
})

// clusterCommand matches those that take an operator's credentials, which root on most nodes lacks.
var clusterCommand = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^appctl |^nodectl (credentials|demote|group|label|locks|logs|nodes|notify|ps|remove|restart|secret|ticket|upgrade)\b`)
})

// locate says where each next command belongs, and makes those for a node work for the user core.
func locate(all []Problem) []Problem {
	for i, p := range all {
		command := strings.TrimPrefix(p.Next, "sudo ")
		if clusterCommand().MatchString(command) {
			all[i].Next, all[i].Where = command, "your workstation"
		} else {
			all[i].Next, all[i].Where = "sudo "+command, cmp.Or(p.Node, "a replica")
		}
	}
	return all
}

// nextCommand prefers the last one in the problem's text, because a node's advice follows what it quotes.
func nextCommand(topic, text string) string {
	kind, name, _ := strings.Cut(topic, " ")
	if kind == "backup" || kind == "job" { // their texts may quote a container, which must not choose a command
		group, service, _ := strings.Cut(name, "/")
		lacksRun := strings.HasPrefix(text, "the last run has failed") || strings.HasSuffix(text, " was missed")
		if kind == "backup" && lacksRun {
			return "appctl backup -p " + group + " " + service
		}
		return "appctl status -p " + group
	}
	for _, match := range slices.Backward(quotedCommand().FindAllStringSubmatch(text, -1)) {
		if !incompleteCommand().MatchString(match[1]) {
			return match[1]
		}
	}
	byKind := map[string]string{
		"failed":        "sudo nodectl health",
		"disk":          "df -h",
		"firewall":      "sudo nodectl firewall",
		"further":       "nodectl ps --all",
		"https":         "appctl https",
		"notifications": "nodectl notify",
		"lock":          "nodectl locks",
		"replica":       "sudo journalctl -u kvd",
		"store":         "sudo journalctl -u kvd",
		"service":       "sudo nodectl services --local",
		"template":      "sudo nodectl services --local",
		"workload":      "nodectl ps --all",
	}
	return cmp.Or(byKind[kind], "sudo journalctl -u noded")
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
func expiring(credentials map[string]authority.Credential, now time.Time) (all []Problem) {
	newest := map[string]authority.Credential{}
	for _, c := range credentials {
		if c.Expires.After(newest[c.Name].Expires) {
			newest[c.Name] = c
		}
	}
	for _, name := range slices.Sorted(maps.Keys(newest)) {
		if c := newest[name]; needsSuccessor(c, now) {
			text := "valid only until " + c.Expires.UTC().Format(time.RFC3339) + "; issue new ones with this name, or revoke them"
			all = append(all, Problem{Topic: "credentials " + name, Text: text, Next: "nodectl credentials --list", Warning: true})
		}
	}
	return all
}
