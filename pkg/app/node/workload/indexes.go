package workload

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// brokenIndexes returns a finding for each wanted service whose indexes a deploy has left unchecked or broken.
func brokenIndexes(locals []projectdir.Local, wants []condition.Want, onTrial []string) (all []finding.Finding) {
	for _, l := range locals {
		for service, indexes := range l.Indexes() {
			isWanted := slices.ContainsFunc(wants, func(w condition.Want) bool { return w.Group == l.Group && w.Service == service })
			isUnderWay := slices.Contains(onTrial, l.Group) && len(indexes.Broken) == 0
			problem, fix := indexes.Problem()
			if problem == "" || !isWanted || isUnderWay {
				continue
			}
			advice := "%s tries again"
			if fix != "" {
				advice = fix + ", and run %s"
			}
			subject := finding.Subject{Application: l.Group, Service: service, Name: l.Group + "/" + service + " indexes"}
			remedy := finding.Advise(advice, finding.Appctl("start", l.Group))
			all = append(all, finding.Finding{Kind: finding.Workload, Subject: subject, Who: "it", Cause: problem, Remedy: remedy})
		}
	}
	return all
}
