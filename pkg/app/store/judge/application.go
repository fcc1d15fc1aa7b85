package judge

import (
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The states of applications and services. They include the values of project.State, which the nodes report.
const (
	Running       = "running"
	Starting      = "starting"
	Deploying     = "deploying"
	Stopped       = "stopped"
	PartlyStopped = "partly stopped"
	Completed     = "completed"
	Failed        = "failed"
	RunsOnce      = "runs once" // only its node knows how that has ended
	Scheduled     = "scheduled"
	Standby       = "standby"
	Failing       = "failing"
	Down          = "down"
	Unknown       = "unknown"
)

// Facts are what is known of one application.
type Facts struct {
	rollout.Status
	HasQuorum bool
	Now       time.Time
	Proxy     Proxy
	Nodes     map[string]*registry.Status // of the nodes that are up
	Placed    map[string][]string         // the nodes of each service
	Holders   map[string]string           // the node that has each lock

	// Only an operator, or a deployer of the application, may ask the nodes.
	Vitals map[string][]project.Vitals // by node, for the nodes that have responded
	Silent []string                    // the nodes that should have responded
	// Visits are the requests that the proxies have just made, by node.
	Visits map[string][]project.FreshVisit
}

// An Application is the result of judging its Facts.
type Application struct {
	Name         string
	State        string
	Services     []Service
	Certificates []Certificate
	// Findings are whole sentences, which name their service or domain.
	Findings []finding.Finding
}

// A Service is a service of an application, on all its nodes.
type Service struct {
	Name        string
	State       string // the worst of its instances
	IsMigration bool
	Instances   []Instance
}

// An Instance is a service on one node.
type Instance struct {
	Node  string `json:"node"`
	State string `json:"state"`
	// Vitals is nil if the node was not asked, or has not responded.
	*project.Vitals

	// isVouchedFor says that its node could not be asked, but has told the store that it runs the revision without a problem.
	isVouchedFor bool
}

// Judge says what an application does.
func (f Facts) Judge() Application {
	a := Application{Name: f.Name}
	for _, m := range f.Members {
		a.judgeMember(f, m)
	}
	for _, p := range f.Goal().Services {
		a.judgeService(f, Service{Name: p.Name, IsMigration: p.Once})
	}
	a.Findings = WithUpgrades(a.Findings, []rollout.Status{f.Status}, f.Now)
	a.judgeDomains(f)
	a.judgeRollout(f)
	a.State = a.state(f)
	a.judgeExposures(f)
	return a
}

func (a *Application) add(severity finding.Severity, f finding.Finding) {
	f.Application, f.Severity = a.Name, severity
	a.Findings = append(a.Findings, f)
}

// isAboutInstance reports whether a node's finding says that a service does not work there.
func isAboutInstance(f finding.Finding) bool {
	return f.Service != "" && (f.Kind == finding.Workload || f.Kind == finding.Check)
}

func (a *Application) judgeMember(f Facts, m rollout.Member) {
	about := finding.Finding{Kind: finding.Rollout, Subject: finding.Subject{Node: m.Node}}
	if m.Standing == rollout.Failed {
		a.add(finding.Problem, about.WithStoredText(fmt.Sprintf("%s cannot take revision %d: %s", m.Node, f.Goal().Number, m.Reason)))
	}
	if m.Kept != "" {
		a.add(finding.Warning, about.WithStoredText(m.Node+": "+m.Kept))
	}
	for _, reported := range Node(m.Node, f.Nodes[m.Node]) { // backups, jobs, repairs and moves
		isOurs := reported.Application == a.Name && !isAboutInstance(reported) && !reported.Kind.Traits().IsExposure
		hidesOurs := reported.Kind == finding.Further && reported.Conceals(finding.Scope{Kind: finding.Backup, Application: a.Name})
		if isOurs && reported.Kind == finding.Name {
			a.add(reported.Severity, reported)
			continue
		}
		if reported.Severity != finding.Pending && (isOurs || hidesOurs) {
			reported.Who = reported.Topic() + ":"
			a.add(finding.Warning, reported)
		}
	}
}

func (a *Application) judgeRollout(f Facts) {
	if f.Problem != "" && !a.isStopped() {
		a.add(finding.Problem, placement(f.Status))
	}
	if len(f.Goal().GivenUp) > 0 {
		a.add(finding.Problem, givenUp(f.Status))
	}
	if !f.HasQuorum {
		const cause = "the store has no quorum, so nothing is known of its proxy, its checks and its backups"
		a.add(finding.Problem, finding.Finding{Kind: finding.Unknown, Cause: cause, Remedy: seeNodes()})
	}
	if f.Failure == nil {
		return
	}
	severity := finding.Warning
	if len(a.Services) == 0 || f.Phase == rollout.Paused {
		severity = finding.Problem
	}
	failure := finding.Finding{Kind: finding.Rollout, Subject: finding.Subject{Node: f.Failure.Node}}
	failure = failure.WithStoredText(fmt.Sprintf("revision %d failed on %s: %s", f.Target.Number, f.Failure.Node, f.Failure.Reason))
	a.add(severity, failure)
	if f.Phase == rollout.Reverted && len(a.Services) > 0 {
		a.add(finding.Warning, finding.Finding{Kind: finding.Rollout, Remedy: AfterRevert(f.Status)})
	}
}

func seeNodes() finding.Remedy { return finding.See(finding.Nodectl("nodes")) }

func (a *Application) has(state string) bool {
	return slices.ContainsFunc(a.Services, func(s Service) bool { return s.State == state })
}

func (a *Application) isStopped() bool {
	return a.has(Stopped) && !slices.ContainsFunc(a.Services, func(s Service) bool { return s.State != Stopped && !s.IsMigration })
}

func (a *Application) state(f Facts) string {
	isInDoubt := a.has(Unknown) || !f.HasQuorum
	switch {
	case !f.Settled():
		return Deploying
	case isInDoubt && !a.has(Failing) && !a.has(Down):
		return Unknown
	case slices.ContainsFunc(a.Findings, func(f finding.Finding) bool { return f.Severity == finding.Problem }):
		return Failing
	case a.isStopped():
		return Stopped
	case len(f.Goal().Stopped) > 0:
		return PartlyStopped
	}
	return Running
}
