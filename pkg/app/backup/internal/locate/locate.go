// Package locate finds the files of a service's data in the facts about a node. It changes nothing.
package locate

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the files of a service's data. Between nodes and in backups, data goes by the
// path at which its service has it, because the name of a volume may differ.

// A Location is a mount with data, and where this node has it.
type Location struct {
	transfer.Mount
	Place spec.MountedPlace
	// IsExposed says that a container can write to a directory above it, and so replace it, or what is beside it, by a link.
	IsExposed bool
}

// LocalPlaces leaves out the places that are not copied.
func LocalPlaces(all []Location) (places []spec.MountedPlace) {
	for _, l := range all {
		if !l.IsRemote {
			places = append(places, l.Place)
		}
	}
	return places
}

// PlacesOf returns the places of a service by target. What its containers had wins over its definition.
func PlacesOf(f *state.Facts, s spec.Service, counts func(spec.Service, spec.MountedPlace) bool) (map[string]spec.MountedPlace, error) {
	places, hadContainer := map[string]spec.MountedPlace{}, map[string]bool{}
	for _, m := range s.Mounts {
		if isConfig := m.ReadOnly && m.Volume == ""; m.Kind == spec.Named && s.KeepsDataIn(m) && !isConfig {
			places[m.Target] = m.MountedPlace
		}
	}
	for _, p := range f.Record.Data[s.Name].Places {
		switch m, isKnown := s.MountAt(p.Target); {
		case isKnown && !s.KeepsDataIn(m), hadContainer[p.Target] && !counts(s, p):
		case hadContainer[p.Target]:
			return nil, fmt.Errorf("each container of service %s has a volume of its own at %s; only data that they share can be copied", s.Name, p.Target)
		default:
			places[p.Target], hadContainer[p.Target] = p, true
		}
	}
	return places, nil
}

// DataOf returns the locations of the services of some facts. No location is inside another location.
func DataOf(f *state.Facts) ([]Location, error) {
	return dataWhere(f, func(spec.Service, spec.MountedPlace) bool { return true })
}

// IsSaved leaves out of a backup the data that belongs to another service. See project.Service.SavedData.
func IsSaved(f *state.Facts, s spec.Service, b project.Backup, p spec.MountedPlace) bool {
	if !p.ReadOnly {
		return true
	}
	if b.IsInherited {
		return slices.Contains(b.Reads, s.DataAt(p.Target)) && !isWrittenByOthers(f, p)
	}
	return len(s.WrittenData()) == 0
}

// isWrittenByOthers is for a volume that two projects know by one name. A restore of its reader must not take its writer back.
func isWrittenByOthers(f *state.Facts, p spec.MountedPlace) bool {
	return slices.ContainsFunc(f.Others, func(c *state.Container) bool {
		writes := slices.ContainsFunc(c.Mounts, func(m spec.MountedPlace) bool { return m.Volume == p.Volume && !m.ReadOnly })
		return writes && !c.IsByHand()
	})
}

// isBesideDump reports whether a place is a directory such as /etc/mysql. A dump does not stand for that, and is loaded with it as it is.
func isBesideDump(s spec.Service, p spec.MountedPlace) bool {
	isOfProject := p.Volume != "" || p.Shipped != "" || slices.Contains(s.Redirected, p)
	return !isOfProject && project.IsSystemPath(p.Source) && !strings.Contains(p.Source, project.DataDir+"/")
}

// SavedData is DataOf for what the service's backup has.
func SavedData(f *state.Facts, b project.Backup) ([]Location, error) {
	return dataWhere(f, func(s spec.Service, p spec.MountedPlace) bool {
		isExcluded := slices.Contains(b.Leaves, s.DataAt(p.Target)) || slices.Contains(b.Leaves, s.PlaceAt(p.Target))
		wasMounted := slices.ContainsFunc(f.Record.Data[s.Name].Places, func(had spec.MountedPlace) bool { return had.Location == p.Location })
		isToCome := !wasMounted && !observe.Exists(p.Path)                               // with the service's next container
		isBorrowed := s.BorrowsVolumes() && !slices.Contains(s.Data, s.DataAt(p.Target)) // its lender saves it
		isLeft := b.IsInherited && (isExcluded || isToCome || isBorrowed)
		return IsSaved(f, s, b, p) && !isLeft && (len(b.Dump) == 0 || !isBesideDump(s, p))
	})
}

// SavedNames returns the names of a service's places that are in some saved data, as the status and the plan have them.
func SavedNames(f *state.Facts, saved []Location) (names []string) {
	s := f.Services[0]
	for _, p := range f.Record.Data[s.Name].Places {
		if slices.ContainsFunc(saved, func(l Location) bool { return spec.IsBelow(l.Place.Path, p.Path) }) {
			names = append(names, s.DataName(p))
		}
	}
	return names
}

func dataWhere(f *state.Facts, counts func(spec.Service, spec.MountedPlace) bool) ([]Location, error) {
	var all []Location
	for _, s := range f.Services {
		if err := decide.CheckData(f, s); err != nil {
			return nil, err
		}
		places, err := PlacesOf(f, s, counts)
		if err != nil {
			return nil, err
		}
		for _, target := range slices.Sorted(maps.Keys(places)) {
			if !counts(s, places[target]) {
				continue
			}
			found, err := Find(f, s, places[target])
			if err != nil {
				return nil, err
			}
			isData, err := hasData(f, s, found)
			if err != nil {
				return nil, fmt.Errorf("cannot find %s of service %s: %w", found.Name, s.Name, err)
			}
			if isData {
				all = append(all, found)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Location) int { return cmp.Compare(len(a.Place.Path), len(b.Place.Path)) })
	var outermost []Location
	for _, one := range all {
		if !slices.ContainsFunc(outermost, func(outer Location) bool { return spec.IsBelow(outer.Place.Path, one.Place.Path) }) {
			outermost = append(outermost, one)
		}
	}
	return outermost, nil
}

// hasData leaves out sockets and devices, and a file of the project that is only not marked read-only.
func hasData(f *state.Facts, s spec.Service, l Location) (bool, error) {
	if l.IsRemote {
		return true, nil
	}
	info, err := os.Lstat(l.Place.Path)
	if err != nil {
		return false, err
	}
	isDeclared := slices.Contains(s.Data, s.DataName(l.Place)) // as a database is, whose first state a restore must bring back too
	isProjects := l.Place.Shipped != "" && !f.Written[l.Place.Location] && !isDeclared
	return info.IsDir() || info.Mode().IsRegular() && !isProjects, nil
}

// IsOfProject reports whether a location has only the project's files, also in the mounts below it.
func IsOfProject(f *state.Facts, l Location) bool {
	isWrittenInside := slices.ContainsFunc(f.Places(), func(p spec.MountedPlace) bool {
		return spec.IsBelow(l.Place.Path, p.Path) && f.Written[p.Location]
	})
	return l.Place.Shipped != "" && !isWrittenInside
}

// HaveOnlyProjectFiles reports whether some locations have files of the project, and all others are empty.
func HaveOnlyProjectFiles(f *state.Facts, all []Location) bool {
	others := state.Without(all, func(l Location) bool { return IsOfProject(f, l) })
	hasData := func(l Location) bool { return l.IsRemote || observe.HasContent(l.Place.Path, nil) }
	return len(others) < len(all) && !slices.ContainsFunc(others, hasData)
}

func Find(f *state.Facts, s spec.Service, p spec.MountedPlace) (Location, error) {
	l := Location{Mount: transfer.Mount{Service: s.Name, Target: p.Target, Name: observe.Redact(f.Local, p.String())}, Place: p}
	base := p.Source
	found, exists := f.Volumes[p.Volume]
	switch {
	case spec.IsBelow(f.Local.Path(project.FilesDir), p.Source):
		base = f.Local.Path(project.FilesDir)
	case p.Volume == "":
	case !exists:
		return l, fmt.Errorf("cannot find %s of service %s: %w", l.Name, s.Name, os.ErrNotExist)
	case project.IsNetworkType(found.Options["type"]):
		l.IsRemote = true
		return l, nil
	case found.Options["device"] != "" && found.BoundPath() == "":
		return l, fmt.Errorf("%s of service %s is a device, which cannot be copied; mount the device on the node, and give the service its directory", l.Name, s.Name)
	default:
		base = cmp.Or(found.BoundPath(), found.Mountpoint)
		l.Place.Source, l.Place.Path = base, observe.PathOf(found, p.Subpath)
	}
	if !spec.IsBelow(observe.RealPath(base), l.Place.Path) { // a container can make such a link
		return l, fmt.Errorf("%s of service %s is a symbolic link to %s", l.Name, s.Name, l.Place.Path)
	}
	l.IsRemote = observe.IsOnNetwork(l.Place.Path)
	l.IsExposed = isWritable(f, path.Dir(l.Place.Path))
	return l, nil
}

// WritableDirs returns the targets at which a service has volumes and directories for its backup.
func WritableDirs(s spec.Service, isDump bool) (targets []string) {
	for _, m := range s.Mounts {
		isFile := m.Volume == "" && IsOtherThanDir(m.Path)
		if m.Shipped != "" {
			isFile = slices.ContainsFunc(s.Files, func(f project.File) bool { return f.Path == m.Shipped && !f.Mode.IsDir() })
		}
		if s.KeepsDataIn(m) && !m.ReadOnly && !isFile && (!isDump || !isBesideDump(s, m.MountedPlace)) {
			targets = append(targets, m.Target)
		}
	}
	return targets
}

// isWritable reports whether a container can write to a directory. A container that has a directory of the system is trusted.
func isWritable(f *state.Facts, dir string) bool {
	mounts := lists.FlatMap(slices.Concat(f.Containers, f.Others), func(c *state.Container) []spec.MountedPlace { return c.Mounts })
	for _, d := range f.Record.Data {
		if d.SettledIn == "" { // the service is still on the node, but may have no container now
			mounts = append(mounts, d.Places...)
		}
	}
	return slices.ContainsFunc(mounts, func(m spec.MountedPlace) bool {
		return m.Path != "" && !m.ReadOnly && !m.IsSystem && spec.IsBelow(m.Path, dir)
	})
}
