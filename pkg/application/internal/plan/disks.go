package plan

import (
	"fmt"
	"maps"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/size"
)

// This file is about data that is not where a service's mounts say: on a disk that is not mounted, or in its container.

// missingDisk returns the mount point that a writable place needs, and that nothing is mounted at, or "".
func (p *planner) missingDisk(place spec.Place) string {
	if place.ReadOnly {
		return ""
	}
	return p.Record.MissingDisk(place.Path, p.facts.Disks[place.Path])
}

func (p *planner) mayLackDisk(s spec.Service, place spec.Place) bool {
	return s.Consent.EmptyVolumes || p.arrives(s, place)
}

// lostDisk completes the sentence "service NAME ...", or returns "".
func (p *planner) lostDisk(s spec.Service) string {
	for _, place := range p.placesOf(s) {
		if disk := p.missingDisk(place); disk != "" && !p.mayLackDisk(s, place) {
			const format = "has lost %s, because nothing is mounted at %s; mount that disk, restore a backup with 'appctl restore -p %s %s', or start with what the node has there with 'appctl deploy --empty-volumes %[4]s'"
			return fmt.Sprintf(format, place, disk, p.facts.Local.Group, s.Name)
		}
	}
	return ""
}

// noteDisks records the disks that the services will write to. One that is missing stays until it is given up.
func (p *planner) noteDisks() {
	for _, s := range p.Services {
		disks := map[string]string{}
		for _, place := range p.placesOf(s) {
			missing, now := p.missingDisk(place), p.facts.Disks[place.Path]
			if missing != "" && !p.mayLackDisk(s, place) {
				disks[place.Path] = missing
				continue
			}
			if missing != "" {
				p.warnf(s.Name, "goes on without the disk at %s; if that is mounted again, it hides what the service writes to %s from now on", missing, place)
				p.forgetDisk(place.Path)
			}
			isAlwaysThere := now == "" || now == "/" || now == p.facts.OwnDisk
			if !place.ReadOnly && !isAlwaysThere {
				disks[place.Path] = now
			}
		}
		if d := p.Record.Data[s.Name]; !maps.Equal(d.Disks, disks) {
			d.Disks = disks
			p.Record.Data[s.Name] = d
		}
	}
}

func (p *planner) forgetDisk(dir string) {
	for name, d := range p.Record.Data {
		d.Disks = maps.Clone(d.Disks)
		delete(d.Disks, dir)
		p.Record.Data[name] = d
	}
}

// checkStray warns of a mount whose target is probably mistyped.
func (p *planner) checkStray(service string) {
	stray, found := p.facts.Strays[service]
	if !found {
		return
	}
	p.warnf(service, "has written %s to its container, and nothing to %s at %s; the container's files are lost whenever it is replaced or removed, so if that path is mistyped, first copy them to %[3]s with 'appctl exec -p %[4]s %[5]s cp -a DIRECTORY/. %[3]s'",
		size.Human(stray.Bytes), stray.Place, stray.Place.Target, p.facts.Local.Group, service)
}
