package decide

import (
	"reflect"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An upgradeGuard keeps an image off the data that a later image has written.
type upgradeGuard struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	comparison *comparer
	stops      *stopQueue
	places     *placeFinder
	arrivals   *arrivalFinder
	losses     *lossGuard
}

// isProxy reports whether the group is the proxy for HTTPS. Its data are certificates, which it can get again, so any
// image may start on them, and an image that fails is always reverted.
func (g *upgradeGuard) isProxy() bool { return g.facts.Local.Group == project.ProxyGroup }

// historyOf finds no history for a place that the service only reads.
func (g *upgradeGuard) historyOf(s spec.Service, place spec.MountedPlace) (state.History, bool) {
	if place.ReadOnly || s.Once || g.isProxy() || g.request.Preview && g.arrivals.arrives(s, place) { // an arrival ends the history
		return state.History{}, false
	}
	return g.record.HistoryOf(place.Location, s.Name, state.Owns(g.request.Request, s))
}

func (g *upgradeGuard) hasRun(image spec.Image) bool {
	for _, run := range g.record.Runs {
		if slices.ContainsFunc(run.Images, image.Is) {
			return true
		}
	}
	return false
}

// doubtFailedImages is for an image that its trial saw running for a moment, before it refused the data.
func (g *upgradeGuard) doubtFailedImages() {
	for _, name := range g.record.Trial.NewWriters {
		if g.facts.UndoesImageOf(name) && !slices.Contains(health.Working(g.facts.Status), name) {
			g.record.SetUnproven(name, true)
		}
	}
}

// laterWriter returns the image that has written some of a service's data since the service's own image ran.
func (g *upgradeGuard) laterWriter(s spec.Service) (writer spec.Image, written spec.MountedPlace, found bool) {
	if !g.hasRun(s.Image) { // it is the later image itself
		return writer, written, false
	}
	for _, place := range g.places.of(s) {
		h, hasHistory := g.historyOf(s, place)
		isEmpty, isUntouched := !g.facts.Written[place.Location], h.IsUntouched(g.facts.Stamps[place.Location])
		mayHaveRefusedIt := isUntouched && h.IsUnproven && !h.Fits(s.Image)
		if !hasHistory || h.Image.Is(s.Image) && !mayHaveRefusedIt {
			continue
		}
		if !isEmpty && !isUntouched {
			return h.Image, place, true
		}
		running := g.containers.activeOf(h.Service).Where(func(c *state.Container) bool { return c.Image.Is(h.Image) })
		fits := isEmpty || h.Fits(s.Image)
		staysAnyway := !fits && h.Before[0].Is(h.Image)
		if staysAnyway {
			return h.Image, place, true
		}
		if len(running) > 0 {
			g.stops.awaitsStop(running) // and until it has stopped, it may write
			return h.Image, place, true
		}
		if !fits {
			writer, written, found = h.Before[0], place, true
		}
	}
	return writer, written, found
}

// isSettled reports whether the revision in effect has a service's image, under this name or under a name that now goes.
func (g *upgradeGuard) isSettled(s spec.Service) bool {
	if image, hasName := g.record.Settled[s.Name]; hasName {
		return image.Is(s.Image)
	}
	for name, image := range g.record.Settled {
		if !g.request.Includes(name) && image.Is(s.Image) {
			return true
		}
	}
	return false
}

// guardImage returns a service with the image that may start on its data.
func (g *upgradeGuard) guardImage(s spec.Service) spec.Service {
	run := g.record.Runs[s.Name]
	writer, place, found := g.laterWriter(s)
	h, _ := g.historyOf(s, place)
	// After a failed revision, a file that still names the old image does not ask for a change of the image.
	namesOldImage := g.record.Runs[h.Service].KeepsImage || s.Limits.IsReturning || g.isSettled(s)
	isRedefined := g.request.changes(s) && !g.request.rescales(s)
	isAskedFor := isRedefined && (!namesOldImage || s.Consent.Downgrade)
	if keeps := found && !isAskedFor; keeps != run.KeepsImage {
		run.KeepsImage = keeps
		g.record.Runs[s.Name] = run
	}
	const waysOn = "deploy a revision with that image, restore a backup, or start the earlier image on that data with --downgrade"
	switch {
	case isAskedFor:
	case !found:
		delete(g.record.KeptDefinitions, s.Name)
	case isRedefined:
		g.report.refusef(s.Name, "would go back to an earlier image, although %s has written to %s; %s %s", writer.Name, place, waysOn, s.Name)
	default:
		g.report.notef(s.Name, "keeps the image %s, which has written to %s; %s %s", writer.Name, place, waysOn, s.Name)
		return g.withImage(s, writer)
	}
	return s
}

// checkOutdatedVolumes is about an anonymous volume that an earlier image has declared, and that a later revision has
// left. The node hands it back to that image, which would then serve the data of that time.
func (g *upgradeGuard) checkOutdatedVolumes(s spec.Service) {
	current := g.facts.Record.Data[s.Name]
	for _, old := range g.places.of(s) {
		if !old.IsAnonymous() || !g.facts.Written[old.Location] || current.Has(old.Location) || s.Once {
			continue
		}
		at := slices.IndexFunc(current.Places, func(since spec.MountedPlace) bool {
			return since.Target != old.Target && spec.Overlap(since.Target, old.Target) && !since.ReadOnly && g.facts.Written[since.Location]
		})
		const outdated = "%s back at %s, which lacks what it has written to %s since"
		switch isAgreed := s.Consent.Downgrade || s.Consent.EmptyVolumes || s.Limits.IsReturning; {
		case at < 0, g.arrivals.isReplaced(s, current.Places[at]):
		case isAgreed:
			g.report.warnf(s.Name, "gets "+outdated, old, old.Target, current.Places[at])
		default:
			g.report.refusef(s.Name, "would get "+outdated+"; keep the present image, or go back to that older data with --downgrade %s", old, old.Target, current.Places[at], s.Name)
		}
	}
}

// withImage keeps the whole definition that has worked with an image, which may need other settings than the
// earlier image. If there is no such definition, all but the image is reverted.
func (g *upgradeGuard) withImage(s spec.Service, image spec.Image) spec.Service {
	s.InPlaceOf = s.DefinitionID
	candidates := []string{g.record.KeptDefinitions[s.Name]}
	if g.comparison.isRecorded(s) && slices.Contains(health.Working(g.facts.Status), s.Name) {
		candidates = append(candidates, g.record.Runs[s.Name].DefinitionID)
	}
	for _, id := range candidates {
		kept, exists := g.facts.Definitions[id]
		if exists && kept.Image.Is(image) && fitsInPlaceOf(kept, s) {
			g.record.KeptDefinitions[s.Name] = id
			kept.Balanced, kept.InPlaceOf = s.Balanced, s.DefinitionID
			return g.losses.keepData(WithAdopted(g.facts.Request, *g.record, kept))
		}
	}
	s.Image = image
	return s
}

// fitsInPlaceOf reports whether the other services, and noded's comparison, can take one definition for the other.
func fitsInPlaceOf(a, b spec.Service) bool {
	sameNetworks := slices.EqualFunc(a.Networks, b.Networks, func(x, y spec.Network) bool { return x.Name == y.Name })
	sameTies := slices.Equal(a.Hosts, b.Hosts) && slices.Equal(a.Dependencies, b.Dependencies) && slices.Equal(a.Claims, b.Claims)
	return sameNetworks && sameTies && a.Replicas == b.Replicas && a.Once == b.Once && reflect.DeepEqual(a.Lock, b.Lock)
}

// keepImageName leaves a service the name that it has for its image, because another name would replace its containers.
func (g *upgradeGuard) keepImageName(s spec.Service) spec.Service {
	for _, c := range g.containers.remaining.Of(s.Name) {
		if c.Image.Is(s.Image) && g.facts.ImageIDs[c.Image.Name] == c.Image.ID {
			s.Image = c.Image
		}
	}
	return s
}
