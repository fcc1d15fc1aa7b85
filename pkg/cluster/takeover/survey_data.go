//go:build !client

package takeover

import (
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// This file surveys what the old system has mounted, and its containers. It reads only files, because
// an engine may be stopped, or hang.

// storage is what the kernel says about block devices and mounts.
type storage struct {
	devices []block.Device
	mounts  []mountinfo.Mount
}

func isMountOf(m mountinfo.Mount, d block.Device) bool {
	return m.Device == unix.Mkdev(d.Major, d.Minor) || m.Source == d.Path
}

func (st storage) deviceOf(m mountinfo.Mount) (block.Device, bool) {
	return lists.Find(st.devices, func(d block.Device) bool { return isMountOf(m, d) })
}

// mountBelow returns the mount that has a file.
func (st storage) mountBelow(file string) (closest mountinfo.Mount) {
	for _, m := range st.mounts {
		if (m.Path == "/" || isWithin(file, m.Path)) && len(m.Path) >= len(closest.Path) {
			closest = m
		}
	}
	return closest
}

// mounted leaves out the file systems without data of their own, and those that an engine has mounted.
func (st storage) mounted(fstab string) (all []mounted) {
	var seen []mountinfo.Mount
	table := mount.ParseTable(fstab)
	for _, m := range st.mounts {
		device, onDevice := st.deviceOf(m)
		options := strings.Split(m.Options+","+m.SuperOptions, ",")
		isPart := m.Root != "/" && !slices.Contains(options, "subvol="+m.Root)
		isRepeated := slices.ContainsFunc(seen, func(other mountinfo.Mount) bool { return other.Device == m.Device && other.Root == m.Root })
		isOwners := slices.ContainsFunc(table, func(e mount.Entry) bool { return path.Clean(e.Target) == m.Path })
		isTransient := !isOwners && isWithin(path.Dir(m.Path), "/proc", "/sys", "/dev", "/run", "/snap", "/var/lib/docker", "/var/lib/containers", "/var/lib/kubelet")
		if isPart || isRepeated || isTransient || holdsNoData(m.Type) || (!onDevice && !needsNoDevice(m.Type)) {
			continue
		}
		seen = append(seen, m)
		found := mounted{Path: m.Path, Source: m.Source, Type: m.Type, Device: device.Name}
		found.Options = slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(options, isImplied))))
		if device.Kind == "disk" || device.Kind == "part" {
			content, _ := device.Content() // without a UUID, the plan names it
			found.UUID = content.UUID
		}
		all = append(all, found)
	}
	for _, e := range table {
		isListed := slices.ContainsFunc(all, func(m mounted) bool { return m.Path == path.Clean(e.Target) })
		if !isListed && path.IsAbs(e.Target) && !holdsNoData(e.Type) {
			all = append(all, mounted{Path: e.Target, Source: e.Source, Type: e.Type})
		}
	}
	return all
}

func holdsNoData(fsType string) bool {
	return slices.Contains(strings.Fields("swap tmpfs proc sysfs devpts debugfs squashfs iso9660 udf udf,iso9660 fuse.lxcfs fuse.portal fuse.gvfsd-fuse"), fsType)
}

// needsNoDevice knows the file systems whose mounts name no block device, although they hold data.
func needsNoDevice(fsType string) bool {
	return strings.HasPrefix(fsType, "fuse.") || fsType == "zfs" || isShare(fsType)
}

// isImplied is true for the mount options that are defaults, or that another kernel may not know.
func isImplied(option string) bool {
	name, _, _ := strings.Cut(option, "=")
	return !slices.Contains(strings.Fields("ro noatime nosuid nodev noexec discard subvol compress compress-force usrquota grpquota prjquota uid gid"), name)
}

// swap leaves out zram, which is no part of a disk.
func (s Server) swap() (names []string) {
	for line := range strings.Lines(s.read("/proc/swaps")) {
		if name, _, _ := strings.Cut(line, " "); path.IsAbs(name) && !strings.HasPrefix(name, "/dev/zram") {
			names = append(names, name)
		}
	}
	return names
}

// glob takes and returns paths of the server.
func (s Server) glob(patterns ...string) (names []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(s.path(pattern)) // an invalid one matches nothing
		names = append(names, lists.Map(found, s.resolve)...)
	}
	return names
}

// resolve turns a path of this process into one of the server, without links.
func (s Server) resolve(name string) string {
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	return path.Join("/", strings.TrimPrefix(name, s.path("/")))
}

func (s Server) placeOf(dir string, st storage) location {
	real := s.resolve(s.path(dir))
	m := st.mountBelow(real)
	device, _ := st.deviceOf(m) // it may be on none
	return location{Path: real, Mount: m.Path, Device: device.Name, Exists: s.has(dir)}
}

func (s Server) workloads(st storage) (all []workload) {
	add := func(kind, name, dir string) {
		m := st.mountBelow(dir)
		device, _ := st.deviceOf(m)
		all = append(all, workload{Kind: kind, Name: name, Device: device.Name, IsShared: isShare(m.Type)})
	}
	addVolumes := func(kind, root string) {
		for _, dir := range s.glob(root + "/volumes/*") {
			name := path.Base(dir)
			if isAnonymous := len(name) == 64 && strings.Trim(name, "0123456789abcdef") == ""; isAnonymous {
				name = ""
			}
			if info, err := os.Stat(s.path(dir)); err == nil && info.IsDir() {
				add(kind, name, s.resolve(s.path(dir+"/_data")))
			}
		}
	}
	for _, root := range s.dockerRoots() {
		var bound []string
		for _, dir := range s.glob(root + "/containers/*") {
			name, dirs := s.dockerContainer(dir)
			add("containers of Docker", name, dir)
			bound = append(bound, dirs...)
		}
		addVolumes("volumes of Docker", root)
		for _, dir := range slices.Compact(slices.Sorted(slices.Values(bound))) {
			add("directories that its containers write to", dir, s.resolve(s.path(dir)))
		}
	}
	for _, root := range s.glob("/var/lib/containers/storage", "/home/*/.local/share/containers/storage") {
		for _, index := range s.glob(root + "/*-containers/containers.json") {
			var containers []struct{ Names []string }
			_ = json.Unmarshal([]byte(s.read(index)), &containers) // Podman cannot read it either
			for _, c := range containers {
				add("containers of Podman", strings.Join(c.Names, " "), index)
			}
		}
		addVolumes("volumes of Podman", root)
	}
	for _, plain := range []struct{ kind, patterns string }{
		{"containers of LXC", "/var/lib/lxc/* /var/lib/incus/containers/* /var/lib/lxd/containers/* /var/snap/lxd/common/lxd/containers/*"},
		{"containers of systemd-nspawn", "/var/lib/machines/[^.]*"},
		{"containers of nerdctl", "/var/lib/nerdctl/*/names/*/*"},
		{"volumes of nerdctl", "/var/lib/nerdctl/*/volumes/*/*"},
		{"disks of virtual machines", "/var/lib/libvirt/images/* /var/lib/vz/images/*/*"},
	} {
		for _, name := range s.glob(strings.Fields(plain.patterns)...) {
			add(plain.kind, path.Base(name), name)
		}
	}
	for _, dir := range s.glob("/var/log/pods/*") {
		add("pods of Kubernetes", path.Base(dir), "/var/lib/kubelet")
	}
	for _, dir := range s.glob("/var/lib/rancher/k3s/storage/*", "/opt/local-path-provisioner/*", "/var/snap/microk8s/common/default-storage/*") {
		add("volumes of Kubernetes", path.Base(dir), dir)
	}
	return all
}

func (s Server) dockerRoots() []string {
	var daemon struct {
		Root string `json:"data-root"`
	}
	_ = json.Unmarshal([]byte(s.read("/etc/docker/daemon.json")), &daemon) // most hosts have none
	roots := s.glob("/var/lib/docker", "/var/snap/docker/common/var-lib-docker", "/home/*/.local/share/docker")
	commandLine := s.read("/proc/" + s.read("/run/docker.pid") + "/cmdline")
	if option := regexp.MustCompile(`\x00--data-root[=\x00]([^\x00]+)`).FindStringSubmatch(commandLine); option != nil {
		daemon.Root = option[1]
	}
	if daemon.Root != "" {
		roots = append(roots, s.resolve(s.path(daemon.Root)))
	}
	return slices.Compact(slices.Sorted(slices.Values(roots)))
}

// dockerContainer returns a container's name, and the directories of the host that it may write to.
func (s Server) dockerContainer(dir string) (name string, bound []string) {
	var c struct {
		Name        string
		MountPoints map[string]struct {
			Type, Source string
			RW           bool
		}
	}
	_ = json.Unmarshal([]byte(s.read(dir+"/config.v2.json")), &c) // it still counts, without a name
	for _, m := range c.MountPoints {
		info, err := os.Stat(s.path(m.Source))
		isData := err == nil && info.IsDir() && !isWithin(m.Source, "/proc", "/sys", "/dev", "/run", "/var/run")
		if m.Type == "bind" && m.RW && isData {
			bound = append(bound, m.Source)
		}
	}
	return strings.TrimPrefix(c.Name, "/"), bound
}
