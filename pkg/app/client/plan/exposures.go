package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds what a deploy keeps closed, what it closes that an earlier release has left open, and what opens again.

func risksOfExposures(f Facts) (all []Risk) {
	if f.Wanted.Name == project.ProxyGroup {
		return nil
	}
	last, services := f.last(), map[Kind][]string{}
	for _, wanted := range f.Wanted.Services {
		before, existed := last.Find(wanted.Name)
		_, runs := f.Now.Find(wanted.Name)
		had, has := exposure.Of(before.Service, last.definitions()), exposure.Of(wanted.Service, f.Wanted.definitions())
		var running map[project.Port]project.Guard
		if runs {
			running = had.Ports
		}
		all = append(all, risksOfClosedPorts(before, wanted, running)...)
		if len(last.Services) > 0 { // a recovery brings an application back as it was
			all = append(all, risksOfExposedPorts(before, wanted, has.Ports)...)
		}
		for kind, applies := range map[Kind]bool{
			MetadataCloses:     runs && had.Metadata && wanted.Egress() == egress.NoMetadata, // confinement has risks of its own
			MetadataOpensAgain: existed && before.Egress() == egress.NoMetadata && has.Metadata,
			SitePortCloses:     runs && had.Site && !has.Site && len(wanted.Routes) > 0,
			SitePortOpensAgain: existed && !had.Site && has.Site,
		} {
			if applies {
				services[kind] = append(services[kind], wanted.Name)
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(services)) {
		all = append(all, Risk{Kind: kind, Object: strings.Join(services[kind], ", ")})
	}
	return all
}

// risksOfClosedPorts names each closed port once, in the plan that brings it. exposed has the ports that are open to all hosts now.
func risksOfClosedPorts(before, wanted Service, exposed map[project.Port]project.Guard) (all []Risk) {
	wasExposed, had := map[project.Port]bool{}, map[project.Port]bool{}
	for p := range exposed {
		wasExposed[project.Port{Target: p.Target, Protocol: p.Protocol}] = true
	}
	for _, p := range before.Ports() {
		had[p] = true
	}
	takenBack, added := map[project.Port]project.Guard{}, map[project.Port]project.Guard{}
	for _, p := range wanted.Ports() {
		switch {
		case !p.IsClosed() || !p.IsPrivate() && p.Guard != project.OfLogin || had[p]:
		case wasExposed[project.Port{Target: p.Target, Protocol: p.Protocol}]:
			takenBack[p] = p.Guard
		default:
			added[p] = p.Guard
		}
	}
	if wanted.NetworkMode() == "host" {
		isNew := before.NetworkMode() != "host" || len(added)+len(takenBack) > 0
		if isNew && (exposure.IsDatabase(wanted.Service) || len(added)+len(takenBack) > 0) {
			all = append(all, Risk{Kind: DatabaseOnHost, Service: wanted.Name})
		}
		added = nil // only a firewall closes them
	}
	return slices.Concat(all, rangeRisks(PortTakenBack, wanted.Name, takenBack), rangeRisks(PortForCluster, wanted.Name, added))
}

// risksOfExposedPorts finds the exposed ports that were not public before.
func risksOfExposedPorts(before, wanted Service, exposed map[project.Port]project.Guard) []Risk {
	exposed = maps.Clone(exposed)
	for _, p := range before.Ports() {
		if port, isPublic := publicPortOf(p); isPublic && port.address == "" {
			p.HostIP = ""
			delete(exposed, p)
		}
	}
	return rangeRisks(PortExposedAgain, wanted.Name, exposed)
}

func rangeRisks(kind Kind, service string, ports map[project.Port]project.Guard) (all []Risk) {
	for _, r := range exposure.Ranges(ports) {
		all = append(all, Risk{Kind: kind, Service: service, Object: r.Name, Detail: r.Entry, Guard: r.Guard})
	}
	return all
}

// withoutPlainPortRisks drops the risks PortOpens and PortCloses for the ports of which another risk says more.
func withoutPlainPortRisks(all []Risk) []Risk {
	precise := slices.DeleteFunc(slices.Clone(all), func(r Risk) bool { return r.Guard == "" })
	return slices.DeleteFunc(all, func(r Risk) bool {
		isSame := func(other Risk) bool { return other.Service == r.Service && other.Object == r.Object }
		return (r.Kind == PortOpens || r.Kind == PortCloses) && slices.ContainsFunc(precise, isSame)
	})
}

func (r Risk) textOfExposure(words advice.Words, application string) string {
	port := fmt.Sprintf("the port %s of service %s %s", r.Object, r.Service, exposure.Why(r.Guard))
	switch r.Kind {
	case PortForCluster:
		text := fmt.Sprintf("%s, so it is for %s only; '%s' in ports makes it public", port, exposure.Whom(r.Guard), r.Detail)
		if r.Guard == project.OfDatabase {
			target := r.Detail[strings.LastIndex(r.Detail, ":")+1:]
			if isOneTCPPort := !strings.ContainsAny(target, "-/"); isOneTCPPort {
				text += ", and " + words.Quote("forward", application, r.Service, target) + " reaches it without that"
			}
		}
		return text
	case PortTakenBack:
		return fmt.Sprintf("%s, so it is for %s only from now on, and other hosts lose it; '%s' in ports keeps it public", port, exposure.Whom(r.Guard), r.Detail)
	}
	return port + ", and opens to all hosts again, until the next deploy"
}
