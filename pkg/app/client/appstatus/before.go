package appstatus

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file says what works before a command, which the command then has to leave working.

// Works reports whether a service runs. For a node that does not respond, the store's word counts, as in the verdict.
func (s Service) Works() bool {
	isInDoubt := func(i Instance) bool { return i.State == judge.Unknown && !i.IsVouchedFor() }
	return s.State == judge.Running || s.State == judge.Unknown && !slices.ContainsFunc(s.Instances, isInDoubt)
}

// MayHaveLost reports whether the last answer of a site is outdated: a service is failing, and a new request has had no answer yet.
func (a Application) MayHaveLost(host string) bool {
	isFailing := func(s Service) bool { return s.State == judge.Failing }
	isAboutSite := func(f finding.Finding) bool { return f.Kind == finding.Site && f.Domain == host }
	return slices.ContainsFunc(a.Services, isFailing) && slices.ContainsFunc(a.judged.Findings, isAboutSite)
}
