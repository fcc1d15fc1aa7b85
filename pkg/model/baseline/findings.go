package baseline

import "github.com/corebox-os/corebox/pkg/model/finding"

// Problems returns those among a node's findings, with one for each failed health check. So one failed check does not excuse another.
func Problems(findings []finding.Finding) (all []finding.Finding) {
	for _, f := range findings {
		switch {
		case f.Severity != finding.Problem:
		case f.Kind == finding.Health:
			for _, check := range f.Checks {
				all = append(all, finding.Finding{Kind: finding.HealthCheck, Subject: finding.Subject{Name: check}, Cause: "it fails"})
			}
		default:
			all = append(all, f)
		}
	}
	return all
}
