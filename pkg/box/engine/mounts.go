package engine

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

func wrong(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

// mountPoints reads what a request says of volumes and folders of the machine. The
// volumes are made later, see makeVolumes.
func (e *Engine) mountPoints(r *Record, donors []donor) ([]container.MountPoint, error) {
	if err := checkMounts(r.Host.Mounts); err != nil {
		return nil, err
	}
	var points []container.MountPoint
	for _, bind := range r.Host.Binds {
		p, err := e.parseBind(bind)
		if err != nil {
			return nil, err
		}
		if hasTmpfs(r.Host, p.Destination) {
			return nil, wrong("Duplicate mount point: %s", p.Destination)
		}
		points = append(points, p)
	}
	for _, m := range r.Host.Mounts {
		p := container.MountPoint{Type: m.Type, Source: m.Source, Destination: path.Clean(m.Target), RW: !m.ReadOnly}
		switch m.Type {
		case mount.TypeTmpfs:
			continue // spec makes it
		case mount.TypeImage:
			var err error
			if p, err = e.imagePoint(r.ID, m); err != nil {
				return nil, err
			}
		case mount.TypeVolume:
			if o := m.VolumeOptions; o != nil && o.DriverConfig != nil && o.DriverConfig.Name != "" && o.DriverConfig.Name != "local" {
				return nil, errdefs.ErrNotFound.WithMessage(fmt.Sprintf("error looking up volume plugin %s: plugin %q not found", o.DriverConfig.Name, o.DriverConfig.Name))
			}
			p.Name, p.Driver, p.Mode = m.Source, "local", shared
			if p.Name == "" {
				p.Name = NewID()
			}
			if o := m.VolumeOptions; o != nil && o.Subpath != "" {
				r.Parts = with(r.Parts, p.Destination, o.Subpath)
			}
		case mount.TypeBind:
			p.Propagation = mount.PropagationRPrivate
			if m.BindOptions != nil && m.BindOptions.Propagation != "" {
				p.Propagation = m.BindOptions.Propagation
			}
			p.Source = hostpath.Resolve(p.Source)
			if _, err := os.Stat(p.Source); err != nil && !makesSource(r, p.Destination) && p.Source != hostpath.Timezone {
				return nil, wrong("invalid mount config for type %q: bind source path does not exist: %s", m.Type, m.Source)
			}
		default:
			return nil, wrong("invalid mount config for type %q: mount type unknown", m.Type)
		}
		points = append(points, p)
	}
	points = append(points, e.volumesFrom(r, donors, points)...)
	for target := range r.Config.Volumes {
		if target = path.Join("/", target); !taken(points, target) && !hasTmpfs(r.Host, target) {
			r.Anonymous = append(r.Anonymous, target)
			points = append(points, container.MountPoint{Type: mount.TypeVolume, Name: NewID(), Destination: target, Driver: "local", RW: true})
		}
	}
	for i, p := range points {
		if !path.IsAbs(p.Destination) || p.Destination == "/" {
			return nil, wrong("invalid volume specification: '%s': invalid mount path: must be absolute and not '/'", p.Destination)
		}
		if taken(points[:i], p.Destination) {
			return nil, wrong("Duplicate mount point: %s", p.Destination)
		}
	}
	for i, p := range points {
		if p.Type == mount.TypeVolume {
			points[i].Source = e.Volumes.Path(p.Name)
		}
		if err := e.followDataRoot(r, &points[i]); err != nil {
			return nil, err
		}
	}
	return points, nil
}

// shared is how Docker shows volumes that a person asked for: their label fits all containers.
const shared = "z"

func taken(points []container.MountPoint, target string) bool {
	return slices.ContainsFunc(points, func(p container.MountPoint) bool { return p.Destination == target })
}

func hasTmpfs(host *container.HostConfig, target string) bool {
	for place := range host.Tmpfs {
		if path.Clean(place) == target {
			return true
		}
	}
	return slices.ContainsFunc(host.Mounts, func(m mount.Mount) bool { return m.Type == mount.TypeTmpfs && path.Clean(m.Target) == target })
}

// A donor is a container that --volumes-from names.
type donor struct {
	Record
	readOnly bool
}

func (e *Engine) donors(host *container.HostConfig) (donors []donor, err error) {
	for _, text := range host.VolumesFrom {
		name, mode, _ := strings.Cut(text, ":")
		if !slices.Contains([]string{"", "rw", "ro", "z", "Z"}, mode) {
			return nil, wrong("invalid mode: %s", mode)
		}
		c, err := e.Find(name)
		if err != nil {
			return nil, wrong("%v", err)
		}
		donors = append(donors, donor{c.Record(), mode == "ro"})
	}
	return donors, nil
}

// volumesFrom returns the volumes and folders of other containers that a new one wants, too, where
// it has none of its own. Of two at one place the later counts.
func (e *Engine) volumesFrom(r *Record, donors []donor, own []container.MountPoint) (points []container.MountPoint) {
	for _, from := range donors {
		for _, p := range from.Mounts {
			if taken(own, p.Destination) || hasTmpfs(r.Host, p.Destination) {
				continue
			}
			r.Parts = with(r.Parts, p.Destination, from.Parts[p.Destination])
			if p.Type == mount.TypeImage {
				p.Source = e.partPath(r.ID, p.Destination)
			}
			p.RW = p.RW && !from.readOnly
			r.Anonymous = slices.DeleteFunc(r.Anonymous, func(earlier string) bool { return earlier == p.Destination })
			if from.unnamed(p) {
				r.Anonymous = append(r.Anonymous, p.Destination)
			}
			points = slices.DeleteFunc(points, func(earlier container.MountPoint) bool { return earlier.Destination == p.Destination })
			points = append(points, p)
		}
	}
	return points
}

// unnamed reports whether the container got a volume without naming it. Only such a volume goes
// with it, whatever the volume's name and labels are.
func (r *Record) unnamed(p container.MountPoint) bool {
	if p.Type != mount.TypeVolume {
		return false
	}
	if source, requested := r.source(p); requested {
		return source == ""
	}
	// It is from Config.Volumes or from a donor. An old record does not say which, or how the donor got it.
	return len(r.Host.VolumesFrom) == 0 || slices.Contains(r.Anonymous, p.Destination)
}

// source returns what Host.Binds or Host.Mounts names for a mount, if either has it.
func (r *Record) source(p container.MountPoint) (source string, requested bool) {
	for _, bind := range r.Host.Binds {
		fields := strings.Split(bind, ":")
		if len(fields) == 1 {
			fields = []string{"", bind}
		}
		if path.Clean(fields[1]) == p.Destination {
			return fields[0], true
		}
	}
	for _, m := range r.Host.Mounts {
		if path.Clean(m.Target) == p.Destination {
			return m.Source, true
		}
	}
	return "", false
}

func volumeOptions(r *Record, target string) mount.VolumeOptions {
	for _, m := range r.Host.Mounts {
		if path.Clean(m.Target) == target && m.VolumeOptions != nil {
			return *m.VolumeOptions
		}
	}
	return mount.VolumeOptions{}
}

// parseBind reads TARGET or SOURCE:TARGET[:OPTIONS], where SOURCE is a folder or the name of a volume.
func (e *Engine) parseBind(bind string) (p container.MountPoint, err error) {
	fields := strings.Split(bind, ":")
	if len(fields) == 1 && path.IsAbs(bind) {
		fields = []string{NewID(), bind}
	}
	if len(fields) < 2 || len(fields) > 3 || fields[0] == "" {
		return p, wrong("invalid volume specification: '%s'", bind)
	}
	p = container.MountPoint{Type: mount.TypeBind, Source: fields[0], Destination: path.Clean(fields[1]), RW: true}
	if !path.IsAbs(fields[0]) {
		if !namePattern().MatchString(fields[0]) {
			return p, wrong("%q includes invalid characters for a local volume name, only \"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed. If you intended to pass a host directory, use absolute path", fields[0])
		}
		p.Type, p.Name, p.Driver, p.Source, p.Mode = mount.TypeVolume, fields[0], "local", "", shared
	} else {
		p.Source, p.Propagation = hostpath.Resolve(p.Source), mount.PropagationRPrivate
	}
	if len(fields) < 3 {
		return p, nil
	}
	p.Mode = fields[2]
	for option := range strings.SplitSeq(fields[2], ",") {
		switch {
		case option == "ro":
			p.RW = false
		case slices.Contains(mount.Propagations, mount.Propagation(option)):
			p.Propagation = mount.Propagation(option)
		case !slices.Contains([]string{"rw", "z", "Z", "nocopy", "consistent", "cached", "delegated"}, option):
			return p, wrong("invalid mode: %s", fields[2])
		}
	}
	return p, checkBindMode(p)
}

// volumeMounts returns mount points in the runtime's words.
func (e *Engine) volumeMounts(r *Record) (mounts []specs.Mount) {
	for _, p := range r.Mounts {
		if r.Parts[p.Destination] != "" {
			p.Source = e.partPath(r.ID, p.Destination)
		}
		// Never "rw": the runtime would mount it anew, without the machine's ro, nosuid, nodev and noexec.
		options := []string{"rbind", string(cmp.Or(p.Propagation, mount.PropagationRPrivate))}
		o := bindOptions(r, p.Destination)
		if o.NonRecursive {
			options[0] = "bind"
		}
		if !p.RW {
			options = append(options, readOnly(o))
		}
		mounts = append(mounts, specs.Mount{Destination: p.Destination, Type: "bind", Source: p.Source, Options: options})
	}
	for _, m := range r.Host.Mounts {
		if m.Type != mount.TypeTmpfs {
			continue
		}
		options := []string{"nosuid", "nodev", "noexec"}
		if m.ReadOnly {
			options = append(options, "ro")
		}
		if o := m.TmpfsOptions; o != nil && o.SizeBytes > 0 {
			options = append(options, fmt.Sprintf("size=%d", o.SizeBytes))
		}
		if o := m.TmpfsOptions; o != nil && o.Mode != 0 {
			options = append(options, fmt.Sprintf("mode=%o", o.Mode))
		}
		if o := m.TmpfsOptions; o != nil && slices.ContainsFunc(o.Options, func(option []string) bool { return slices.Equal(option, []string{"exec"}) }) {
			options = slices.DeleteFunc(options, func(option string) bool { return option == "noexec" })
		}
		mounts = append(mounts, specs.Mount{Destination: path.Clean(m.Target), Type: "tmpfs", Source: "tmpfs", Options: options})
	}
	return mounts
}

// memoryPath is where the shared memory of a container is mounted that others may join.
func (e *Engine) memoryPath(id string) string { return filepath.Join(e.run(id), "shm") }

// sharedMemory returns the mount of /dev/shm if it is not the container's alone: it goes with
// the IPC namespace.
func (e *Engine) sharedMemory(r *Record) ([]specs.Mount, error) {
	from := ""
	switch mode := r.Host.IpcMode; {
	case mode.IsHost():
		from = "/dev/shm"
	case mode.IsContainer():
		c, err := e.Find(mode.Container())
		if err != nil {
			return nil, err
		}
		from = e.memoryPath(c.Record().ID)
		if _, err := os.Stat(from); err != nil {
			if other := c.Record(); !other.Host.IpcMode.IsHost() {
				return nil, wrong("failed to join IPC namespace: container %s: non-shareable IPC (hint: use IpcMode:shareable for the donor container)", other.ID)
			}
			return nil, nil
		}
	case mode.IsShareable():
		from = e.memoryPath(r.ID)
		if err := os.Mkdir(from, 0o700); err != nil {
			return nil, err
		}
		size := cmp.Or(r.Host.ShmSize, spec.DefaultShm)
		if err := unix.Mount("shm", from, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, fmt.Sprintf("mode=1777,size=%d", size)); err != nil {
			return nil, fmt.Errorf("cannot mount the container's /dev/shm: %w", err)
		}
	default:
		return nil, nil
	}
	return []specs.Mount{{Destination: "/dev/shm", Type: "bind", Source: from, Options: []string{"rbind", "rprivate"}}}, nil
}

// readOnly returns the runtime's option for a bind mount that cannot be written.
func readOnly(o mount.BindOptions) string {
	if !o.ReadOnlyNonRecursive && (o.ReadOnlyForceRecursive || canFreeze()) {
		return "rro"
	}
	return "ro"
}

// makesSource says whether the machine's folder for a bind mount is made when it is missing: with -v
// it is, with --mount only on request.
func makesSource(r *Record, target string) bool {
	return bindOptions(r, target).CreateMountpoint || !slices.ContainsFunc(r.Host.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == target })
}

func bindOptions(r *Record, target string) mount.BindOptions {
	for _, m := range r.Host.Mounts {
		if path.Clean(m.Target) == target && m.BindOptions != nil {
			return *m.BindOptions
		}
	}
	return mount.BindOptions{}
}

// canFreeze says whether the kernel can make all that is mounted below a folder read-only, too:
// since Linux 5.12.
var canFreeze = sync.OnceValue(func() bool {
	return !errors.Is(unix.MountSetattr(-1, "", unix.AT_EMPTY_PATH, &unix.MountAttr{}), unix.ENOSYS)
})
