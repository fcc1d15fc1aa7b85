package decide

import (
	"fmt"
	"maps"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// A diskGuard finds data that is not where a service's mounts say: on a disk that is not mounted, or in its container.
type diskGuard struct {
	facts    *state.Facts
	record   *state.Record
	request  *request
	report   *report
	places   *placeFinder
	arrivals *arrivalFinder
}

// missingDisk returns the mount point that a writable place needs, and that nothing is mounted at, or "".
func (g *diskGuard) missingDisk(place spec.Place) string {
	if place.ReadOnly {
		return ""
	}
	return g.record.MissingDisk(place.Path, g.facts.Disks[place.Path])
}

func (g *diskGuard) mayLackDisk(s spec.Service, place spec.Place) bool {
	return s.Consent.EmptyVolumes || g.arrivals.arrives(s, place)
}

// lostDisk completes the sentence "service NAME ...", or returns "".
func (g *diskGuard) lostDisk(s spec.Service) string {
	for _, place := range g.places.of(s) {
		if disk := g.missingDisk(place); disk != "" && !g.mayLackDisk(s, place) {
			const format = "has lost %s, because nothing is mounted at %s; mount that disk, restore a backup with 'appctl restore -p %s %s', or start with what the node has there with 'appctl deploy --empty-volumes %[4]s'"
			return fmt.Sprintf(format, place, disk, g.facts.Local.Group, s.Name)
		}
	}
	return ""
}

// noteDisks records the disks that the services will write to. A disk that is missing stays in the record until it is given up.
func (g *diskGuard) noteDisks() {
	for _, s := range g.request.Services {
		disks := map[string]string{}
		for _, place := range g.places.of(s) {
			missing, now := g.missingDisk(place), g.facts.Disks[place.Path]
			if missing != "" && !g.mayLackDisk(s, place) {
				disks[place.Path] = missing
				continue
			}
			if missing != "" {
				g.report.warnf(s.Name, "goes on without the disk at %s; if that is mounted again, it hides what the service writes to %s from now on", missing, place)
				g.forgetDisk(place.Path)
			}
			isAlwaysThere := now == "" || now == "/" || now == g.facts.OwnDisk
			if !place.ReadOnly && !isAlwaysThere {
				disks[place.Path] = now
			}
		}
		if d := g.record.Data[s.Name]; !maps.Equal(d.Disks, disks) {
			d.Disks = disks
			g.record.Data[s.Name] = d
		}
	}
}

func (g *diskGuard) forgetDisk(dir string) {
	for name, d := range g.record.Data {
		d.Disks = maps.Clone(d.Disks)
		delete(d.Disks, dir)
		g.record.Data[name] = d
	}
}

// checkStray warns of a mount whose target is probably mistyped.
func (g *diskGuard) checkStray(service string) {
	stray, found := g.facts.Strays[service]
	if !found {
		return
	}
	g.report.warnf(service, "has written %s to its container, and nothing to %s at %s; when the container is replaced or removed, those of its files that look like data become leftovers, and the service starts without them; if that path is mistyped, first copy them to %[3]s with 'appctl exec -p %[4]s %[5]s cp -a DIRECTORY/. %[3]s'",
		size.Human(stray.Bytes), stray.Place, stray.Place.Target, g.facts.Local.Group, service)
}
