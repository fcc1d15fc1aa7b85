// Package judge is the one place that says what works. It turns the facts of a cluster into findings about nodes,
// containers, domains, backups and rollouts. The list of problems, notifications, the status of an application, the end
// of every verb and the coordinator of rollouts all take their verdict from it. It does no I/O, and has no clock.
// It runs on the workstation, for the packages plan, run, appstatus and overview, and in noded, for the coordinator and the agent.
package judge

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/span"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/baseline"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Node returns what a node reports, and nothing for a node that is down.
func Node(name string, status *registry.Status) []finding.Finding {
	if status == nil {
		return nil
	}
	all := slices.Clone(status.Findings)
	for i := range all {
		all[i].Node = name
	}
	return all
}

// Release returns a problem if a node is up with a release that this one does not work with.
func Release(node registry.Entry) []finding.Finding {
	if node.Status == nil || node.Status.Compose >= project.BaseAbility {
		return nil
	}
	hidesAll := func(f finding.Finding) bool { return slices.Contains(f.Hides, finding.Scope{}) }
	if slices.ContainsFunc(node.Status.Findings, hidesAll) { // its abilities are not known
		return nil
	}
	remedy := finding.Remedy{Next: finding.Nodectl("nodes")}
	return []finding.Finding{{Kind: "release", Subject: finding.Subject{Node: node.Name}, Cause: version.ErrTooOld.Error(), Remedy: remedy}}
}

// GroupOnNode returns the problems that a node reports about a group. A unit or a container of no application may
// belong to any group that has a config, so it counts too.
func GroupOnNode(group string, node registry.Entry) []finding.Finding {
	return slices.DeleteFunc(Node(node.Name, node.Status), func(f finding.Finding) bool {
		mayBelong := f.Application == "" && (f.Kind == finding.Workload || f.Kind == finding.Check)
		mayHide := f.Conceals(finding.Scope{Application: group})
		if f.Kind == finding.Name { // the plan has named it, and another application may be its cause
			return true
		}
		return f.Severity != finding.Problem || f.Application != group && !mayBelong && !mayHide
	})
}

// Return judges a node that is back from a reboot. It returns the problems that are new, and what says that the node has
// yet to look at its containers.
func Return(before, now registry.Entry) []finding.Finding {
	var old []string
	for _, f := range Node(before.Name, before.Status) {
		if f.Severity == finding.Problem {
			old = append(old, f.ID())
		}
	}
	return slices.DeleteFunc(Node(now.Name, now.Status), func(f finding.Finding) bool {
		if f.Severity == finding.Pending {
			return !f.Conceals(finding.Scope{Kind: finding.Workload})
		}
		return f.Severity == finding.Warning || !baseline.Excusing(old...).Expects(f.ID())
	})
}

// Groups returns the findings about placement, rollouts and images. imageWarnings has auto-update's, by group and topic.
func Groups(groups []rollout.Status, imageWarnings map[string]map[string]string) (all []finding.Finding) {
	hasProxy := slices.ContainsFunc(groups, isProxy)
	for _, g := range groups {
		var own []finding.Finding
		if g.Problem != "" && !isStopped(g.Goal()) {
			own = append(own, placement(g))
		}
		needsProxy := slices.ContainsFunc(g.Goal().Routes, func(r project.Route) bool { return !slices.Contains(g.Goal().Stopped, r.Service) })
		if needsProxy && !hasProxy {
			own = append(own, finding.Finding{Kind: finding.Domain, Cause: "the proxy is stopped or removed, so nobody serves its names"})
		}
		if len(g.Goal().GivenUp) > 0 {
			own = append(own, givenUp(g))
		}
		if g.Halted() {
			own = append(own, halt(g))
		}
		if g.Wait.IsLong {
			own = append(own, longWait(g.Wait))
		}
		if tolerated := g.Budget > 0 && g.Phase == rollout.Done && len(g.With(rollout.Failed)) > 0; tolerated || g.OnPause {
			own = append(own, finding.Finding{Kind: finding.Rollout, Severity: finding.Warning, Cause: g.Summary()})
		}
		for _, f := range append(own, finding.FromStoredWarnings(imageWarnings[g.Name], applicationOf(g))...) {
			f.Application = g.Name
			f.Remedy.Next = command(g, "status", "status")
			all = append(all, f)
		}
	}
	return all
}

// longWait has no override of its own: a turn waits only for another disruption, which its owner can end.
func longWait(w rollout.Wait) finding.Finding {
	cause := fmt.Sprintf("%s has waited over %s %s", w.Node, span.Format(permit.LongWait), w.Reason)
	remedy := finding.Suggest("it goes on when that has ended; %s or %s ends a rollout", finding.Appctl("rollback", ""), finding.Nodectl("group", "rollback"))
	return finding.Finding{Kind: finding.Rollout, Subject: finding.Subject{Name: "wait"}, Cause: cause, Remedy: remedy}
}

func givenUp(g rollout.Status) finding.Finding {
	cause := "it runs without " + strings.Join(g.Goal().GivenUp, ", ") + ", which failed to start on the restored data"
	return finding.Finding{Kind: finding.Rollout, Cause: cause, Remedy: finding.Suggest("repair that, and run %s", finding.Appctl("start", g.Name))}
}

// isStopped reports whether an operator has stopped all services. A migration has nothing to stop.
func isStopped(r rollout.Revision) bool {
	runs := func(s project.Placement) bool { return !s.Once && !slices.Contains(r.Stopped, s.Name) }
	return len(r.Stopped) > 0 && !slices.ContainsFunc(r.Services, runs)
}

// WithoutStoppedDomains removes what the proxies report about the domains of stopped services, which need no certificate.
func WithoutStoppedDomains(all []finding.Finding, groups []rollout.Status) []finding.Finding {
	stopped := map[string]bool{}
	for _, g := range groups {
		for _, route := range g.Goal().Routes {
			othersAreStopped, isShared := stopped[route.Host]
			stopped[route.Host] = slices.Contains(g.Goal().Stopped, route.Service) && (othersAreStopped || !isShared)
		}
	}
	return slices.DeleteFunc(all, func(f finding.Finding) bool { return f.Kind == finding.Domain && stopped[f.Domain] })
}

func isProxy(g rollout.Status) bool {
	return g.Name == project.ProxyGroup && g.Goal().Digest != "" && len(g.Goal().Stopped) == 0
}

// applicationOf returns the group's name if it has a Compose project, and "" if it has a config.
func applicationOf(g rollout.Status) string {
	if len(g.Target.Services)+len(g.Stable.Services) == 0 {
		return ""
	}
	return g.Name
}

// command returns appctl's for an application, and nodectl's for another group.
func command(g rollout.Status, verb, groupVerb string, args ...string) finding.Command {
	if applicationOf(g) == "" {
		return finding.Nodectl("group", append([]string{groupVerb, g.Name}, args...)...)
	}
	return finding.Appctl(verb, g.Name, args...)
}

func placement(g rollout.Status) finding.Finding {
	return finding.Finding{Kind: finding.Placement, Subject: finding.Subject{Application: applicationOf(g)}}.WithStoredText(g.Problem)
}

// halt says what an auto-update has tried, because nobody has watched it.
func halt(g rollout.Status) finding.Finding {
	f := finding.Finding{Kind: finding.Rollout, Severity: finding.Warning, Cause: g.Summary()}
	if g.Failure != nil { // a pause by an operator has none
		f.Stage = g.Target.Number
	}
	if g.Target.Author == project.AutoUpdateAuthor {
		f.Cause += fmt.Sprintf("; that was an auto-update (%s), which is not tried again", g.Target.Note)
	}
	if g.Phase == rollout.Reverted {
		f.Remedy = AfterRevert(g)
	}
	return f
}

// AfterRevert says how to end the warning about a reverted rollout.
func AfterRevert(g rollout.Status) finding.Remedy {
	format := "to end the warning, deploy a corrected revision, or "
	if applicationOf(g) == "" {
		format = "to end the warning, set a corrected revision, or "
	}
	switch {
	case g.Target.Author == project.AutoUpdateAuthor: // after a rollback, the moved tag would be the warning
		return finding.Suggest("the warning ends when the tag moves to an image that works, or with a deploy without auto-update")
	case g.Stable.Digest == "":
		return finding.Suggest(format+"run %s", command(g, "rm", "delete"))
	}
	return finding.Suggest(format+"keep the earlier one with %s", command(g, "rollback", "rollback", "--to", strconv.Itoa(g.Stable.Number)))
}
