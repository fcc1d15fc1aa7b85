package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/docker/compose/v5/pkg/compose"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the files of a service's data. Between nodes and in backups, data goes by the
// path at which its service has it, because the name of a volume may differ.

// A location is a mount with data, and where this node has it.
type location struct {
	transfer.Mount
	place spec.Place
	// isExposed says that a container can write to a directory above it, and so replace it, or what is beside it, by a link.
	isExposed bool
}

// localPlaces leaves out the places that are not copied.
func localPlaces(all []location) (places []spec.Place) {
	for _, l := range all {
		if !l.IsRemote {
			places = append(places, l.place)
		}
	}
	return places
}

// placesOf returns the places of a service by target. What its containers had wins over its definition.
func placesOf(f *state.Facts, s spec.Service, counts func(spec.Service, spec.Place) bool) (map[string]spec.Place, error) {
	places, hadContainer := map[string]spec.Place{}, map[string]bool{}
	for _, m := range s.Mounts {
		if isConfig := m.ReadOnly && m.Volume == ""; m.Kind == spec.Named && s.KeepsDataIn(m) && !isConfig {
			places[m.Target] = m.Place
		}
	}
	for _, p := range f.Record.Data[s.Name].Places {
		switch m, isKnown := s.MountAt(p.Target); {
		case isKnown && !s.KeepsDataIn(m), hadContainer[p.Target] && !counts(s, p):
		case hadContainer[p.Target]:
			return nil, fmt.Errorf("each replica of service %s has a volume of its own at %s; only data that they share can be copied", s.Name, p.Target)
		default:
			places[p.Target], hadContainer[p.Target] = p, true
		}
	}
	return places, nil
}

// dataOf returns the locations of the services of some facts. No location is inside another location.
func dataOf(f *state.Facts) ([]location, error) {
	return dataWhere(f, func(spec.Service, spec.Place) bool { return true })
}

// isSaved leaves out of a backup the data that belongs to another service. See project.Service.SavedData.
func isSaved(s spec.Service, p spec.Place) bool { return !p.ReadOnly || len(s.WrittenData()) == 0 }

// isBesideDump reports whether a place is a directory such as /etc/mysql. A dump does not stand for that, and is loaded with it as it is.
func isBesideDump(s spec.Service, p spec.Place) bool {
	isOfProject := p.Volume != "" || p.Shipped != "" || slices.Contains(s.Redirected, p)
	return !isOfProject && project.IsSystemPath(p.Source) && !strings.Contains(p.Source, project.DataDir+"/")
}

// savedData is dataOf for what the service's backup has.
func savedData(f *state.Facts, b project.Backup) ([]location, error) {
	return dataWhere(f, func(s spec.Service, p spec.Place) bool {
		isExcluded := slices.Contains(b.Leaves, s.DataAt(p.Target)) || slices.Contains(b.Leaves, s.PlaceAt(p.Target))
		wasMounted := slices.ContainsFunc(f.Record.Data[s.Name].Places, func(had spec.Place) bool { return had.Location == p.Location })
		isToCome := !wasMounted && !observe.Exists(p.Path)                               // with the service's next container
		isBorrowed := s.BorrowsVolumes() && !slices.Contains(s.Data, s.DataAt(p.Target)) // its lender saves it
		isLeft := b.IsInherited && (p.ReadOnly || isExcluded || isToCome || isBorrowed)
		return isSaved(s, p) && !isLeft && (len(b.Dump) == 0 || !isBesideDump(s, p))
	})
}

// savedNames returns the names of a service's places that are in some saved data, as the status and the plan have them.
func savedNames(f *state.Facts, saved []location) (names []string) {
	s := f.Services[0]
	for _, p := range f.Record.Data[s.Name].Places {
		if slices.ContainsFunc(saved, func(l location) bool { return spec.IsBelow(l.place.Path, p.Path) }) {
			names = append(names, s.DataName(p))
		}
	}
	return names
}

func dataWhere(f *state.Facts, counts func(spec.Service, spec.Place) bool) ([]location, error) {
	var all []location
	for _, s := range f.Services {
		if err := decide.CheckData(f, s); err != nil {
			return nil, err
		}
		places, err := placesOf(f, s, counts)
		if err != nil {
			return nil, err
		}
		for _, target := range slices.Sorted(maps.Keys(places)) {
			if !counts(s, places[target]) {
				continue
			}
			found, err := locate(f, s, places[target])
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
	slices.SortStableFunc(all, func(a, b location) int { return cmp.Compare(len(a.place.Path), len(b.place.Path)) })
	var outermost []location
	for _, one := range all {
		if !slices.ContainsFunc(outermost, func(outer location) bool { return spec.IsBelow(outer.place.Path, one.place.Path) }) {
			outermost = append(outermost, one)
		}
	}
	return outermost, nil
}

// hasData leaves out sockets and devices, and a file of the project that is only not marked read-only.
func hasData(f *state.Facts, s spec.Service, l location) (bool, error) {
	if l.IsRemote {
		return true, nil
	}
	info, err := os.Lstat(l.place.Path)
	if err != nil {
		return false, err
	}
	isDeclared := slices.Contains(s.Data, s.DataName(l.place)) // as a database is, whose first state a restore must bring back too
	isProjects := l.place.Shipped != "" && !f.Written[l.place.Location] && !isDeclared
	return info.IsDir() || info.Mode().IsRegular() && !isProjects, nil
}

// isOfProject reports whether a location has only the project's files, also in the mounts below it.
func isOfProject(f *state.Facts, l location) bool {
	isWrittenInside := slices.ContainsFunc(f.Places(), func(p spec.Place) bool {
		return spec.IsBelow(l.place.Path, p.Path) && f.Written[p.Location]
	})
	return l.place.Shipped != "" && !isWrittenInside
}

func locate(f *state.Facts, s spec.Service, p spec.Place) (location, error) {
	l := location{Mount: transfer.Mount{Service: s.Name, Target: p.Target, Name: observe.Redact(f.Local, p.String())}, place: p}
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
		l.place.Source, l.place.Path = base, observe.RealPath(path.Join(base, p.Subpath))
	}
	if !spec.IsBelow(observe.RealPath(base), l.place.Path) { // a container can make such a link
		return l, fmt.Errorf("%s of service %s is a symbolic link to %s", l.Name, s.Name, l.place.Path)
	}
	l.IsRemote = observe.IsOnNetwork(l.place.Path)
	l.isExposed = isWritable(f, path.Dir(l.place.Path))
	return l, nil
}

// destination returns where a service's next container will have a target. It creates a volume that is missing, and adds it to the facts.
func (o *operation) destination(ctx context.Context, f *state.Facts, name, target string) (l location, err error) {
	s, exists := f.Find(name)
	if !exists {
		return l, fmt.Errorf("there is no service %q", name)
	}
	m, exists := s.MountAt(target)
	switch {
	case !exists, !s.KeepsDataIn(m):
		return l, fmt.Errorf("service %s has data at %s, and this revision mounts nothing there to keep it in", name, target)
	case m.Kind == spec.Inherited:
		m.Place, err = o.anonymousVolume(ctx, f, s, target)
	case m.Volume != "":
		err = o.namedVolume(ctx, f, s, m.Volume)
	}
	if err != nil {
		return l, fmt.Errorf("cannot create the volume at %s of service %s: %w", target, name, err)
	}
	return locate(f, s, m.Place)
}

func (o *operation) createVolume(ctx context.Context, f *state.Facts, options client.VolumeCreateOptions) (name string, err error) {
	created, err := o.Docker.Client().VolumeCreate(ctx, options)
	if err != nil {
		return "", err
	}
	v := created.Volume
	f.Volumes[v.Name] = state.Volume{Resource: spec.Resource{Name: v.Name, Options: v.Options}, Mountpoint: v.Mountpoint}
	return v.Name, nil
}

// anonymousVolume returns the volume that the service's container inherits.
func (o *operation) anonymousVolume(ctx context.Context, f *state.Facts, s spec.Service, target string) (p spec.Place, err error) {
	if s.Replicas > 1 {
		return p, errors.New("each replica would need its own")
	}
	name, err := o.createVolume(ctx, f, client.VolumeCreateOptions{Name: f.Record.Volumes[s.Name].At("1", target)}) // it may have been deleted
	if err != nil {
		return p, err
	}
	p = spec.Place{Target: target, Volume: name, Location: spec.VolumeLocation(name, "")}
	f.Record.Volumes[s.Name] = f.Record.Volumes[s.Name].With("1", p)
	return p, f.Record.SaveData(o.local)
}

// namedVolume does as Compose would, which then takes the volume for its own.
func (o *operation) namedVolume(ctx context.Context, f *state.Facts, s spec.Service, name string) error {
	options := client.VolumeCreateOptions{Name: name} // for an adopted volume
	for key, mapping := range s.VolumeMappings() {
		var config types.VolumeConfig
		if err := loader.Transform(mapping, &config); err != nil {
			return err
		}
		if config.Name != name {
			continue
		}
		if config.External {
			return nil
		}
		hash, err := compose.VolumeHash(config)
		if err != nil {
			return err
		}
		options.Driver, options.DriverOpts = config.Driver, config.DriverOpts
		options.Labels = map[string]string{api.ProjectLabel: o.local.Group, api.VolumeLabel: key, api.VersionLabel: api.ComposeVersion, api.ConfigHashLabel: hash}
		maps.Copy(options.Labels, config.Labels)
	}
	_, err := o.createVolume(ctx, f, options)
	return err
}

// writableDirs returns the targets at which a service has volumes and directories for its backup.
func writableDirs(s spec.Service, isDump bool) (targets []string) {
	for _, m := range s.Mounts {
		isFile := m.Volume == "" && isOtherThanDir(m.Path)
		if m.Shipped != "" {
			isFile = slices.ContainsFunc(s.Files, func(f project.File) bool { return f.Path == m.Shipped && !f.Mode.IsDir() })
		}
		if s.KeepsDataIn(m) && !m.ReadOnly && !isFile && (!isDump || !isBesideDump(s, m.Place)) {
			targets = append(targets, m.Target)
		}
	}
	return targets
}
