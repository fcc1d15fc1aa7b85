package judge

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

// Health names what has to work after a verb. A service that is not meant to run, such as a job, may be among them.
type Health struct {
	// Domains have to be served by the proxy, and Sites, which are domains too, have to answer.
	Services, Domains, Sites []string
	// OnEveryProxy says that it is not enough for one of several proxies to serve a domain.
	OnEveryProxy bool
}

// Verdict ends a verb that began some time ago. failures are the problems of what has to work, and others are all other
// findings. mayRecover says that a failing service has started within that time, or that a certificate is pending.
//
// A node that is down, or that cannot be asked, fails a service only if neither another node nor the store vouches for it. While
// a rollout is under way nothing fails, because the rollout has its own verdict.
func (a Application) Verdict(expected Health, elapsed time.Duration) (failures, others []finding.Finding, mayRecover bool) {
	if a.State == Deploying {
		const cause = "a rollout is under way, so it is too early to say whether the application works"
		unknown := finding.Finding{Kind: finding.Unknown, Severity: finding.Warning, Cause: cause, Remedy: finding.See(finding.Appctl("status", a.Name))}
		return nil, append(slices.Clone(a.Findings), unknown), false
	}
	for _, f := range a.Findings {
		i, worksElsewhere := a.instanceOf(f)
		isUnseen := f.Kind == finding.Down || f.Kind == finding.Unknown
		isExpected := slices.Contains(expected.Services, f.Service) || slices.Contains(expected.Domains, f.Domain)
		isServed := !expected.OnEveryProxy && a.serves(f.Domain)
		if f.Kind == finding.Site {
			isExpected, isServed = slices.Contains(expected.Sites, f.Domain), !expected.OnEveryProxy && a.Answers(f.Domain)
		}
		if f.Kind == finding.Records { // the owner may change them only after a move of the proxy, or after a restore
			isExpected = expected.OnEveryProxy && isExpected
		}
		if f.Severity != finding.Problem || !isExpected || isUnseen && (worksElsewhere || i.isVouchedFor) || isServed {
			others = append(others, f)
			continue
		}
		isPending := slices.ContainsFunc(a.Certificates, func(c Certificate) bool { return c.Host == f.Domain && c.IsPending() })
		mayRecover = mayRecover || isPending || i.State == Starting || i.hasStartedWithin(elapsed)
		mayRecover = mayRecover || f.Kind == finding.Site && a.hasStartedWithin(elapsed) // it may wait for any of its services
		if i.runs() && !i.hasStartedWithin(elapsed) {
			f.Remedy = f.Remedy.Then(finding.Advise("try %s", finding.Appctl("restart", a.Name, f.Service)))
		}
		failures = append(failures, f)
	}
	unconfirmed := a.unconfirmed(expected)
	return append(failures, unconfirmed...), others, mayRecover || len(unconfirmed) > 0
}

// serves reports whether some proxy has been seen to serve a domain since its last change.
func (a Application) serves(host string) bool {
	return slices.ContainsFunc(a.Certificates, func(c Certificate) bool { return c.Host == host && c.Valid && !c.isStale })
}

// Answers reports whether the last request for a domain got an answer through some proxy.
func (a Application) Answers(host string) bool {
	return slices.ContainsFunc(a.Certificates, func(c Certificate) bool { return c.Host == host && c.Visit.Status.IsAnswer() })
}

func (a Application) hasStartedWithin(d time.Duration) bool {
	return slices.ContainsFunc(a.Services, func(s Service) bool {
		return slices.ContainsFunc(s.Instances, func(i Instance) bool { return i.hasStartedWithin(d) })
	})
}

// unconfirmed finds the domains that were last seen to work before the proxy changed.
func (a Application) unconfirmed(expected Health) (all []finding.Finding) {
	for _, c := range a.Certificates {
		isNeeded := slices.Contains(expected.Domains, c.Host) && (expected.OnEveryProxy || !a.serves(c.Host))
		if isNeeded && c.Valid && c.isStale {
			all = append(all, finding.Finding{
				Kind: finding.Unknown, Severity: finding.Problem, Subject: finding.Subject{Node: c.Node, Domain: c.Host, Name: c.Host},
				Who: c.place(), Cause: "it has not been checked since the proxy changed",
			})
		}
	}
	return all
}

// IsVouchedFor reports whether the instance's node does not respond, and has told the store of no problem with it.
func (i Instance) IsVouchedFor() bool { return i.isVouchedFor }

func (i Instance) runs() bool { return i.Vitals != nil && i.Running > 0 }

func (i Instance) hasStartedWithin(d time.Duration) bool { return i.runs() && i.Uptime < d }

// instanceOf returns the instance that a finding is about, if any, and whether its service works on some node.
func (a Application) instanceOf(f finding.Finding) (found Instance, works bool) {
	for _, s := range a.Services {
		if s.Name != f.Service {
			continue
		}
		for _, i := range s.Instances {
			if i.Node == f.Node {
				found = i
			}
			works = works || slices.Contains([]string{Running, Scheduled, Completed}, i.State)
		}
	}
	return found, works
}
