package overview

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// exposureFindings reports a trusted CA whose key is on the disk of a former replica.
func exposureFindings(e authority.Exposure) []finding.Finding {
	const topic, danger = "old CA", ", so whoever gets that disk can become an operator; "
	holders := "its key is on the disk of " + strings.Join(e.Nodes, ", ")
	var f finding.Finding
	switch {
	case e.IsUnrecorded:
		f = finding.New(topic, "its key is on the disk of a removed replica"+danger+"run 'nodectl ca rotate', replace the credentials that are no context's, and run 'nodectl ca retire'")
		f.Remedy.Next = finding.Nodectl("ca", "rotate")
	case len(e.Dependents) > 0:
		f = finding.New(topic, holders+danger+"replace the credentials "+strings.Join(e.Dependents, ", ")+", and run 'nodectl ca retire'")
		f.Remedy.Next = finding.Nodectl("credentials", "--list")
	case len(e.Nodes) > 0:
		f = finding.New(topic, holders+"; the cluster retires it once all running nodes use the new CA")
		f.Severity, f.Remedy.Next = finding.Warning, finding.Nodectl("ca", "retire")
	default:
		return nil
	}
	return []finding.Finding{f}
}
