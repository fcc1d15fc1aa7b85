package workload

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Exposures finds what the node's applications leave open because an earlier release has deployed them.
// Its findings are warnings, so that the node stays healthy. Package judge raises them.
type Exposures struct {
	Root  string
	known map[string][]finding.Finding // by a group and its definitions
}

// Find reads only the groups whose services have changed.
func (e *Exposures) Find() []finding.Finding {
	known := map[string][]finding.Finding{}
	var ports, others []finding.Finding
	for _, l := range projectdir.Locals(e.Root) {
		a, _ := l.Assignment() // the census reports what is damaged
		key := l.Group
		for _, assigned := range a.Services {
			key += " " + assigned.DefinitionID
		}
		found, isKnown := e.known[key]
		if !isKnown {
			found, isKnown = readExposures(l, a.Services)
		}
		if isKnown {
			known[key] = found
		}
		for _, f := range found {
			if f.Kind == finding.OpenPort {
				ports = append(ports, f)
			} else {
				others = append(others, f)
			}
		}
	}
	e.known = known
	return append(ports, finding.Limit(others, "applications", "%d more applications are not isolated until their next deploy")...)
}

func readExposures(l projectdir.Local, assigned []project.Assigned) (_ []finding.Finding, isComplete bool) {
	var services []project.Service
	for _, each := range assigned {
		if s, err := l.Definition(each.DefinitionID); err == nil {
			services = append(services, s)
		}
	}
	return exposuresOf(l.Group, services), len(services) == len(assigned)
}

// exposuresOf returns a finding for each service with exposed ports, and one for all else.
func exposuresOf(group string, services []project.Service) (all []finding.Finding) {
	if group == project.ProxyGroup {
		return nil
	}
	add := func(kind finding.Kind, name, cause, advice string) {
		remedy := finding.Suggest(advice, finding.Appctl("deploy", group))
		remedy.Next = finding.Appctl("deploy", group, "--dry-run")
		subject := finding.Subject{Application: group, Name: name}
		all = append(all, finding.Finding{Kind: kind, Subject: subject, Severity: finding.Warning, Cause: cause, Remedy: remedy})
	}
	readsMetadata, sharesSite := false, false
	for _, s := range services {
		if s.IsStopped() || s.Scale() == 0 {
			continue
		}
		found := exposure.Of(s, services)
		readsMetadata, sharesSite = readsMetadata || found.Metadata, sharesSite || found.Site
		ranges := exposure.Ranges(found.Ports)
		if len(ranges) == 0 {
			continue
		}
		cause := fmt.Sprintf("the port %s of service %s %s, and is published to all hosts", ranges[0].Name, s.Name, exposure.Why(ranges[0].Guard))
		if len(ranges) > 1 {
			cause += fmt.Sprintf(", as are %d more", len(ranges)-1)
		}
		add(finding.OpenPort, group+"/"+s.Name, cause, "%s closes it, unless the file has '"+ranges[0].Entry+"' in ports")
	}
	causes := []string{"its containers can read the hoster's metadata service", "other applications can reach its site round the proxy"}
	if !sharesSite {
		causes = causes[:1]
	}
	if !readsMetadata {
		causes = slices.Delete(causes, 0, 1)
	}
	if len(causes) > 0 {
		add(finding.Isolation, group, strings.Join(causes, ", and "), "%s ends that")
	}
	return all
}
