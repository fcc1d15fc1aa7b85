package appstatus

import (
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// facts are what is known of one application.
type facts struct {
	judge.Facts
	nodes       map[string]registry.Node
	isRehearsal bool

	// The rest needs an operator, or a deployer of the application.
	plans    []plan.ServicePlan
	reports  []catalog.ServiceReport
	coverage []catalog.Coverage
	data     []Data
	isUnread bool              // the store has not given its reports
	warnings []finding.Finding // about moved tags, and what could not be read

	confinement      string // says that it is confined, or should be and is not
	lacksDestination bool   // the cluster's backups would save some of its data
	// saved has the snapshot that is the way back from a failed revision. It was taken before the revision savedBefore.
	saved       project.Cause
	savedBefore int
	restored    []string // the services that have got their data from a snapshot
}

// cannotLook returns a warning about something that could not be read.
func (f facts) cannotLook(format string, args ...any) finding.Finding {
	return finding.Finding{Kind: finding.Unknown, Subject: finding.Subject{Application: f.Name}, Severity: finding.Warning, Cause: fmt.Sprintf(format, args...)}
}

// describe joins the judge's result with the facts that need no judging.
func describe(f facts, words advice.Words) Application {
	judged := f.Judge()
	judged.Findings = slices.Concat(f.warnings, judged.Findings)
	a := Application{
		Name: f.Name, State: judged.State, Revision: f.Goal().Number, Rollout: f.Summary(), Nodes: []string{}, Services: []Service{},
		Data: append([]Data{}, f.data...), Certificates: judged.Certificates, Problems: []string{}, Notes: []string{},
		Findings: append([]finding.Finding{}, judged.Findings...), judged: judged, cluster: f.nodes, statuses: f.Nodes, lacksReports: f.isUnread,
		coverage: f.coverage, IsRehearsal: f.isRehearsal,
	}
	for _, found := range a.Findings {
		if found.Severity == finding.Problem {
			a.Problems = append(a.Problems, found.Text(words))
		} else {
			a.Notes = append(a.Notes, found.Text(words))
		}
	}
	if f.confinement != "" {
		a.Notes = append(a.Notes, f.confinement)
	}
	if f.isRehearsal {
		a.Notes = append(a.Notes, rehearsal.Notice)
	} else if f.lacksDestination {
		a.Notes = append(a.Notes, "some data has no backup; "+words.OfAppctl().Quote("backups", "", "DESTINATION")+" saves that of all applications")
	}
	for _, m := range f.Members {
		a.Nodes = append(a.Nodes, m.Node)
	}
	for _, s := range judged.Services {
		a.Services = append(a.Services, f.describeService(s))
	}
	for i, d := range a.Data {
		if f.coverage != nil {
			a.Data[i].Backup = a.backupOf(d)
		}
	}
	switch {
	case f.isRehearsal: // its data is a copy
	case f.coverage != nil:
		isDown := func(m rollout.Member) bool { return m.Down }
		a.WorstLoss = a.worstLoss(f.Now, len(f.Silent) > 0 || slices.ContainsFunc(f.Members, isDown))
	case f.isUnread && len(f.data) > 0:
		a.WorstLoss = &Loss{IsIncomplete: true}
	}
	if f.Failure == nil {
		return a
	}
	hasGoneBack := f.IsTransaction && f.savedBefore == f.Target.Number // with later writes than the snapshot has
	needsData := a.State != judge.Running && !hasGoneBack
	if way := plan.WayBackToData(words, f.Name, f.savedBefore, f.saved); way != "" && needsData {
		a.Notes = slices.Insert(a.Notes, 0, way) // before a rollback, which takes no data back
	}
	if f.Nodes[f.Failure.Node] != nil {
		a.failedOn = f.Failure.Node
	}
	a.failedWith = lists.Map(f.Target.Services, func(p project.Placement) string { return p.Name })
	return a
}

func (f facts) describeService(judged judge.Service) Service {
	s := Service{Name: judged.Name, State: judged.State, Nodes: f.Placed[judged.Name], Instances: judged.Instances, isMigration: judged.IsMigration}
	s.isRestored = slices.Contains(f.restored, s.Name)
	for _, route := range f.Goal().Routes {
		if route.Service == s.Name {
			s.URLs = append(s.URLs, "https://"+route.Name())
		}
	}
	planned := lists.First(f.plans, func(p plan.ServicePlan) bool { return p.Name == s.Name })
	s.Image, s.URLs = planned.Image, append(s.URLs, planned.URLs...)
	s.restartsWith = planned.RestartsWith
	for _, r := range slices.Backward(f.reports) { // the reports on a job's runs come first
		if r.Service != s.Name {
			continue
		}
		s.Schedule = r
		if s.saved.Service == "" {
			s.saved = r
		}
	}
	s.Schedule.Next = f.nextRun(s)
	return s
}

// Verdict ends a verb that began some time ago. See judge.Application.Verdict.
func (a Application) Verdict(expected judge.Health, elapsed time.Duration) (failures, others []finding.Finding, mayRecover bool) {
	return a.judged.Verdict(expected, elapsed)
}
