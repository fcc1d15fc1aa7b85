package observe

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// RealPath returns one spelling for a path of the node, which need not exist.
func RealPath(source string) string {
	source = hostpath.Resolve(source)
	resolved, err := filepath.EvalSymlinks(source)
	if err != nil && source != path.Dir(source) {
		return path.Join(RealPath(path.Dir(source)), path.Base(source))
	}
	return resolved
}

// PathOf returns where the files at a subpath of a volume really are. It is the ONE source of such a path: the engine names
// its volumes through a symbolic link, and whatever copies or compares files follows none.
func PathOf(v state.Volume, subpath string) string {
	return RealPath(path.Join(cmp.Or(v.BoundPath(), v.Mountpoint), subpath))
}

// locate fills in where a place is.
func (v observation) locate(p spec.MountedPlace) spec.MountedPlace {
	if p.Volume == "" {
		p.Path = RealPath(path.Join(p.Source, p.Subpath))
		p.Location = p.Path
		p.IsSystem = isSystem(p)
		if name, isShipped := spec.Below(v.filesDir, p.Path); isShipped {
			p.Shipped = name
		}
		return p
	}
	p.Location = spec.VolumeLocation(p.Volume, p.Subpath)
	p.Path, p.IsSystem = p.Location, p.HasGeneratedName() && project.IsScratchPath(p.Target)
	if found, exists := v.Volumes[p.Volume]; exists {
		p.Source = cmp.Or(p.Source, found.Mountpoint)
		p.Path = PathOf(found, p.Subpath)
		p.IsSystem = p.IsSystem || found.IsInMemory()
	}
	return p
}

// isSystem reports whether a bind mount is for no application's data. This decides for guards, backups, moves and the status.
func isSystem(p spec.MountedPlace) bool {
	source := path.Clean(p.Source)
	switch {
	case strings.Contains(source, project.DataDir+"/"):
		return false
	case strings.HasPrefix(source, "/etc/"):
		return Exists(path.Join(factoryDir, source)) || !isDir(p)
	case strings.HasPrefix(source, "/usr/local/"):
		return hostpath.IsReadOnly(source) || !isDir(p)
	}
	return project.IsSystemPath(source) || isSpecial(source)
}

// factoryDir has the part of /etc that belongs to the operating system. Another directory, such as /etc/letsencrypt, is data.
const factoryDir = "/usr/share/factory"

// isDir also counts a missing source that a service is to write to, for which the engine makes a directory.
func isDir(p spec.MountedPlace) bool {
	info, err := os.Stat(p.Path)
	if err != nil {
		return !p.ReadOnly && p.Path != hostpath.Timezone
	}
	return info.IsDir()
}

func isSpecial(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir() && !info.Mode().IsRegular()
}

// IsOnNetwork reports whether a path is on a network file system.
func IsOnNetwork(name string) bool {
	var info unix.Statfs_t
	err := unix.Statfs(name, &info)
	return err == nil && slices.Contains([]int64{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC}, info.Type)
}

// resolveServices completes the requested services, and reads the definitions that they may keep instead.
func (v observation) resolveServices(ctx context.Context) (err error) {
	v.Definitions = map[string]spec.Service{}
	for i, s := range v.Services {
		v.Services[i], err = v.resolve(ctx, s)
		if err != nil {
			return err
		}
		isCompared := len(v.Record.Data[s.Name].Places) > 0 || v.Preview && s.Changed || v.Transaction() != project.Transaction{}
		for _, id := range []string{v.Record.KeptDefinitions[s.Name], v.Record.Runs[s.Name].DefinitionID} {
			if id == "" || id == s.DefinitionID || !isCompared {
				continue
			}
			definition, err := v.Local.Service(id)
			if err != nil { // a turn has pruned it, so the service can keep only its image
				continue
			}
			earlier := spec.Decode(definition)
			earlier.DefinitionID = id
			v.Definitions[id], err = v.resolve(ctx, earlier)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// resolve finds the ID of a service's image, and its mounts: each target once, from the source that the engine prefers.
func (v observation) resolve(ctx context.Context, s spec.Service) (spec.Service, error) {
	if s.Mounts != nil {
		return s, nil
	}
	image, err := v.image(ctx, s.Image.Name)
	if err != nil {
		return s, err
	}
	s.Image.ID, s.Mounts = image.ID, []spec.Mount{}
	for _, entry := range s.VolumeEntries() {
		s.Mounts = append(s.Mounts, v.mountOf(s, entry))
	}
	add := func(kind spec.MountKind, targets ...string) {
		for _, target := range targets {
			if _, isTaken := s.MountAt(path.Clean(target)); !isTaken {
				s.Mounts = append(s.Mounts, spec.Mount{MountedPlace: spec.MountedPlace{Target: path.Clean(target)}, Kind: kind})
			}
		}
	}
	for _, tmpfs := range s.Tmpfs() {
		target, _, _ := strings.Cut(tmpfs, ":")
		add(spec.Transient, target)
	}
	for _, from := range s.VolumesFrom() {
		targets, err := v.lentBy(ctx, from, s)
		if err != nil {
			return s, err
		}
		add(spec.Borrowed, targets...)
	}
	switch {
	case image.Config != nil: // which the reader cannot always reach
		add(spec.Inherited, slices.Sorted(maps.Keys(image.Config.Volumes))...)
		s.Postgres, s.ImageHasPorts = project.PostgresOf(image.Config.Env), len(image.Config.ExposedPorts) > 0
	case len(s.Images) > 0:
		add(spec.Inherited, s.Images[0].Volumes...)
	}
	return s, nil
}

// lentBy returns the targets of an item of volumes_from.
func (v observation) lentBy(ctx context.Context, from string, to spec.Service) (targets []string, err error) {
	if strings.HasPrefix(from, types.ContainerPrefix) { // it is not the group's, so whatever was there may be again
		return v.Record.Data[to.Name].Targets, nil
	}
	name, _, _ := strings.Cut(from, ":")
	lender, isHere := v.Find(name)
	if !isHere {
		return nil, nil
	}
	lender, err = v.resolve(ctx, lender)
	targets = lists.Map(lender.Mounts, func(m spec.Mount) string { return m.Target })
	return targets, err
}

func (v observation) mountOf(s spec.Service, entry spec.VolumeEntry) spec.Mount {
	p := spec.MountedPlace{Target: path.Clean(entry.Target), ReadOnly: entry.ReadOnly}
	switch {
	case entry.Type == types.VolumeTypeBind:
		p.Source = path.Clean(entry.Source)
		if relative, isShipped := strings.CutPrefix(entry.Source, spec.FilesPrefix); isShipped {
			p.Source = v.Local.Path(project.FilesDir, relative)
		}
		return spec.Mount{MountedPlace: v.locate(p), CreatesSource: entry.CreatesSource()}
	case entry.Type != types.VolumeTypeVolume:
		return spec.Mount{MountedPlace: p, Kind: spec.Transient}
	case entry.Source == "":
		return spec.Mount{MountedPlace: p, Kind: spec.Inherited}
	}
	wanted := s.Volume(entry.Source)
	p.Volume, p.Subpath = wanted.Name, entry.Volume.Subpath
	p = v.locate(p)
	p.IsSystem = p.IsSystem || wanted.IsInMemory()
	if wanted.BoundPath() != "" && p.Source == "" { // it does not exist yet
		p.Path = PathOf(state.Volume{Resource: wanted}, p.Subpath)
	}
	return spec.Mount{MountedPlace: p}
}
