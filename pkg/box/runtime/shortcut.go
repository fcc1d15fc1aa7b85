package runtime

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/userns"
	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runtime-spec/specs-go"
	libseccomp "github.com/seccomp/libseccomp-golang"
	"golang.org/x/sys/unix"
)

// What Launch.Shortcuts does; docs/adr/0015-shortcuts.md says why.

// joinCalls makes one call of all that a rule allows, which libcontainer would otherwise write and
// read as 350 objects. Rules that forbid stay as they are: a program that does not know such a name
// skips it, and that must never allow more.
func joinCalls(filter *specs.LinuxSeccomp) {
	if filter == nil {
		return
	}
	for i, rule := range filter.Syscalls {
		if rule.Action == specs.ActAllow && len(rule.Names) > 1 {
			filter.Syscalls[i].Names = []string{libseccomp.Group(rule.Names)}
		}
	}
}

// deferMounts takes the plain mounts from the end of a configuration, and the devices in /dev, and
// makes them in a hook: in their order, and at the moment when libcontainer would have. The hook puts
// them back BEFORE the state is written, where criu has to find them.
func deferMounts(config *configs.Config) {
	ns := config.Namespaces
	if !ns.IsPrivate(configs.NEWNS) || ns.Contains(configs.NEWUSER) || userns.RunningInUserNS() || config.MountLabel != "" || len(config.Hooks) > 0 ||
		unix.MountSetattr(-1, "", 0, &unix.MountAttr{}) != nil { // before Linux 5.12
		return
	}
	mounts, devices := config.Mounts, config.Devices
	for _, d := range devices {
		if filepath.Dir(d.Path) != "/dev" {
			return
		}
	}
	first := firstPlain(config)
	if first == len(mounts) {
		return
	}
	config.Mounts, config.Devices = mounts[:first], nil
	config.Hooks = configs.Hooks{configs.CreateRuntime: {configs.NewFunctionHook(func(s *specs.State) error {
		config.Mounts, config.Devices, config.Hooks = mounts, devices, nil
		if err := furnish(s.Pid, config, mounts[first:]); err != nil {
			return fmt.Errorf("cannot prepare the container's files: %w", err)
		}
		return nil
	})}}
}

// firstPlain returns from where on all mounts are for furnish: none, unless /dev is new and the image
// has no link on the way to any. What a link leads to is for libcontainer to judge.
func firstPlain(config *configs.Config) (first int) {
	mounts := config.Mounts
	dev := slices.IndexFunc(mounts, func(m *configs.Mount) bool { return m.Destination == "/dev" && m.Device == "tmpfs" })
	root, err := unix.Open(config.Rootfs, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return len(mounts)
	}
	defer unix.Close(root)
	for i, m := range mounts {
		fd, err := beneath(root, m.Destination)
		if err == nil {
			unix.Close(fd)
		}
		covered := slices.ContainsFunc(mounts[:i], func(above *configs.Mount) bool { // so the image says nothing about its way
			return strings.HasPrefix(m.Destination+"/", above.Destination+"/") && (above.IsBind() || !usual(m))
		})
		if dev < 0 || covered || err != nil && err != unix.ENOENT || m.Destination != filepath.Join("/", m.Destination) || m.Destination == "/" {
			return len(mounts)
		}
		if !plain(config, m) {
			first = i + 1
		}
	}
	return first
}
