package inventory

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file names what a service may have created through the engine's socket, as all-in-one installers do. The engine does
// not record who has created something, so that is all which belongs to no application.

// maxUnmanaged is how many containers, and how many volumes, are named. A runner for CI may have hundreds.
const maxUnmanaged = 8

// withSocket returns the services that can reach the engine.
func withSocket(f *state.Facts) (names []string) {
	for _, s := range f.Services {
		if s.ReachesEngine() {
			names = append(names, s.Name)
		}
	}
	return names
}

// unmanaged returns no Path, so that nobody takes an item for data that moves with the application.
func (s *survey) unmanaged(f *state.Facts) []project.Stored {
	services := withSocket(f)
	if len(services) == 0 {
		return nil
	}
	named := func(name string) project.Stored {
		return project.Stored{Group: f.Local.Group, Services: services, Name: name, External: true, Kind: project.Unmanaged}
	}
	var containers, volumes []project.Stored
	isMounted := map[string]bool{}
	for _, c := range s.containers {
		if isManaged(c.Labels) {
			continue
		}
		containers = append(containers, named("the unmanaged container "+strings.TrimPrefix(cmp.Or(append(c.Names, c.ID)...), "/")))
		for _, m := range c.Mounts {
			isMounted[m.Name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.volumes)) {
		path := s.volumes[name].Path
		isOfApplication := slices.ContainsFunc(s.items, func(one item) bool { return one.Path == path })
		isAbandoned := spec.MountedPlace{Volume: name}.HasGeneratedName() && !isMounted[name]
		if isOfApplication || isAbandoned || isManaged(s.volumes[name].Labels) {
			continue
		}
		one := named("the unmanaged volume " + name)
		if len(volumes) < maxUnmanaged { // each may take two seconds
			one.Bytes, one.AtLeast = measure(path)
		}
		volumes = append(volumes, one)
	}
	slices.SortFunc(containers, func(a, b project.Stored) int { return cmp.Compare(a.Name, b.Name) })
	if len(containers) > maxUnmanaged {
		containers = append(containers[:maxUnmanaged], named("further unmanaged containers"))
	}
	if len(volumes) > maxUnmanaged {
		further := named("further unmanaged volumes")
		further.AtLeast = true
		volumes = append(volumes[:maxUnmanaged], further)
	}
	return append(volumes, containers...)
}

// isManaged also knows the containers of restic, and the second instances of services.
func isManaged(labels map[string]string) bool {
	for label := range labels {
		if strings.HasPrefix(label, project.GroupLabel) || label == rehearsal.ExemptLabel {
			return true
		}
	}
	return false
}
