package spec

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// DefaultShm is the size of /dev/shm in bytes if nothing else is said.
const DefaultShm = 64 << 20

// propagation is what the root has to be for mounts to go from the machine to the container's
// volumes, and back; "" for the runtime's default.
func propagation(mounts []specs.Mount) (root string) {
	for _, m := range mounts {
		switch {
		case slices.Contains(m.Options, "rshared"), slices.Contains(m.Options, "shared"):
			return "rshared"
		case slices.Contains(m.Options, "rslave"), slices.Contains(m.Options, "slave"):
			root = "rslave"
		}
	}
	return root
}

// mounts returns the kernel's file systems, then the person's mounts, the ones nearer to the
// root first. A mount of the person's takes the place of one of ours.
func mounts(in Input, s security) []specs.Mount {
	shm := cmp.Or(in.Host.ShmSize, DefaultShm)
	system, cgroup := "ro", "ro"
	if in.Host.Privileged {
		system, cgroup = "rw", "rw"
	}
	if s.cgroups != "" {
		cgroup = map[string]string{"true": "rw", "false": "ro"}[s.cgroups]
	}
	list := []specs.Mount{
		{Destination: "/proc", Type: "proc", Source: "proc", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "strictatime", "mode=755", "size=65536k"}},
		{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}},
		{Destination: "/sys", Type: "sysfs", Source: "sysfs", Options: []string{"nosuid", "noexec", "nodev", system}},
		{Destination: "/sys/fs/cgroup", Type: "cgroup", Source: "cgroup", Options: []string{cgroup, "nosuid", "noexec", "nodev"}},
		{Destination: "/dev/mqueue", Type: "mqueue", Source: "mqueue", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/dev/shm", Type: "tmpfs", Source: "shm", Options: []string{"nosuid", "noexec", "nodev", "mode=1777", fmt.Sprintf("size=%d", shm)}},
	}
	if in.Host.IpcMode.IsNone() {
		list = list[:len(list)-1]
	}
	if IsSystem(in.Host) {
		list = systemMounts(in, list)
	}
	own := slices.Clone(in.Mounts)
	for target, options := range in.Host.Tmpfs {
		m := specs.Mount{Destination: path.Clean(target), Type: "tmpfs", Source: "tmpfs", Options: []string{"noexec", "nosuid", "nodev"}}
		for option := range strings.SplitSeq(options, ",") {
			if option == "" {
				continue
			}
			if opposite := strings.TrimPrefix(option, "no"); slices.Contains([]string{"exec", "suid", "dev"}, opposite) {
				m.Options = slices.DeleteFunc(m.Options, func(o string) bool { return o == "no"+opposite })
			}
			m.Options = append(m.Options, option)
		}
		own = append(own, m)
	}
	for _, m := range own {
		list = slices.DeleteFunc(list, func(ours specs.Mount) bool {
			return ours.Destination == m.Destination || m.Destination == "/dev" && strings.HasPrefix(ours.Destination, "/dev/")
		})
	}
	depth := func(m specs.Mount) int { return strings.Count(strings.TrimSuffix(m.Destination, "/"), "/") }
	slices.SortStableFunc(own, func(a, b specs.Mount) int {
		return cmp.Or(depth(a)-depth(b), strings.Compare(a.Destination, b.Destination))
	})
	return append(list, own...)
}
