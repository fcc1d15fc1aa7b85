package judge

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// aboutInstance returns a finding whose cause completes the sentence "service NAME on NODE ...".
func aboutInstance(service, node, cause string) finding.Finding {
	subject := finding.Subject{Node: node, Service: service}
	return finding.Finding{Kind: finding.Workload, Subject: subject, Who: "service " + service + " on " + node, Cause: cause}
}

func (a *Application) judgeService(f Facts, s Service) {
	worstLast := []string{Standby, Completed, RunsOnce, Scheduled, Stopped, Running, Starting, Failed, Unknown, Down, Failing}
	for _, node := range f.Placed[s.Name] {
		i, problem := f.instance(s, node)
		switch {
		case i.State == Failed:
			problem.Who, problem.Cause = "the last run of "+problem.Who, "has failed; the next deploy with a change runs it again"
			a.add(finding.Warning, problem)
		case i.Vitals != nil && i.IsCovered:
			problem.Cause = "serves during its handover, in which one container " + problem.Cause
			a.add(finding.Warning, problem)
		case problem.Cause != "":
			a.add(finding.Problem, problem)
		}
		a.judgeMemory(i)
		if slices.Index(worstLast, i.State) > slices.Index(worstLast, s.State) {
			s.State = i.State
		}
		s.Instances = append(s.Instances, i)
	}
	if s.State == "" || s.State == Standby {
		s.State = Failing
		a.add(finding.Problem, finding.Finding{Kind: finding.Placement, Subject: finding.Subject{Service: s.Name}, Who: "service " + s.Name, Cause: "runs on no node"})
	}
	a.Services = append(a.Services, s)
}

func (a *Application) judgeMemory(i Instance) {
	if i.Vitals == nil || !i.OOMKilled {
		return
	}
	f := aboutInstance(i.Service, i.Node, "ran out of memory, and the kernel killed one of its processes")
	if !i.LastOOMKill.IsZero() {
		f.Cause += ", last at " + i.LastOOMKill.UTC().Format(time.DateTime) + " UTC"
	}
	a.add(finding.Warning, f)
}

// instance joins what a node says now with what it has told the store. Only the store has crash loops and closed
// ports. The finding has no cause if all is well.
func (f Facts) instance(s Service, node string) (Instance, finding.Finding) {
	i, problem := Instance{Node: node}, aboutInstance(s.Name, node, "")
	all, hasResponded := f.Vitals[node]
	if at := slices.IndexFunc(all, func(v project.Vitals) bool { return v.Service == s.Name }); at >= 0 {
		i.Vitals = &all[at]
	}
	reported, isInDoubt := f.reportedOf(s.Name, node)
	isCurrent := slices.ContainsFunc(f.Members, func(m rollout.Member) bool { return m.Node == node && m.Standing == rollout.Current })
	lock, hasStandbys := f.Goal().Locks[s.Name]
	switch {
	case i.Vitals != nil && (i.Problem != "" || i.Running == 0 || reported.Cause == ""):
		i.State, problem.Cause = string(i.Vitals.State), i.Problem
		if i.State == Failing {
			problem.Remedy = i.Remedy
		}
	case slices.Contains(f.Goal().Stopped, s.Name) && isCurrent:
		i.State = Stopped
	case reported.Kind == finding.Check:
		i.State, problem.Kind, problem.Cause = Failing, finding.Check, "fails its check: "+reported.Cause
		problem.Remedy = finding.See(finding.Appctl("logs", f.Name, s.Name))
	case reported.Cause != "":
		i.State, problem.Container, problem.Cause, problem.Remedy = Failing, reported.Container, reported.Cause, reported.Remedy
	case s.IsMigration && isCurrent:
		i.State = RunsOnce
	case f.Nodes[node] == nil:
		i.State, problem.Kind, problem.Cause, problem.Remedy = Down, finding.Down, "is down with its node", seeNodes()
	case hasResponded:
		i.State, problem.Cause = Starting, "has not been created"
	case isInDoubt, !f.HasQuorum, !isCurrent, slices.Contains(f.Silent, node):
		i.State, problem.Kind, problem.Cause, problem.Remedy = Unknown, finding.Unknown, "is not known to work", seeNodes()
		i.isVouchedFor = !isInDoubt && f.HasQuorum && isCurrent
	case slices.Contains(f.Goal().Jobs, s.Name):
		i.State = Scheduled
	case hasStandbys && f.Holders[lock] != node:
		i.State = Standby
	default:
		i.State = Running
	}
	return i, problem
}

// reportedOf finds a service among a node's findings. isInDoubt says that it is not there, but may have a problem all
// the same: the node has not looked, or has cut its list.
func (f Facts) reportedOf(service, node string) (_ finding.Finding, isInDoubt bool) {
	for _, r := range Node(node, f.Nodes[node]) {
		if isAboutInstance(r) && r.Application == f.Name && r.Service == service {
			return r, false
		}
		isHidden := r.Conceals(finding.Scope{Kind: finding.Workload, Application: f.Name}) || r.Conceals(finding.Scope{Kind: finding.Check, Application: f.Name})
		isAboutItsLock := r.Kind == finding.Lock && r.Name == f.Goal().Locks[service]
		isInDoubt = isInDoubt || isHidden || isAboutItsLock
	}
	return finding.Finding{}, isInDoubt
}
