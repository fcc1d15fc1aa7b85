package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// recoveryPatience is how long a node may take to report that a service works again.
	recoveryPatience = 15 * time.Second
	// certificatePatience is longer than a proxy's own.
	certificatePatience = 2 * time.Minute
)

// Judge ends every verb. It fails unless what a plan expects to work does so, and prints the judge's other findings.
// A service that has started since the command began gets the whole timeout of the rollout.
func (r Runner) Judge(ctx context.Context, c *facts.Change, p plan.Plan, began time.Time) error {
	if len(c.Wanted.Services) == 0 || c.Intent.NoWait { // a config for nodes and a removal leave nothing to judge
		return nil
	}
	announced, failing := "", 0 // failing is the revision that was last seen not to work
	for since := time.Now(); ; {
		v, err := r.verdict(ctx, p, time.Since(began))
		patience := cmp.Or(r.Patience, recoveryPatience) // also for the store, which may be electing a leader
		if v.mayRecover || v.isPending {
			patience = cmp.Or(c.Intent.Timeout, v.limit(c.Wanted.Revision.Allowance()))
		}
		isOverdue := time.Since(since) > patience
		isSuperseded := c.IsRevision && err == nil && failing != 0 && v.application.Revision > failing
		switch {
		case isSuperseded: // the verdict on its successor says nothing of it
			return fmt.Errorf("%s: revision %d was superseded by revision %d before it worked", p.Application, failing, v.application.Revision)
		case err != nil && isOverdue:
			return fmt.Errorf("cannot tell whether %s works: %w", p.Application, err)
		case isOverdue, err == nil && len(v.failures) == 0 && !v.isPending && !v.awaitsFirstAnswer(p):
			if err := r.report(c, p, v); err != nil {
				return err
			}
			return r.judgeClients(ctx, c, p, r.failuresOf)
		}
		if err == nil && len(v.failures) > 0 {
			failing = v.application.Revision
		}
		if waitsFor := v.describeWait(); waitsFor != announced {
			r.sayf("%s: waiting until %s", p.Application, waitsFor)
			announced = waitsFor
		}
		if !clock.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// A verdict is one look at an application.
type verdict struct {
	application      appstatus.Application
	failures, others []finding.Finding
	mayRecover       bool
	// isPending says that the application is the proxy, and is still asking for some certificate.
	isPending bool
}

// limit returns how long to wait for a recovery. Only the wait for a site's response needs no more than the rollout's timeout.
func (v verdict) limit(timeout time.Duration) time.Duration {
	if v.failsOnlyBy(finding.Site) && !v.isPending {
		return timeout
	}
	return max(timeout, certificatePatience)
}

func (v verdict) failsOnlyBy(kind finding.Kind) bool {
	return !slices.ContainsFunc(v.failures, func(f finding.Finding) bool { return f.Kind != kind })
}

// awaitsFirstAnswer reports whether a new site fails. It gets a moment to start before it is warned of.
func (v verdict) awaitsFirstAnswer(p plan.Plan) bool {
	return slices.ContainsFunc(v.others, func(f finding.Finding) bool {
		return f.Kind == finding.Site && f.Severity == finding.Warning && slices.Contains(p.Health.Sites, f.Domain)
	})
}

func (v verdict) describeWait() string {
	for _, f := range v.failures {
		if f.Kind == finding.Site {
			return fmt.Sprintf("%s answers; it %s", f.Who, f.Cause)
		}
	}
	return "its services work"
}

func (r Runner) verdict(ctx context.Context, p plan.Plan, elapsed time.Duration) (v verdict, err error) {
	only := p.Application
	if only == project.ProxyGroup { // which serves the domains of the other applications
		only = ""
	}
	all, err := r.statusFor(p.Application).At(appstatus.Brief).Visiting(cmp.Or(r.SitePatience, httpprobe.Patient+time.Second)).Read(ctx, only)
	for _, app := range all {
		expected := judge.Health{Domains: p.Health.Domains, Sites: p.Health.Sites}
		if app.Name == p.Application {
			expected = p.Health
		}
		failures, others, mayRecover := app.Verdict(expected, elapsed)
		v.failures, v.mayRecover = append(v.failures, failures...), v.mayRecover || mayRecover
		if app.Name == p.Application {
			v.application, v.others = app, append(v.others, others...)
			continue
		}
		if len(p.Health.Services) > 0 { // the proxy is meant to run
			v.isPending = v.isPending || slices.ContainsFunc(app.Certificates, judge.Certificate.IsPending)
			v.others = append(v.others, slices.DeleteFunc(others, func(f finding.Finding) bool { return f.Kind != finding.Domain && f.Kind != finding.Records })...)
		}
	}
	return v, err
}

func (r Runner) report(c *facts.Change, p plan.Plan, v verdict) error {
	words := c.Intent.Words
	for _, f := range v.others {
		if !mayBeOutdated(f, p) && !r.isAboutMovedDomain(f) {
			r.Warn(f.Text(words))
			if r.Shown != nil {
				r.Shown(f.Topic())
			}
		}
	}
	failures := lists.Map(v.failures, func(f finding.Finding) string { return f.Text(words) })
	if len(failures) > 0 {
		return plan.Listing("all steps are done, but "+c.Wanted.Name+" does not work"+wayBack(c, p, v)+wayBackToData(c), failures)
	}
	isUnserved := slices.ContainsFunc(v.others, func(f finding.Finding) bool {
		return f.Kind == finding.Site || f.Domain != "" && f.Severity == finding.Problem
	})
	if !c.IsRevision || words.OfNodectl || p.StopsAService() || isUnserved { // an address at the end says that the site works
		return nil
	}
	for _, s := range v.application.Services {
		for _, address := range s.URLs {
			if s.State != judge.Stopped {
				r.sayf("%s: %s", s.Name, address)
			}
		}
	}
	return nil
}

func (r Runner) isAboutMovedDomain(f finding.Finding) bool {
	host, _, _ := strings.Cut(f.Domain, "/")
	return f.Kind == finding.Records && slices.Contains(r.MovedDomains, host)
}

// mayBeOutdated reports whether a finding is about a backup or a job that a plan has just run or restored. A node takes
// some seconds to withdraw it, and its remedy would be wrong by then. The same holds for an exposure, which the plan has named if it changes.
func mayBeOutdated(f finding.Finding, p plan.Plan) bool {
	if f.Kind.Traits().IsExposure {
		return true
	}
	isAboutRun := f.Kind == finding.Backup || f.Kind == finding.Job
	return isAboutRun && slices.ContainsFunc(p.Steps, func(s plan.Step) bool {
		mayEndIt := slices.Contains([]plan.Action{plan.SaveFirst, plan.Save, plan.StageData, plan.RunOnce}, s.Action)
		return mayEndIt && slices.Contains(s.Services, f.Service)
	})
}

// wayBack continues the heading of a failure, if a deploy, a restore or a secret may have caused it, or the change has dropped a domain.
func wayBack(c *facts.Change, p plan.Plan, v verdict) string {
	for _, route := range c.Now.Revision.Routes {
		if !slices.ContainsFunc(c.Wanted.Revision.Routes, func(kept project.Route) bool { return kept.Name() == route.Name() }) {
			return fmt.Sprintf("; %s brings %s back", c.Intent.Words.Quote("rollback", c.Wanted.Name), route.Name())
		}
	}
	if v.failsOnlyBy(finding.Records) { // no change of the cluster alters a DNS record
		return ""
	}
	if c.Project.Draft.Cause.Displaced != 0 && c.Intent.Verb != plan.Undo && len(c.Now.Services) > 0 {
		return fmt.Sprintf("; %s brings the earlier data and definitions back", c.Intent.Words.Quote("restore", c.Wanted.Name, "--undo"))
	}
	if c.Intent.Secret != "" {
		return fmt.Sprintf("; '%s' with the earlier value goes back", finding.Nodectl("secret", "set", c.Intent.Secret).Line(c.Intent.Words))
	}
	isNewRevision := c.Intent.Verb == plan.Deploy || c.Intent.Verb == plan.Rollback
	if !isNewRevision || len(c.Working) == 0 || c.Wanted.Revision.Digest == c.Now.Revision.Digest {
		return ""
	}
	rollback := c.Intent.Words.Quote("rollback", c.Wanted.Name, "--to", strconv.Itoa(c.Now.Revision.Number))
	if !p.MayChangeData {
		return fmt.Sprintf("; %s goes back", rollback)
	}
	text := fmt.Sprintf("; nothing was reverted, because an image may have migrated the data; %s goes back with the data as it is", rollback)
	if wayBackToData(c) != "" {
		return text
	}
	return fmt.Sprintf("%s, and %s with that of a backup", text, c.Intent.Words.Quote("restore", c.Wanted.Name))
}

// WarnOfNodes prints what is broken on the nodes of some groups: to have a revision is not yet to run it.
func (r Runner) WarnOfNodes(ctx context.Context, names ...string) {
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	groups, _ := records.List(ctx, r.Status.Store) // the caller reports a store that is away
	nodes, _, _ := registry.List(ctx, r.Status.Store)
	var warnings []string
	for _, s := range lists.Filter(groups, func(s rollout.Status) bool { return slices.Contains(names, s.Name) }) {
		for _, n := range nodes {
			if !slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Node == n.Name }) {
				continue
			}
			for _, f := range judge.GroupOnNode(s.Name, n) {
				warnings = lists.AppendNew(warnings, n.Name+": "+f.Topic()+": "+f.Text(r.Status.Words))
			}
		}
	}
	if len(warnings) > maxListed {
		warnings = append(warnings[:maxExamples], fmt.Sprintf("the nodes have %d more problems; 'nodectl problems' lists them", len(warnings)-maxExamples))
	}
	for _, warning := range warnings {
		r.warnf("%s", warning)
	}
}
