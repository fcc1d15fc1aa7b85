package decide

import (
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// A postgresGuard keeps Postgres off the data of another major version, on which it would exit, or start an empty database.
type postgresGuard struct {
	facts      *state.Facts
	record     *state.Record
	request    *request
	report     *report
	containers *containerView
	places     *placeFinder
}

// The official image has its volume at the first path up to version 17, and at the second since 18.
const (
	mountBefore18 = "/var/lib/postgresql/data"
	mountSince18  = "/var/lib/postgresql"
)

func (g *postgresGuard) check(s spec.Service) {
	mayBeClient := s.Once || s.HasSchedule
	isOverridden := s.Consent.EmptyVolumes || s.Consent.Downgrade
	if s.Postgres == "" || mayBeClient || isOverridden || !g.request.changes(s) || g.request.rescales(s) {
		return
	}
	nextPlace, next := g.postgresIn(g.places.of(s))
	place, present := g.postgresIn(g.record.Data[s.Name].Places)
	if len(present) == 0 {
		place, present = nextPlace, next
	}
	if len(present) == 0 {
		return
	}
	has, wants := majorOf(present[0]), majorOf(s.Postgres)
	advice := ""
	if mountsAt(s, mountBefore18) && has < 18 && wants >= 18 {
		advice = "change its mount from " + mountBefore18 + " to " + mountSince18 + ", where the image has its data since version 18, and "
	}
	runsAlready := slices.ContainsFunc(g.containers.activeOf(s.Name), func(c *state.Container) bool { return c.Image.Is(s.Image) })
	isPrepared := has < wants && slices.Contains(next, s.Postgres) // its owner has filled another volume
	movesMount := place.Target == mountBefore18 && nextPlace.Target == mountSince18 && !slices.Contains(g.record.Data[s.Name].Targets, mountSince18)
	if wants < 18 && movesMount && mountsAt(s, mountSince18) { // the volume is handed on at its old target, so nothing is lost
		g.report.warnf(s.Name, "has Postgres %s, which looks for its data in %s; move the mount to %s only with the upgrade to version 18", s.Postgres, mountBefore18, mountSince18)
	}
	const mismatch = "would start Postgres %s on %s, which has the data of version %s; "
	switch {
	case s.Consent.Arriving && has < wants && g.hasMovedMount(s.Name):
		g.report.refusef(s.Name, "has its volume at %s only from an earlier revision, so the upgrade could not be undone; first deploy version %s with its mount there again",
			mountBefore18, present[0])
	case s.Consent.Arriving && advice == "":
	case slices.Contains(present, s.Postgres), runsAlready, isPrepared:
	case has < wants:
		g.report.refusef(s.Name, mismatch+"%srun 'appctl deploy --upgrade-database %s', which keeps the old data; if the image converts that by itself, add --downgrade %[5]s instead",
			s.Postgres, place, present[0], advice, s.Name)
	default:
		g.report.refusef(s.Name, mismatch+"after --upgrade-database, 'appctl restore -p %s --undo' goes back to the old version, with the data as it was then",
			s.Postgres, place, present[0], g.facts.Local.Group)
	}
}

// hasMovedMount reports whether a service has one volume at both targets, because Compose has handed it on at the earlier target.
func (g *postgresGuard) hasMovedMount(service string) bool {
	locations := map[string]string{}
	for _, place := range g.record.Data[service].Places {
		locations[place.Target] = place.Location
	}
	return locations[mountBefore18] != "" && locations[mountBefore18] == locations[mountSince18]
}

// postgresIn returns the versions of the data in some places that can be written to, and the first place that has any.
func (g *postgresGuard) postgresIn(places []spec.MountedPlace) (first spec.MountedPlace, versions []string) {
	for _, place := range places {
		if len(versions) == 0 {
			first = place
		}
		if !place.ReadOnly {
			versions = append(versions, g.facts.Postgres[place.Location]...)
		}
	}
	return first, versions
}

// mountsAt reports whether a service has a mount at a target that no variable such as PGDATA points to.
func mountsAt(s spec.Service, target string) bool {
	m, isMounted := s.MountAt(target)
	return isMounted && m.Kind == spec.Named && !slices.Contains(s.NamedTargets, target)
}

func majorOf(version string) float64 {
	major, _ := strconv.ParseFloat(version, 64) // any other text is older than all versions
	return major
}
