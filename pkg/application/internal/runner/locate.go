package runner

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
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file finds the files of a service's data. Between nodes and in backups, data goes by the
// path at which its service has it, because the name of a volume may differ.

// A location is a mount with data, and where this node has it.
type location struct {
	transfer.Mount
	place place
	path  string // without symbolic links
}

// writtenPlace returns what a definition mounts at a target. An anonymous volume is the zero value.
func (v *survey) writtenPlace(s service, target string) (p place, mayHaveData bool) {
	entries := s.volumes()
	at := slices.IndexFunc(entries, func(e volumeEntry) bool { return path.Clean(e.Target) == target })
	isOwn := slices.ContainsFunc(v.mountsOf(s), func(m wantedMount) bool { return m.target == target && m.location == "" && !m.borrowed })
	if isOwn || at < 0 {
		return place{}, isOwn && !s.Once && !project.IsScratchPath(target)
	}
	entry := entries[at]
	p = place{Target: target, ReadOnly: entry.ReadOnly}
	switch entry.Type {
	case types.VolumeTypeVolume:
		volume := s.resource("volumes", entry.Source)
		p.Volume, p.Subpath = volume.Name, entry.Volume.Subpath
		return p, volume.Options["type"] != "tmpfs"
	case types.VolumeTypeBind:
		relative, isShipped := strings.CutPrefix(entry.Source, filesPrefix)
		p.Source = path.Clean(entry.Source)
		if isShipped {
			p.Source = v.local.Path(project.FilesDir, relative)
		}
		return p, isShipped || !project.IsSystemPath(p.Source)
	}
	return p, false
}

// placesOf returns those of a service by target. What its containers had wins over its definition.
func (v *survey) placesOf(s service) (map[string]place, error) {
	places, hadContainer := map[string]place{}, map[string]bool{}
	for _, m := range v.mountsOf(s) {
		p, mayHaveData := v.writtenPlace(s, m.target)
		if isConfig := p.ReadOnly && p.Volume == ""; mayHaveData && !isConfig && p != (place{}) {
			places[m.target] = p
		}
	}
	for _, p := range v.records[s.Name].Places {
		_, mayHaveData := v.writtenPlace(s, p.Target)
		isKnown := slices.ContainsFunc(v.mountsOf(s), func(m wantedMount) bool { return m.target == p.Target })
		switch {
		case isKnown && !mayHaveData:
		case hadContainer[p.Target]:
			return nil, fmt.Errorf("each replica of service %s has a volume of its own at %s; only data that they share can be copied", s.Name, p.Target)
		default:
			places[p.Target], hadContainer[p.Target] = p, true
		}
	}
	return places, nil
}

// dataOf returns the locations of the survey's services. None is inside another.
func (v *survey) dataOf(ctx context.Context) ([]location, error) {
	var all []location
	for _, s := range v.services {
		if text := v.lostVolume(ctx, s); text != "" {
			return nil, fmt.Errorf("service %s %s", s.Name, text)
		}
		places, err := v.placesOf(s)
		if err != nil {
			return nil, err
		}
		for _, target := range slices.Sorted(maps.Keys(places)) {
			found, err := v.locate(ctx, s, places[target])
			if err != nil {
				return nil, err
			}
			hasData, err := v.hasData(ctx, found)
			if err != nil {
				return nil, fmt.Errorf("cannot find %s of service %s: %w", found.Name, s.Name, err)
			}
			if hasData {
				all = append(all, found)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b location) int { return cmp.Compare(len(a.path), len(b.path)) })
	var outermost []location
	for _, one := range all {
		if !slices.ContainsFunc(outermost, func(outer location) bool { return isBelow(outer.path, one.path) }) {
			outermost = append(outermost, one)
		}
	}
	return outermost, nil
}

// hasData leaves out sockets and devices, and a file of the project that is only not marked read-only.
func (v *survey) hasData(ctx context.Context, l location) (bool, error) {
	if l.IsRemote {
		return true, nil
	}
	info, err := os.Lstat(l.path)
	if err != nil {
		return false, err
	}
	_, isShipped := v.shipped(l.place)
	isFile := info.Mode().IsRegular()
	return info.IsDir() || isFile && (!isShipped || v.isWritten(ctx, l.place)), nil
}

func (v *survey) locate(ctx context.Context, s service, p place) (location, error) {
	l := location{Mount: transfer.Mount{Service: s.Name, Target: p.Target, Name: redact(v.local, v.describe(p))}, place: p}
	base := p.Source
	if isBelow(v.local.Path(project.FilesDir), p.Source) {
		base = v.local.Path(project.FilesDir)
	}
	if p.Volume != "" {
		found, err := v.Docker.Client().VolumeInspect(ctx, p.Volume, client.VolumeInspectOptions{})
		if err != nil {
			return l, fmt.Errorf("cannot find %s of service %s: %w", l.Name, s.Name, err)
		}
		options := found.Volume.Options
		base, l.place.Source = found.Volume.Mountpoint, found.Volume.Mountpoint
		switch {
		case slices.Contains([]string{"nfs", "nfs4", "cifs", "smb3", "ceph"}, options["type"]):
			l.IsRemote, l.path = true, base
			return l, nil
		case strings.Contains(options["o"], "bind"):
			base, l.place.Source = options["device"], options["device"]
		case options["device"] != "":
			return l, fmt.Errorf("%s of service %s is a device, which cannot be copied", l.Name, s.Name)
		}
	}
	l.path = l.place.dir()
	if !isBelow(bindLocation(base), l.path) { // a container can make such a link
		return l, fmt.Errorf("%s of service %s is a symbolic link to %s", l.Name, s.Name, l.path)
	}
	l.IsRemote = isOnNetwork(l.path)
	return l, nil
}

func isOnNetwork(name string) bool {
	var info unix.Statfs_t
	err := unix.Statfs(name, &info)
	return err == nil && slices.Contains([]int64{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC}, info.Type)
}

// destination returns where a service's next container will have a target. It creates a volume that is missing.
func (v *survey) destination(ctx context.Context, name, target string) (location, error) {
	at := slices.IndexFunc(v.services, func(s service) bool { return s.Name == name })
	if at < 0 {
		return location{}, fmt.Errorf("there is no service %q", name)
	}
	s := v.services[at]
	p, mayHaveData := v.writtenPlace(s, target)
	var err error
	switch {
	case !mayHaveData:
		return location{}, fmt.Errorf("service %s has data at %s, and this revision mounts nothing there to keep it in", name, target)
	case p == place{}:
		p.Target = target
		p.Volume, err = v.anonymousVolume(ctx, s, target)
	case p.Volume != "":
		err = v.createVolume(ctx, s, p.Volume)
	}
	if err != nil {
		return location{}, fmt.Errorf("cannot create the volume at %s of service %s: %w", target, name, err)
	}
	return v.locate(ctx, s, p)
}

// anonymousVolume returns the one that the service's container inherits.
func (v *survey) anonymousVolume(ctx context.Context, s service, target string) (string, error) {
	if s.Scale() > 1 {
		return "", errors.New("each replica would need its own")
	}
	kept, err := readVolumes(v.local, s.Name)
	if err != nil {
		return "", err
	}
	var options client.VolumeCreateOptions
	if at := slices.IndexFunc(kept["1"], func(m mount.Mount) bool { return m.Target == target }); at >= 0 {
		options.Name = kept["1"][at].Source // a prune may have removed it
	}
	created, err := v.Docker.Client().VolumeCreate(ctx, options)
	if err != nil {
		return "", err
	}
	kept.put("1", mount.Mount{Type: mount.TypeVolume, Source: created.Volume.Name, Target: target})
	return created.Volume.Name, writeIfChanged(volumesFile(v.local, s.Name), encode(kept))
}

// createVolume does as Compose would, which then takes the volume for its own.
func (v *survey) createVolume(ctx context.Context, s service, name string) error {
	for key := range s.Resources["volumes"] {
		var config types.VolumeConfig
		if err := loader.Transform(field[map[string]any](s.Resources["volumes"], key), &config); err != nil {
			return err
		}
		if config.Name != name || bool(config.External) {
			continue
		}
		if config.DriverOpts["size"] != "" { // the limit belongs to the directory that would be replaced
			return errors.New("a volume with the option size cannot be moved or restored")
		}
		hash, err := compose.VolumeHash(config)
		if err != nil {
			return err
		}
		labels := map[string]string{api.ProjectLabel: v.local.Group, api.VolumeLabel: key, api.VersionLabel: api.ComposeVersion, api.ConfigHashLabel: hash}
		maps.Copy(labels, config.Labels)
		_, err = v.Docker.Client().VolumeCreate(ctx, client.VolumeCreateOptions{Name: name, Driver: config.Driver, DriverOpts: config.DriverOpts, Labels: labels})
		return err
	}
	return nil
}
