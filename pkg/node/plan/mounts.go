package plan

import (
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

// A mount is a mount unit or a line of fstab.
type mount struct {
	what, where, fsType string
	options             []string
}

func (m mount) hasOption(names ...string) bool {
	return slices.ContainsFunc(m.options, func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return slices.Contains(names, name)
	})
}

// mountSettings returns the [Mount] or [Automount] section of a unit.
func mountSettings(e change.Entry) map[string]string {
	settings := map[string]string{}
	for _, o := range unitOptions(e) {
		if o.Section == "Mount" || o.Section == "Automount" {
			settings[o.Name] = o.Value
		}
	}
	if where := settings["Where"]; where != "" {
		settings["Where"] = path.Clean(where)
	}
	return settings
}

// filesystemPath checks the path of an entry of storage.filesystems.
func (p *planner) filesystemPath(at position, given string) {
	name, ok := p.place(at, given, true)
	if !ok || !p.checkNotInUse(at, name) || !p.checkDockerDisk(at, given) {
		return
	}
	standard, _ := p.Image.Lookup(name)
	newInEtc := within(name, "/etc") && standard.Kind == change.Absent
	if !within(name, "/var", "/mnt", "/media") && !newInEtc {
		p.Errorf(at, "%s is in use before other disks are mounted; choose a directory below /mnt or /var/lib", name)
		return
	}
	p.lintUnread(at, name)
}

// dockerRoot is where a new boxd stores its data if a disk is mounted there. Otherwise it is a
// link to /var/lib/boxd.
const dockerRoot = "/var/lib/docker"

// checkDockerDisk refuses a mount that would follow that link, and hide the node's containers.
func (p *planner) checkDockerDisk(at position, where string) bool {
	if path.Clean(where) != dockerRoot {
		return true
	}
	if real, ok := p.resolveQuietly(dockerRoot, true); ok && real != dockerRoot {
		p.Errorf(at, "this node has its containers in %s, and a disk at %s would hide them; copy them to the disk, and mount that at %[1]s", real, dockerRoot)
		return false
	}
	return true
}

// checkNotInUse refuses a mount point that init has mounted, or that holds the node's state.
// systemd would take the first for done, and the second would hide /etc's changes.
func (p *planner) checkNotInUse(at position, name string) bool {
	switch {
	case name == "/var":
		p.Errorf(at, "/var is in use: it is the partition STATE already; mount a directory below it, such as /var/lib/boxd for containers")
	case within("/var/lib/corebox", name), slices.Contains([]string{"/", "/etc", "/usr", "/mnt", "/media"}, name):
		p.Errorf(at, "%s is in use before other disks are mounted; choose a directory below /mnt or /var/lib", name)
	default:
		return true
	}
	return false
}

// lintUnmounted warns of a filesystem with a path that nothing mounts after provisioning.
func (p *planner) lintUnmounted() {
	for i, f := range p.config.Storage.Filesystems {
		where, ok := p.resolveQuietly(valueOr(f.Path, ""), true)
		at := p.entry("storage.filesystems", i)("path")
		if !ok || p.FailedAt(at) || p.hasUnit(at, mountUnitName(where, ".mount")) || p.mentions(path.Clean(*f.Path), where) {
			continue
		}
		p.Warnf(at, "%s will not be on %s, because nothing mounts it; add 'with_mount_unit: true'", *f.Path, f.Device)
	}
}

func (p *planner) lintMountUnit(at position, name string, e change.Entry) {
	settings := mountSettings(e)
	m := mount{settings["What"], settings["Where"], settings["Type"], strings.Split(settings["Options"], ",")}
	if !path.IsAbs(m.where) || strings.Contains(m.where, "%") { // systemd derives it from the unit's name
		return
	}
	if want := mountUnitName(m.where, path.Ext(name)); path.Base(name) != want {
		p.Warnf(at, "systemd will not load the unit: for Where=%s its name must be %s", m.where, want)
	}
	if !p.checkDockerDisk(at, m.where) {
		return
	}
	if real, ok := p.resolveQuietly(m.where, true); ok && real != m.where {
		p.Errorf(at, "a mount point cannot go through a link; write %s, or list the unit in systemd.units", real)
		return
	}
	p.lintMount(at, m)
}

func (p *planner) lintFstab(at position, e change.Entry) {
	for line := range strings.Lines(string(e.Data)) {
		f := strings.Fields(line)
		if len(f) < 3 || f[0][0] == '#' {
			continue
		}
		m := mount{f[0], f[1], f[2], strings.Split(append(f, "")[3], ",")}
		if unitset.IsAPIMount(m.where) && len(f) > 3 && f[3] != "defaults" {
			p.Warnf(at, "the options for %s are ignored: systemd mounts it by itself; use a service that runs 'mount -o remount,...'", m.where)
		}
		if path.IsAbs(m.where) && m.fsType != "swap" {
			p.lintMount(at, m)
		}
		if m.fsType == "swap" && p.cannotExist(m.what) {
			p.warnReadOnly(at, "the swap file", m.what)
		}
		onDevice := strings.HasPrefix(m.what, "/dev/") || strings.Contains(m.what, "=")
		stopsBoot := onDevice && m.fsType != "swap" && !m.hasOption("nofail", "noauto", "x-systemd.automount", "_netdev")
		if stopsBoot {
			p.Warnf(at, "the node boots into emergency mode if %s is missing; add the option nofail", m.what)
		}
	}
}

// lintMount checks that a mount can be made, and that something uses it.
func (p *planner) lintMount(at position, m mount) {
	listed := slices.ContainsFunc(p.config.Storage.Filesystems, func(f types.Filesystem) bool {
		where, _ := p.resolveQuietly(valueOr(f.Path, ""), true)
		return where == m.where
	})
	if !listed { // filesystemPath has checked the others
		p.lintMountPoint(at, m.where)
	}
	p.lintMountType(at, m)
}

func (p *planner) lintMountPoint(at position, given string) {
	name, ok := p.resolve(at, given, true)
	if !ok || !p.checkNotInUse(at, name) || !p.checkDockerDisk(at, given) {
		return
	}
	exists := p.lookup(at, name).Kind != change.Absent
	switch {
	case exists || writable(name) || within(name, "/dev", "/proc", "/sys", "/efi"):
		p.lintUnread(at, name)
	case within(name, "/usr"): // the model does not know all of its directories
		p.Warnf(at, "the mount point %s cannot be created, because /usr is read-only", given)
	default:
		p.Errorf(at, "the mount point %s cannot be created on the read-only root; choose a directory below /mnt, /media, /srv or /var", given)
	}
}

// lintMountType warns of a mount that needs a mount.TYPE helper or a driver.
func (p *planner) lintMountType(at position, m mount) {
	base, _, _ := strings.Cut(m.fsType, ".")
	needsHelper := false
	switch base {
	case "nfs", "nfs4": // the kernel's client needs the helper only to find the server's address
		needsHelper = !m.hasOption("addr") && p.lacks(at, "mount.nfs")
	case "cifs", "smb3":
		server, _, _ := strings.Cut(strings.TrimLeft(m.what, "/"), "/")
		_, notAddress := netip.ParseAddr(server)
		needsLookup := notAddress != nil && !m.hasOption("ip", "addr")
		if needsLookup || m.hasOption("credentials", "cred") {
			p.Warnf(at, "%s will not be mounted: the image has no mount.cifs; give the options ip=, username= and password=", m.where)
		}
	case "fuse", "fuseblk", "glusterfs", "sshfs", "davfs", "efs":
		needsHelper = true
	case "zfs", "ntfs", "ntfs3", "ntfs-3g", "exfat", "f2fs", "vboxsf", "lustre":
		if !hasModule(base) {
			p.Warnf(at, "%s will not be mounted: the default image has no driver for %s", m.where, base)
		}
	}
	if needsHelper {
		p.Warnf(at, "%s will not be mounted: the image has no mount.%s", m.where, base)
	}
}
