package judge

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file judges what a visitor gets from a site whose domain a proxy serves.

// aboutSite returns the finding for a site that gives no answer. That is only a warning if it has never given an answer, because
// a new application may need to be set up first.
func aboutSite(application string, route project.Route, v project.Visit) finding.Finding {
	f := finding.Finding{
		Kind: finding.Site, Subject: finding.Subject{Application: application, Service: route.Service, Domain: route.Name(), Name: route.Name()},
		Who: route.URL(), Cause: v.Status.String(), Remedy: finding.See(finding.Appctl("logs", application, route.Service)),
	}
	if !v.HasAnswered {
		f.Severity, f.Cause = finding.Warning, f.Cause+", and has never answered"
		f.Remedy.Advice = slices.Concat(f.Remedy.Advice, finding.Suggest("x-corebox.https-check chooses another path, or is off").Advice)
	}
	return f
}

// judgeSite returns the visit that it has gone by. One failure counts only if a command has just asked for the request.
func (a *Application) judgeSite(f Facts, route project.Route, node string) project.Visit {
	v := project.FreshVisit{Visit: f.Proxy.Certificates[node][route.Name()].Visit}
	at := slices.IndexFunc(f.Visits[node], func(fresh project.FreshVisit) bool { return fresh.Host == route.Name() })
	if at >= 0 {
		hasAnswered := v.HasAnswered // the store also knows what lost proxies have seen
		v = f.Visits[node][at]
		v.HasAnswered = v.HasAnswered || hasAnswered
	}
	about := aboutSite(a.Name, route, v.Visit)
	if len(f.Proxy.Nodes) > 1 {
		about.Who += " on " + node
	}
	switch {
	case v.Fails() && (v.IsLasting || at >= 0):
		a.add(about.Severity, about)
	case v.IsOverdue:
		about.Cause, about.Remedy = "is slow, and has not responded yet", finding.Remedy{}
		a.add(finding.Warning, about)
	}
	return v.Visit
}

// Sites returns a finding for each site that has given no answer for some time, and for each domain that leads to no proxy.
// It returns a pending finding for each site that no proxy has seen to work. reports are by node and name.
func Sites(groups []rollout.Status, reports map[string]map[string]project.Certificate) (all []finding.Finding) {
	proxies := witnesses(groups)
	for _, g := range groups {
		isFollowed := map[string]bool{} // by domain
		for _, route := range g.Goal().Routes {
			if route.IsUnchecked || slices.Contains(g.Goal().Stopped, route.Service) {
				continue
			}
			seen := lists.Map(proxies, func(m rollout.Member) project.Certificate { return reports[m.Node][route.Name()] })
			if !isFollowed[route.Host] {
				all = append(all, reportedWay(g, route, seen)...)
			}
			isFollowed[route.Host] = true
			all = append(all, reportedSite(g, route, seen)...)
		}
	}
	return all
}

// witnesses returns the proxies whose reports count. A proxy that is down counts unless another is up:
// nobody has seen its sites work again.
func witnesses(groups []rollout.Status) []rollout.Member {
	at := slices.IndexFunc(groups, isProxy)
	if at < 0 {
		return nil
	}
	proxies := slices.DeleteFunc(slices.Clone(groups[at].Members), func(m rollout.Member) bool { return !m.Selected })
	if slices.ContainsFunc(proxies, func(m rollout.Member) bool { return !m.Down }) {
		proxies = slices.DeleteFunc(proxies, func(m rollout.Member) bool { return m.Down })
	}
	return proxies
}

func reportedWay(g rollout.Status, route project.Route, seen []project.Certificate) []finding.Finding {
	if lost := slices.IndexFunc(seen, func(c project.Certificate) bool { return c.Way.IsLost }); lost >= 0 {
		return []finding.Finding{aboutWay(g.Name, route.Name(), seen[lost].Way)}
	}
	mayArrive := func(c project.Certificate) bool { return c.Way.IsUnclear || c.Way.Doubt == "" && len(c.Way.Proven) > 0 }
	return pendingUnless(mayArrive, seen, aboutWay(g.Name, route.Name(), project.Way{}))
}

func reportedSite(g rollout.Status, route project.Route, seen []project.Certificate) []finding.Finding {
	if failing := slices.IndexFunc(seen, func(c project.Certificate) bool { return c.Visit.IsLasting }); failing >= 0 {
		f := aboutSite(g.Name, route, seen[failing].Visit)
		f.MayPass = !g.Settled()
		return []finding.Finding{f}
	}
	answers := func(c project.Certificate) bool { return c.Visit.Status.IsAnswer() }
	return pendingUnless(answers, seen, aboutSite(g.Name, route, project.Visit{}))
}

// pendingUnless passes over a proxy without a certificate, whose results are old.
func pendingUnless(works func(project.Certificate) bool, seen []project.Certificate, f finding.Finding) []finding.Finding {
	if slices.ContainsFunc(seen, func(c project.Certificate) bool { return !c.Expires.IsZero() && works(c) }) {
		return nil
	}
	return []finding.Finding{{Kind: f.Kind, Subject: f.Subject, Severity: finding.Pending, Cause: "no proxy has seen it work"}}
}
