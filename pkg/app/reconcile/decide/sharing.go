package decide

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A sharingGuard checks the data that several services use. It goes by real paths, across all projects of the node.
type sharingGuard struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	places     *placeFinder
}

// A use is a mount of another project.
type use struct {
	spec.MountedPlace
	user string // for people
}

// foreignUses returns the mounts of the other groups' services, whether they run or not, and the mounts of the other containers that run.
func (g *sharingGuard) foreignUses(adopted string) (uses []use) {
	for _, name := range slices.Sorted(maps.Keys(g.facts.Neighbours)) {
		if name == adopted {
			continue
		}
		n := g.facts.Neighbours[name]
		for _, service := range n.Services {
			claim := n.Record.Claims[service]
			if claim.HasEnded {
				claim.Places = nil
			}
			for _, place := range slices.Concat(n.Record.Data[service].Places, claim.Places) {
				uses = append(uses, use{place, "service " + service + " of group " + name})
			}
		}
	}
	for _, c := range g.facts.Others.Active() {
		if g.containers.isOfProject(c, adopted) {
			continue
		}
		for _, place := range c.Mounts {
			uses = append(uses, use{place, "the container " + c.Name})
		}
	}
	return slices.DeleteFunc(uses, func(u use) bool { return u.IsSystem })
}

// newlyWritten returns the places that a service begins to write to without a consent.
func (g *sharingGuard) newlyWritten(s spec.Service) []spec.MountedPlace {
	hasArrived := g.record.Data[s.Name].ArrivedFor != 0 && !g.request.Preview // the preview of the move has asked
	if !g.request.changes(s) || s.Consent.ShareData || hasArrived {
		return nil
	}
	return slices.DeleteFunc(g.places.of(s), func(place spec.MountedPlace) bool {
		return place.ReadOnly || g.facts.Record.Claims[s.Name].Covers(place)
	})
}

func (g *sharingGuard) writersOf(place spec.MountedPlace) state.Containers {
	return g.facts.Containers.Where(func(c *state.Container) bool { return writes(c.Mounts, place) })
}

// newToGroup returns the places of newlyWritten that no other service of the group writes to either.
func (g *sharingGuard) newToGroup(s spec.Service) []spec.MountedPlace {
	return slices.DeleteFunc(g.newlyWritten(s), func(place spec.MountedPlace) bool { return len(g.writersOf(place)) > 0 })
}

func (g *sharingGuard) checkWriters(s spec.Service) {
	for _, place := range g.newToGroup(s) {
		g.checkForeignWriters(s, place)
	}
	for _, place := range g.newlyWritten(s) {
		writers := g.writersOf(place)
		if len(writers) == 0 || len(writers.Of(s.Name)) > 0 || s.Replicas == 0 || s.Once {
			continue
		}
		other, stays := g.request.Find(writers[0].Service)
		switch {
		case !stays, other.Once, !g.facts.Written[place.Location]:
		case other.Image.Repository() == s.Image.Repository() && other.Command == s.Command && other.Replicas > 0 && writes(g.places.of(other), place):
			g.report.refusef(s.Name, "would run the program of service %s a second time on %s; give it data of its own or, if the program allows that, add --share-data %s", other.Name, place, s.Name)
		default:
			g.report.warnf(s.Name, "becomes a second writer of %s, beside service %s; if it only reads, mount that with :ro", place, other.Name)
		}
	}
}

// checkReplicas is about the places that all containers of a service have in common. Two databases on one place lose writes.
func (g *sharingGuard) checkReplicas(s spec.Service) {
	before := len(g.facts.Containers.Of(s.Name))
	if old, isKnown := g.facts.Definitions[g.record.Runs[s.Name].DefinitionID]; isKnown {
		before = old.Replicas
	}
	if !g.request.changes(s) || s.Replicas < 2 || before > 1 || s.Consent.ShareData || len(s.Data) == 0 {
		return
	}
	for _, place := range g.places.of(s) {
		switch {
		case place.ReadOnly, place.IsAnonymous():
		case before == 1 && g.facts.Written[place.Location]:
			g.report.refusef(s.Name, "would have %d containers that write to %s, which ruins a database; keep one or, if the program allows that, add --share-data %s", s.Replicas, place, s.Name)
		default:
			g.report.riskf(s.Name, "has %d containers that write to %s, which ruins a database", s.Replicas, place)
		}
	}
}

// noteClaims is stored BEFORE any update, and Confirm reads the other groups' claims AFTER that. So of two groups that
// plan at the same moment, at least one group sees the other's claim.
func (g *sharingGuard) noteClaims() {
	for name, claim := range g.record.Claims {
		claim.HasEnded = true
		g.record.Claims[name] = claim
	}
	for _, s := range g.request.Services {
		places := slices.DeleteFunc(g.places.of(s), func(place spec.MountedPlace) bool { return place.ReadOnly || place.IsAnonymous() })
		delete(g.record.Claims, s.Name)
		if len(places) > 0 {
			g.record.Claims[s.Name] = state.WriteClaim{Places: places}
		}
	}
}

// writes reports whether any of the given mounts can write to all of a place.
func writes(mounts []spec.MountedPlace, place spec.MountedPlace) bool {
	return slices.ContainsFunc(mounts, func(m spec.MountedPlace) bool { return !m.ReadOnly && !m.IsSystem && spec.IsBelow(m.Path, place.Path) })
}

// checkForeignWriters only warns of a directory inside or around another project's directory, as a file manager has it.
func (g *sharingGuard) checkForeignWriters(s spec.Service, place spec.MountedPlace) {
	isSame := func(u use) bool { return u.Path == place.Path || u.Location == place.Location } // a volume gets its path when it is created
	others := slices.DeleteFunc(g.foreignUses(s.Consent.Adopt), func(u use) bool { return u.ReadOnly || !isSame(u) && !spec.Overlap(u.Path, place.Path) })
	same := slices.IndexFunc(others, isSame)
	switch {
	case same >= 0:
		g.report.refusef(s.Name, "would write to %s, as %s does; use another name or path, mount it with :ro, or allow both with --share-data %s", place, others[same].user, s.Name)
	case len(others) > 0:
		g.report.warnf(s.Name, "can write to %s, and %s to %s, which overlap", place, others[0].user, others[0].MountedPlace)
	}
}

// checkReaders refuses a trial after which a reader would no longer see what its writer writes.
func (g *sharingGuard) checkReaders() {
	for _, writer := range g.request.Services {
		if writer.Once || writer.Consent.SplitData {
			continue
		}
		for _, old := range g.facts.Record.Data[writer.Name].Places {
			next, goesOn := writer.MountAt(old.Target)
			if old.ReadOnly || !goesOn || next.ReadOnly || next.Kind != spec.Named {
				continue
			}
			if writer.Changed && !writes(g.places.of(writer), old) {
				g.refuseForeignReaders(writer.Name, old)
			}
			if !g.request.Partial { // in a partial turn, the writer or the reader may change later
				g.refuseSplit(writer, old)
			}
		}
	}
}

func (g *sharingGuard) refuseSplit(writer spec.Service, old spec.MountedPlace) {
	for _, c := range g.containers.remaining {
		reader, stays := g.request.Find(c.Service)
		if !stays || reader.Name == writer.Name || reader.Consent.SplitData || !reader.Changed && !writer.Changed {
			continue
		}
		for _, had := range c.Mounts {
			next, goesOn := reader.MountAt(had.Target)
			didRead := had.ReadOnly && had.Path == old.Path
			if !didRead || !goesOn || next.Kind != spec.Named {
				continue
			}
			if !slices.ContainsFunc(g.places.of(writer), func(place spec.MountedPlace) bool { return spec.Overlap(place.Path, next.Path) }) {
				g.report.refusef(reader.Name, "would no longer see at %s what service %s writes; give both the same mount, or separate them with --split-data %s", had.Target, writer.Name, reader.Name)
			}
		}
	}
}

func (g *sharingGuard) refuseForeignReaders(writer string, place spec.MountedPlace) {
	reads := func(u use) bool { return u.ReadOnly && spec.IsBelow(place.Path, u.Path) }
	if u, found := lists.Find(g.foreignUses(""), reads); found {
		g.report.refusef(writer, "would leave %s, which %s reads; change or stop that first, or separate them with --split-data %s", place, u.user, writer)
	}
}

// checkLeaving also finds the data that no Compose file shows, such as a config file that its service saves to.
func (g *sharingGuard) checkLeaving(name string, consent project.Consent) {
	for _, place := range g.record.Data[name].Places {
		if place.ReadOnly {
			continue
		}
		if !consent.EmptyVolumes && !consent.Arriving && g.places.isWritten(place) {
			g.report.refusef(name, "would move to another node without what it wrote to %s; keep it here, or give that up with --empty-volumes %s", place, name)
		}
		if !consent.SplitData {
			g.refuseForeignReaders(name, place)
		}
	}
}

// followWriters gives a reader the place that its writer keeps instead of the requested place.
func (g *sharingGuard) followWriters(requested []spec.Service) {
	for i, writer := range requested {
		for _, asked := range writer.Mounts {
			got, _ := g.request.Services[i].MountAt(asked.Target)
			if asked.ReadOnly || asked.Location == "" || got.Location == "" || got.Location == asked.Location {
				continue
			}
			for j, reader := range g.request.Services {
				for _, m := range reader.Mounts {
					if m.ReadOnly && m.Location == asked.Location {
						got.Target, got.ReadOnly = m.Target, true
						g.request.Services[j] = g.request.Services[j].Redirect(got.MountedPlace)
					}
				}
			}
		}
	}
}
