// Package spec turns what people ask of a container, in the words of Docker's API, into the
// configuration that an OCI runtime takes. It looks at device files and changes nothing: the
// engine finds files, users and networks, and gives them as values.
package spec

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// An Input is all that a container's configuration depends on.
type Input struct {
	ID       string
	Config   *container.Config // with what the image says filled in
	Host     *container.HostConfig
	Args     []string // program and arguments
	Rootfs   string
	Hostname string
	User     specs.User
	Mounts   []specs.Mount // volumes, bind mounts, and the engine's own files such as /etc/hosts

	// Paths of namespaces to join; "" is one of its own, "host" the machine's.
	Network, PID, IPC, UTS string

	Cgroup   string // path or, for systemd, slice:prefix:name
	CgroupV2 bool
	Allowed  []string // capabilities that this machine can give at all: the bounding set
	Ambient  []string // capabilities that users other than root keep
	AppArmor string   // profile; "" where the kernel has none
	Seccomp  string   // default profile, as in --security-opt seccomp=; "" for the built-in one

	UserNamespace bool // the engine adds one, so capabilities do not reach the host
	Pod           bool // the container is a pod's; see PodResources
}

func invalid(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

// Make returns the configuration. Its errors are about what was asked for.
func Make(in Input) (*specs.Spec, error) {
	if err := checkSystem(in); err != nil {
		return nil, err
	}
	capabilities, err := Capabilities(in.Host, in.Allowed)
	if err != nil {
		return nil, err
	}
	if IsSystem(in.Host) {
		capabilities = systemCapabilities(in, capabilities)
	}
	security, err := parseSecurity(in.Host.SecurityOpt)
	if err != nil {
		return nil, err
	}
	limits, err := rlimits(in.Host.Ulimits)
	if err != nil {
		return nil, err
	}
	cwd := cmp.Or(in.Config.WorkingDir, "/")
	if !path.IsAbs(cwd) {
		return nil, invalid("the working directory '%s' is invalid, it needs to be an absolute path", cwd)
	}
	s := &specs.Spec{
		Version: specs.Version, Domainname: in.Config.Domainname, Annotations: annotations(in),
		Root: &specs.Root{Path: in.Rootfs, Readonly: in.Host.ReadonlyRootfs},
		Process: &specs.Process{
			Terminal: in.Config.Tty, User: in.User, Args: in.Args, Cwd: cwd, Env: environment(in),
			NoNewPrivileges: security.noNewPrivileges, Rlimits: limits, ApparmorProfile: in.AppArmor,
			Capabilities: &specs.LinuxCapabilities{Bounding: capabilities, Effective: capabilities, Permitted: capabilities},
		},
		Linux: &specs.Linux{CgroupsPath: in.Cgroup, Sysctl: maps.Clone(in.Host.Sysctls), Namespaces: namespaces(in)},
	}
	s.Process.User.Umask = in.Host.Umask
	if in.UTS != "host" {
		s.Hostname = in.Hostname
	}
	// Users other than root lose the permitted set at execve. Until then it must be there, or
	// no-new-privileges would keep file capabilities from them.
	for _, name := range in.Ambient {
		if c := s.Process.Capabilities; slices.Contains(capabilities, name) {
			c.Ambient, c.Inheritable = append(c.Ambient, name), append(c.Inheritable, name)
		}
	}
	if in.Host.OomScoreAdj != 0 {
		s.Process.OOMScoreAdj = &in.Host.OomScoreAdj
	}
	if size := in.Host.ConsoleSize; size[0] > 0 {
		s.Process.ConsoleSize = &specs.Box{Height: size[0], Width: size[1]}
	}
	s.Mounts = mounts(in, security)
	s.Linux.RootfsPropagation = propagation(s.Mounts)
	s.Linux.MaskedPaths, s.Linux.ReadonlyPaths = Paths(in.Host)
	translate := Resources
	if in.Pod {
		translate = PodResources
	}
	if s.Linux.Resources, err = translate(&in.Host.Resources, in.CgroupV2); err != nil {
		return nil, err
	}
	if pids := s.Linux.Resources.Pids; pids != nil && *pids.Limit < 0 {
		s.Linux.Resources.Pids = nil // there is no old limit to lift, and perhaps no controller
	}
	if err := devices(s, in.Host); err != nil {
		return nil, err
	}
	if in.Config.Tty && slices.ContainsFunc(in.Mounts, func(m specs.Mount) bool { return m.Destination == "/dev" }) {
		// The runtime opens the machine's /dev/console, to mount the terminal there.
		s.Linux.Resources.Devices = append(s.Linux.Resources.Devices, specs.LinuxDeviceCgroup{Allow: true, Type: "c", Major: new(int64(5)), Minor: new(int64(1)), Access: "r"})
	}
	if in.Host.Privileged && security.seccomp == "" {
		security.seccomp = unconfined
	}
	security.seccomp = cmp.Or(security.seccomp, in.Seccomp)
	if err := security.filter(s); err != nil {
		return nil, err
	}
	if builtin := security.seccomp == "" || security.seccomp == "builtin"; builtin && IsSystem(in.Host) && in.UserNamespace {
		// systemd sandboxes its services with it.
		s.Linux.Seccomp.Syscalls = append(s.Linux.Seccomp.Syscalls, specs.LinuxSyscall{Names: []string{"pivot_root"}, Action: specs.ActAllow})
	}
	return s, nil
}

// DefaultPath is where programs are looked for if nothing else is said.
const DefaultPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// environment gives a process what every one has, then what the image and the person set.
func environment(in Input) []string {
	env := []string{DefaultPath, "HOSTNAME=" + in.Hostname}
	if in.Config.Tty {
		env = append(env, "TERM=xterm")
	}
	if IsSystem(in.Host) {
		env = append(env, systemEnvironment(in)...)
	}
	return MergeEnv(env, in.Config.Env)
}

// MergeEnv returns base with the settings of over, which win. One without "=" takes its name
// away.
func MergeEnv(base, over []string) []string {
	merged := slices.Clone(base)
	for _, setting := range over {
		name, _, set := strings.Cut(setting, "=")
		at := slices.IndexFunc(merged, func(s string) bool { return strings.HasPrefix(s, name+"=") })
		switch {
		case at >= 0 && set:
			merged[at] = setting
		case at >= 0:
			merged = slices.Delete(merged, at, at+1)
		case set:
			merged = append(merged, setting)
		}
	}
	return merged
}

func namespaces(in Input) []specs.LinuxNamespace {
	list := []specs.LinuxNamespace{{Type: specs.MountNamespace}}
	for _, ns := range []struct {
		kind specs.LinuxNamespaceType
		path string
	}{{specs.NetworkNamespace, in.Network}, {specs.PIDNamespace, in.PID}, {specs.IPCNamespace, in.IPC}, {specs.UTSNamespace, in.UTS}} {
		if ns.path != "host" {
			list = append(list, specs.LinuxNamespace{Type: ns.kind, Path: ns.path})
		}
	}
	if mode := in.Host.CgroupnsMode; mode.IsPrivate() || mode == "" && in.CgroupV2 || IsSystem(in.Host) {
		list = append(list, specs.LinuxNamespace{Type: specs.CgroupNamespace})
	}
	return list
}

// Paths returns what of the kernel's files a container does not see, or cannot change.
func Paths(host *container.HostConfig) (masked, readonly []string) {
	if host.Privileged {
		return nil, nil
	}
	masked, readonly = host.MaskedPaths, host.ReadonlyPaths
	if masked == nil {
		masked = DefaultMasked()
	}
	if readonly == nil {
		readonly = DefaultReadonly()
	}
	return masked, readonly
}

// DefaultMasked is what a container does not see if nothing else is said: files that tell of
// the machine or steer it.
func DefaultMasked() []string {
	return []string{
		"/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/sched_debug",
		"/proc/scsi", "/proc/timer_list", "/proc/timer_stats", "/sys/devices/virtual/powercap", "/sys/firmware",
	}
}

// DefaultReadonly is what a container cannot change if nothing else is said.
func DefaultReadonly() []string {
	return []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}
}
