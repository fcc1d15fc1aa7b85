package spec

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// The lists are Docker's, and are spelt out so that a change to the defaults fails here.
func TestDefaultConfinement(t *testing.T) {
	const capabilities = "CAP_AUDIT_WRITE CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_MKNOD CAP_NET_BIND_SERVICE " +
		"CAP_NET_RAW CAP_SETFCAP CAP_SETGID CAP_SETPCAP CAP_SETUID CAP_SYS_CHROOT"
	s, err := Make(Input{
		Config: &container.Config{}, Host: &container.HostConfig{}, Args: []string{"/x"}, CgroupV2: true, AppArmor: "profile",
		Allowed: append(DefaultCapabilities(), "CAP_SYS_ADMIN", "CAP_SYS_MODULE", "CAP_DAC_READ_SEARCH"), Ambient: []string{"CAP_SYS_ADMIN"},
	})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(what string, got []string, want string) {
		t.Helper()
		if got := strings.Join(slices.Sorted(slices.Values(got)), " "); got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
	c := s.Process.Capabilities
	expect("bounding", c.Bounding, capabilities)
	expect("permitted", c.Permitted, capabilities)
	expect("ambient and inheritable", slices.Concat(c.Ambient, c.Inheritable), "")
	expect("AppArmor", []string{s.Process.ApparmorProfile}, "profile")
	expect("masked", s.Linux.MaskedPaths, "/proc/acpi /proc/asound /proc/interrupts /proc/kcore /proc/keys /proc/latency_stats /proc/sched_debug "+
		"/proc/scsi /proc/timer_list /proc/timer_stats /sys/devices/virtual/powercap /sys/firmware")

	readOnly := s.Linux.ReadonlyPaths
	for _, m := range s.Mounts {
		if slices.Contains(m.Options, "ro") {
			readOnly = append(readOnly, m.Destination)
		}
	}
	expect("read-only", readOnly, "/proc/bus /proc/fs /proc/irq /proc/sys /proc/sysrq-trigger /sys /sys/fs/cgroup")

	var namespaces []string
	for _, ns := range s.Linux.Namespaces {
		namespaces = append(namespaces, string(ns.Type)+ns.Path)
	}
	expect("namespaces", namespaces, "cgroup ipc mount network pid uts")

	if rules := s.Linux.Resources.Devices; !slices.Equal(rules, []specs.LinuxDeviceCgroup{{Access: "rwm"}}) || len(s.Linux.Devices) > 0 {
		t.Errorf("the devices are %v, with the rules %v", s.Linux.Devices, rules)
	}
	if s.Linux.Seccomp == nil || s.Linux.Seccomp.DefaultAction != specs.ActErrno {
		t.Fatal("the seccomp filter does not refuse by default")
	}
	for _, rule := range s.Linux.Seccomp.Syscalls {
		for _, call := range strings.Fields("mount pivot_root unshare setns bpf keyctl init_module kexec_load open_by_handle_at reboot") {
			if rule.Action == specs.ActAllow && slices.Contains(rule.Names, call) {
				t.Errorf("the seccomp filter allows %s", call)
			}
		}
	}
}
