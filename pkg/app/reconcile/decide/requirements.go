package decide

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/portrange"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A requirementGuard finds what a service needs, and the node lacks.
type requirementGuard struct {
	facts      *state.Facts
	request    *request
	report     *report
	containers *containerView
	networks   *networkPlanner
}

// check finds what a service needs, and the node lacks.
func (g *requirementGuard) check(s spec.Service) {
	g.checkBinds(s)
	for _, device := range s.Devices {
		if !g.facts.Paths[device].Exists {
			g.report.refusef(s.Name, "needs the device %s, which the node lacks; remove it from devices, or choose another node with deploy.placement.constraints", device)
		}
	}
	g.checkVolumes(s)
	g.checkNetworks(s)
	g.networks.checkSubnets(s)
	for _, c := range g.facts.Others {
		if c.Name == s.ContainerName && !g.containers.isOfProject(c, s.Consent.Adopt) {
			g.report.refusef(s.Name, "needs the container name %s, which another container has; change or drop container_name", c.Name)
		}
	}
	g.checkPorts(s)
}

// isMadeByService reports whether a service of the project may create a path before another needs it.
func (g *requirementGuard) isMadeByService(name string) bool {
	return isMounted(g.request.Services, func(m spec.Mount) bool { return m.CreatesSource && spec.Overlap(m.Source, name) })
}

// isFilled reports whether a move or a restore brings the data of a mount, and so creates its place. Only a preview
// comes before that. The trial finds the place, or refuses.
func (g *requirementGuard) isFilled(matches func(spec.Mount) bool) bool {
	return g.request.Preview && slices.ContainsFunc(g.request.Services, func(s spec.Service) bool {
		return s.Consent.Arriving && slices.ContainsFunc(s.Mounts, func(m spec.Mount) bool {
			isConfig := m.ReadOnly && m.Volume == ""
			return matches(m) && s.KeepsDataIn(m) && !isConfig
		})
	})
}

func (g *requirementGuard) checkBinds(s spec.Service) {
	const lacksFile = "mounts %s, which the node lacks, so it gets an empty directory; if it needs a file, create %s, or mount one from the project"
	for _, m := range s.Mounts {
		found, isOfNode := g.facts.Paths[m.Source]
		switch {
		case !isOfNode, found.Exists, m.Volume != "":
		case !found.CanCreate && isForDisks(m.Source):
			g.report.refusef(s.Name, "mounts %s, "+lacksDisk, m.Source)
		case !found.CanCreate:
			g.report.refusef(s.Name, "mounts %s, which the node lacks and cannot create; remove the mount, or use a volume or a path below /srv", m.Source)
		case g.isFilled(func(other spec.Mount) bool { return other.Volume == "" && spec.Overlap(other.Source, m.Source) }):
		case !g.isMadeByService(m.Source):
			g.report.refusef(s.Name, "mounts %s, which must exist; create it with 'mkdir -p %s'", m.Source, found.Resolved)
		case project.IsSystemPath(m.Source): // many projects mount /etc/timezone and the like, and work without it
			g.report.warnf(s.Name, lacksFile, m.Source, found.Resolved)
		case looksLikeFile(m.Source):
			g.report.riskf(s.Name, lacksFile, m.Source, found.Resolved)
		case found.Resolved != m.Source:
			top, _, _ := strings.Cut(m.Source[1:], "/")
			g.report.warnf(s.Name, "gets /%s from %s/%[1]s, because the node's root directory is read-only", top, hostpath.TopLevel)
		case g.readsNothing(m):
			g.report.riskf(s.Name, "reads %s, which the node lacks, so it gets an empty directory", m.Source)
		}
	}
}

// lacksDisk follows a path for which isForDisks holds. That path is the first argument of the format.
const lacksDisk = "which the node lacks and cannot create, because that file system is read-only; mount a writable disk there, " +
	"or write /var%[1]s to use the node's own disk"

func isForDisks(name string) bool { return spec.IsBelow("/mnt", name) || spec.IsBelow("/media", name) }

// readsNothing reports whether a read-only mount is a path that the node lacks, and that no service writes.
func (g *requirementGuard) readsNothing(m spec.Mount) bool {
	found, isOfNode := g.facts.Paths[m.Source]
	hasWriter := isMounted(g.request.Services, func(other spec.Mount) bool { return !other.ReadOnly && spec.Overlap(other.Path, m.Path) })
	return isOfNode && !found.Exists && !m.IsSystem && !hasWriter
}

func looksLikeFile(name string) bool {
	extension := path.Ext(name)
	return extension != "" && extension != path.Base(name) && extension != ".d"
}

func (g *requirementGuard) checkVolumes(s spec.Service) {
	for _, wanted := range s.Volumes {
		dir := wanted.BoundPath()
		isFilled := g.isFilled(func(m spec.Mount) bool { return m.Volume == wanted.Name })
		isMissing := dir != "" && !g.facts.Paths[dir].Exists && !g.isMadeByService(dir) && !isFilled
		if isMissing && !g.facts.Paths[dir].CanCreate && isForDisks(dir) {
			g.report.refusef(s.Name, "has a volume in %s, "+lacksDisk, dir)
		} else if isMissing {
			g.report.refusef(s.Name, "has the volume %s in %s, which the node lacks; create it, or use a bind mount", wanted.Name, cmp.Or(g.facts.Paths[dir].Resolved, dir))
		}
		found, exists := g.facts.Volumes[wanted.Name]
		if !wanted.External && found.Project == g.facts.Local.Group && !maps.Equal(found.Options, wanted.Options) {
			g.report.refusef(s.Name, "needs the volume %s with other options, and a group never deletes data; keep its options, or give the volume a new name", wanted.Name)
		}
		for _, key := range slices.Sorted(maps.Keys(wanted.Labels)) {
			if exists && found.Labels[key] != wanted.Labels[key] {
				g.report.warnf(s.Name, "keeps the volume %s without the new label %s, because the labels of a volume cannot change", wanted.Name, key)
			}
		}
		if wanted.External && !exists && !isFilled {
			g.report.refusef(s.Name, "needs the external volume %s, which the node lacks; create it with 'docker volume create %[1]s', or remove 'external: true'", wanted.Name)
		}
	}
}

func (g *requirementGuard) checkNetworks(s spec.Service) {
	for _, wanted := range s.Networks {
		found, exists := g.networks.network(wanted.Name)
		switch {
		case isBuiltIn(wanted.Name):
		case !exists && wanted.External && wanted.HasAddress:
			g.report.refusef(s.Name, "has an address on the external network %s, which the node lacks; create it with 'docker network create --subnet SUBNET %[1]s'", wanted.Name)
		case !exists && wanted.External:
			g.report.warnf(s.Name, "needs the external network %s, which the node lacks, so it gets a bridge network of that name; for other options, create it first", wanted.Name)
		case !exists && wanted.Parent() != "" && !g.facts.Interfaces[wanted.Parent()]:
			g.report.refusef(s.Name, "has the network %s on the interface %s, which the node lacks; change driver_opts.parent", wanted.Name, wanted.Parent())
		case exists && !wanted.External && wanted.HasOptions && found.Project != g.facts.Local.Group:
			g.report.warnf(s.Name, "uses the network %s as it is, because the group has not created it; for the project's options, remove it first", wanted.Name)
		}
	}
}

func (g *requirementGuard) isOfProxy(port spec.Port) bool {
	runs := slices.ContainsFunc(g.facts.Others, func(c *state.Container) bool { return c.Project == project.ProxyGroup && c.IsActive })
	return runs && port.Protocol == "tcp" && (port.Number() == 80 || port.Number() == 443)
}

func (g *requirementGuard) checkPorts(s spec.Service) {
	fix := "publish another port, or choose another node with deploy.placement.constraints"
	if g.facts.Local.Group == project.ProxyGroup && s.Replicas > 0 {
		fix = "choose another node with 'appctl https --node NODE', or keep your own proxy and remove x-corebox.https"
	} else if s.NetworkMode == "host" { // it publishes nothing
		return
	}
	// The listener may be the group's own: in the host's network, or for a container that is between two runs.
	mayBeOwn := slices.ContainsFunc(g.containers.remaining, func(c *state.Container) bool { return c.NetworkMode == "host" || c.Condition == condition.Restarting })
	holders := g.containers.holdersOf(s.Ports)
	type fate struct {
		holder            *state.Container
		protocol          string
		isBusy, isOfProxy bool
	}
	split := func(port spec.Port) (fate, uint16) {
		return fate{holders[port], port.Protocol, g.facts.BusyPorts[port], g.isOfProxy(port)}, port.Number()
	}
	for _, r := range portrange.Join(s.Ports, split) {
		port, numbers := s.Ports[r.First], s.Ports[r.First].Published
		if r.Last != r.First {
			numbers += "-" + s.Ports[r.Last].Published
		}
		switch holder := holders[port]; {
		case holder != nil && g.containers.isOfProject(holder, s.Consent.Adopt):
		case holder != nil:
			g.report.refusef(s.Name, "publishes the port %s/%s, which the container %s has; %s", numbers, port.Protocol, holder.Name, fix)
		case g.facts.BusyPorts[port] && g.isOfProxy(port):
			g.report.refusef(s.Name, "publishes the port %s/tcp, which the proxy for HTTPS has; remove it from ports, and reach the service through x-corebox.https", port.Published)
		case g.facts.BusyPorts[port] && !mayBeOwn:
			g.report.refusef(s.Name, "publishes the port %s/%s, on which a program of the node listens; %s", numbers, port.Protocol, fix)
		}
	}
}
