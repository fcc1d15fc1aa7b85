package appstatus

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/overview"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

const failsCheck = "fails its check: "

// facts are what is known of one application.
type facts struct {
	rollout.Status
	hasQuorum bool
	now       time.Time
	proxy     records.Proxy
	nodes     map[string]registry.Entry
	placed    map[string][]string // the nodes of each service
	locks     []discovery.Candidate

	// The rest needs an operator, or a deployer of the application.
	plans    []catalog.ServicePlan
	reports  []catalog.ServiceReport
	vitals   map[string][]project.Vitals // by node
	data     []Data
	silent   []string // the nodes that should have responded
	isUnread bool     // the store has not given its reports
	warnings []string // about moved tags, and what could not be read
}

func judge(f facts) Application {
	goal := f.Goal()
	a := Application{
		Name: f.Name, Revision: goal.Number, Rollout: overview.Reword(f.Summary(), f.Name), Nodes: []string{}, Services: []Service{},
		Data: append([]Data{}, f.data...), Problems: []string{}, Notes: append([]string{}, f.warnings...), lacksReports: f.isUnread,
	}
	for _, m := range f.Members {
		a.Nodes = append(a.Nodes, m.Node)
		if m.Standing == rollout.Failed {
			a.problemf("%s cannot take revision %d: %s", m.Node, goal.Number, m.Reason)
		}
		if m.Kept != "" {
			a.notef("%s: %s", m.Node, m.Kept)
		}
		a.noteSchedules(f.problemsOf(m.Node))
	}
	for _, p := range goal.Services {
		a.addService(f, Service{Name: p.Name, Nodes: f.placed[p.Name], isMigration: p.Once})
	}
	a.addRoutes(f)
	a.judgeRollout(f)
	a.State = a.state(f)
	return a
}

func (a *Application) problemf(format string, args ...any) {
	a.Problems = append(a.Problems, overview.Reword(fmt.Sprintf(format, args...), a.Name))
}

func (a *Application) notef(format string, args ...any) {
	a.Notes = append(a.Notes, overview.Reword(fmt.Sprintf(format, args...), a.Name))
}

func (f facts) problemsOf(node string) []string {
	if status := f.nodes[node].Status; status != nil {
		return status.Problems
	}
	return nil
}

// noteSchedules takes a node's problems, of which those about backups and jobs end their topics with GROUP/SERVICE.
func (a *Application) noteSchedules(problems []string) {
	for _, problem := range problems {
		topic, _, _ := strings.Cut(problem, ": ")
		if strings.Contains(topic, " "+a.Name+"/") && !strings.HasPrefix(topic, "workload ") {
			a.notef("%s", problem)
		}
	}
}

func (a *Application) judgeRollout(f facts) {
	if f.Problem != "" && !a.isStopped() {
		a.problemf("%s", f.Problem)
	}
	if !f.hasQuorum {
		a.problemf("the store has no quorum, so nothing is known of its proxy, its checks and its backups; see 'nodectl nodes'")
	}
	if f.Failure == nil {
		return
	}
	if f.nodes[f.Failure.Node].Status != nil {
		a.failedOn = f.Failure.Node
	}
	for _, p := range f.Target.Services {
		a.failedWith = append(a.failedWith, p.Name)
	}
	report := a.notef
	if len(a.Services) == 0 || f.Phase == rollout.Paused {
		report = a.problemf
	}
	report("revision %d failed on %s: %s", f.Target.Number, f.Failure.Node, f.Failure.Reason)
	if f.Phase == rollout.Reverted && len(a.Services) > 0 {
		a.notef("%s", overview.Reword(overview.AdviseOnRevert(f.Status), f.Name))
	}
}

func (a *Application) has(state string) bool {
	return slices.ContainsFunc(a.Services, func(s Service) bool { return s.State == state })
}

func (a *Application) isStopped() bool {
	return a.has(stopped) && !slices.ContainsFunc(a.Services, func(s Service) bool { return s.State != stopped && !s.isMigration })
}

func (a *Application) state(f facts) string {
	isInDoubt := a.has(unknown) || !f.hasQuorum
	switch {
	case !f.Settled():
		return deploying
	case isInDoubt && !a.has(failing) && !a.has(down):
		return unknown
	case len(a.Problems) > 0:
		return failing
	case a.isStopped():
		return stopped
	case len(f.Goal().Stopped) > 0:
		return partlyStopped
	}
	return running
}

func (a *Application) addService(f facts, s Service) {
	worstLast := []string{standby, completed, runsOnce, scheduled, stopped, running, starting, failed, unknown, down, failing}
	for _, node := range s.Nodes {
		i, problem := f.instance(s, node)
		i.cause = problem
		if i.State == failing {
			problem += a.pointToCause(s.Name, problem)
		}
		switch {
		case i.State == failed:
			a.notef("the last run of service %s on %s has failed; the next deploy with a change runs it again", s.Name, node)
		case i.Vitals != nil && i.IsCovered:
			a.notef("service %s on %s serves during its handover, in which one container %s", s.Name, node, problem)
		case problem != "":
			a.problemf("service %s on %s %s", s.Name, node, problem)
		}
		a.noteMemory(i)
		if slices.Index(worstLast, i.State) > slices.Index(worstLast, s.State) {
			s.State = i.State
		}
		s.Instances = append(s.Instances, i)
	}
	if s.State == "" || s.State == standby {
		s.State = failing
		a.problemf("service %s runs on no node", s.Name)
	}
	if at := slices.IndexFunc(f.plans, func(p catalog.ServicePlan) bool { return p.Name == s.Name }); at >= 0 {
		s.Image, s.URLs = f.plans[at].Image, f.plans[at].URLs
	}
	if at := slices.IndexFunc(f.reports, func(r catalog.ServiceReport) bool { return r.Service == s.Name }); at >= 0 {
		s.Schedule = f.reports[at]
	}
	a.Services = append(a.Services, s)
}

// pointToCause continues a problem. It names the log only for what the service's own program does.
func (a *Application) pointToCause(service, problem string) string {
	has := func(words string) bool { return strings.Contains(problem, words) }
	switch {
	case has("ctl "):
	case has("cannot start"):
		return fmt.Sprintf("; 'appctl start -p %s %s' tries again, and prints the cause", a.Name, service)
	case slices.ContainsFunc([]string{"has exited", "keeps restarting", "is unhealthy", "health check", failsCheck, "on its port"}, has):
		return fmt.Sprintf("; see 'appctl logs -p %s %s'", a.Name, service)
	}
	return ""
}

func (a *Application) noteMemory(i Instance) {
	if i.Vitals == nil || !i.OOMKilled {
		return
	}
	when := ""
	if !i.LastOOMKill.IsZero() {
		when = ", last at " + i.LastOOMKill.UTC().Format(time.DateTime) + " UTC"
	}
	a.notef("service %s on %s ran out of memory, and the kernel killed one of its processes%s", i.Service, i.Node, when)
}

// instance joins what a node says now with what it has told the store. Only that has crash loops and closed ports.
func (f facts) instance(s Service, node string) (i Instance, problem string) {
	i.Node = node
	all, hasResponded := f.vitals[node]
	var containers []string
	if at := slices.IndexFunc(all, func(v project.Vitals) bool { return v.Service == s.Name }); at >= 0 {
		i.Vitals, containers = &all[at], all[at].Containers
	}
	reported, isInDoubt := f.reportedOf(s.Name, node, containers)
	isCurrent := slices.ContainsFunc(f.Members, func(m rollout.Member) bool { return m.Node == node && m.Standing == rollout.Current })
	switch {
	case i.Vitals != nil && (i.Problem != "" || i.Running == 0 || reported == ""):
		i.State, problem = string(i.Vitals.State), i.Problem
	case slices.Contains(f.Goal().Stopped, s.Name) && isCurrent:
		i.State = stopped
	case reported != "":
		i.State, problem = failing, reported
	case s.isMigration && isCurrent:
		i.State = runsOnce
	case f.nodes[node].Status == nil:
		i.State, problem = down, "is down with its node; see 'nodectl nodes'"
	case hasResponded:
		i.State, problem = starting, "has not been created"
	case isInDoubt, !f.hasQuorum, !isCurrent, slices.Contains(f.silent, node):
		i.State, problem = unknown, "is not known to work; see 'nodectl nodes'"
	case slices.Contains(f.Goal().Jobs, s.Name):
		i.State = scheduled
	case f.standsBy(s.Name, node):
		i.State = standby
	default:
		i.State = running
	}
	return i, problem
}

func (f facts) standsBy(service, node string) bool {
	lock, hasStandbys := f.Goal().Locks[service]
	isActive := slices.ContainsFunc(f.locks, func(c discovery.Candidate) bool { return c.Lock == lock && c.Node == node && c.State == "active" })
	return hasStandbys && !isActive
}

// reportedOf finds a service among a node's problems. isInDoubt says that another might be about it: one of
// the whole engine, or of a container whose name does not tell its service.
func (f facts) reportedOf(name, node string, containers []string) (problem string, isInDoubt bool) {
	for _, line := range f.problemsOf(node) {
		topic, text, _ := strings.Cut(line, ": ")
		kind, subject, _ := strings.Cut(topic, " ")
		if kind == "service" { // NAME (CONTAINER:PORT)
			_, subject, _ = strings.Cut(subject, " (")
			subject, _, _ = strings.Cut(subject, ":")
			text = failsCheck + text
		}
		stem := strings.TrimRight(subject, "0123456789")
		switch {
		case !slices.Contains([]string{"workload", "workloads", "service", "further", "lock"}, kind):
		case stem == f.Name+"-"+name+"-", subject == f.Name+"/"+name, slices.Contains(containers, subject):
			return strings.TrimPrefix(text, "it "), false
		case !strings.HasSuffix(stem, "-") && !strings.Contains(subject, "/") && !strings.HasSuffix(subject, ".service"):
			isInDoubt = true
		}
	}
	return "", isInDoubt
}
