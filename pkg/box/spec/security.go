package spec

import (
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// unconfined is what people write to do without a filter or profile.
const unconfined = "unconfined"

// DefaultCapabilities are what a container has if nothing else is said; Docker's.
func DefaultCapabilities() []string {
	return []string{
		"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FSETID", "CAP_FOWNER", "CAP_MKNOD", "CAP_NET_RAW", "CAP_SETGID", "CAP_SETUID",
		"CAP_SETFCAP", "CAP_SETPCAP", "CAP_NET_BIND_SERVICE", "CAP_SYS_CHROOT", "CAP_KILL", "CAP_AUDIT_WRITE",
	}
}

// Capabilities returns what is asked for, out of what this machine can give.
func Capabilities(host *container.HostConfig, allowed []string) ([]string, error) {
	if host.Privileged {
		return allowed, nil
	}
	add, addAll := normal(host.CapAdd)
	drop, dropAll := normal(host.CapDrop)
	for _, list := range []struct {
		option string
		names  []string
	}{{"CapAdd", add}, {"CapDrop", drop}} {
		for _, name := range list.names {
			if !known(name) {
				return nil, invalid("invalid %s: unknown capability: %q", list.option, name)
			}
		}
	}
	have := DefaultCapabilities()
	if addAll {
		have = slices.Clone(allowed)
	} else if dropAll {
		have = nil
	}
	have = lists.AppendNew(have, add...)
	return slices.DeleteFunc(have, func(name string) bool {
		return slices.Contains(drop, name) && !(dropAll && slices.Contains(add, name)) || !slices.Contains(allowed, name)
	}), nil
}

func normal(names []string) (list []string, all bool) {
	for _, name := range names {
		name = strings.ToUpper(name)
		if name == "ALL" {
			all = true
			continue
		}
		list = append(list, "CAP_"+strings.TrimPrefix(name, "CAP_"))
	}
	return list, all
}

// known says whether the kernel has had a capability of this name (linux/capability.h).
func known(name string) bool {
	return slices.Contains(strings.Fields(`CAP_CHOWN CAP_DAC_OVERRIDE CAP_DAC_READ_SEARCH CAP_FOWNER CAP_FSETID CAP_KILL CAP_SETGID
		CAP_SETUID CAP_SETPCAP CAP_LINUX_IMMUTABLE CAP_NET_BIND_SERVICE CAP_NET_BROADCAST CAP_NET_ADMIN CAP_NET_RAW CAP_IPC_LOCK
		CAP_IPC_OWNER CAP_SYS_MODULE CAP_SYS_RAWIO CAP_SYS_CHROOT CAP_SYS_PTRACE CAP_SYS_PACCT CAP_SYS_ADMIN CAP_SYS_BOOT CAP_SYS_NICE
		CAP_SYS_RESOURCE CAP_SYS_TIME CAP_SYS_TTY_CONFIG CAP_MKNOD CAP_LEASE CAP_AUDIT_WRITE CAP_AUDIT_CONTROL CAP_SETFCAP
		CAP_MAC_OVERRIDE CAP_MAC_ADMIN CAP_SYSLOG CAP_WAKE_ALARM CAP_BLOCK_SUSPEND CAP_AUDIT_READ CAP_PERFMON CAP_BPF
		CAP_CHECKPOINT_RESTORE`), name)
}

// security is what --security-opt says.
type security struct {
	noNewPrivileges bool
	seccomp         string // unconfined, a profile as JSON, or "" for the default
	cgroups         string // "true" for writable, "false" for not, "" for what privileged says
}

func parseSecurity(options []string) (s security, err error) {
	for _, option := range options {
		name, value, found := strings.Cut(option, "=")
		if !found {
			name, value, found = strings.Cut(option, ":") // as it was written long ago
		}
		switch {
		case name == "no-new-privileges" && !found:
			s.noNewPrivileges = true
		case name == "no-new-privileges":
			if s.noNewPrivileges, err = strconv.ParseBool(value); err != nil {
				return s, invalid("invalid --security-opt 2: %q", option)
			}
		case name == "seccomp" && found:
			s.seccomp = value
		case name == "apparmor" && found, name == "label", name == "systempaths":
			// apparmor and label are for kernels that have them; the client turns systempaths into paths
		case name == "writable-cgroups" && !found:
			s.cgroups = "true"
		case name == "writable-cgroups" && (value == "true" || value == "false"):
			s.cgroups = value
		default:
			return s, invalid("invalid --security-opt 2: %q", option)
		}
	}
	return s, nil
}

// filter sets the system calls that the container may make.
func (s security) filter(spec *specs.Spec) (err error) {
	switch s.seccomp {
	case unconfined:
		return nil
	case "", "builtin":
		spec.Linux.Seccomp, err = seccomp.GetDefaultProfile(spec)
	default:
		if spec.Linux.Seccomp, err = seccomp.LoadProfile(s.seccomp, spec); err != nil {
			return invalid("cannot use the seccomp profile: %v", err)
		}
		dropUnusedErrnos(spec.Linux.Seccomp)
	}
	return err
}

// dropUnusedErrnos is for Docker's profile with another default action, such as SCMP_ACT_LOG. That still has
// its errno, which libcontainer refuses for an action that returns none. A profile without rules is nil.
func dropUnusedErrnos(profile *specs.LinuxSeccomp) {
	if profile == nil {
		return
	}
	returnsErrno := func(action specs.LinuxSeccompAction) bool {
		return action == specs.ActErrno || action == specs.ActTrace
	}
	if !returnsErrno(profile.DefaultAction) {
		profile.DefaultErrnoRet = nil
	}
	for i, call := range profile.Syscalls {
		if !returnsErrno(call.Action) {
			profile.Syscalls[i].ErrnoRet = nil
		}
	}
}
