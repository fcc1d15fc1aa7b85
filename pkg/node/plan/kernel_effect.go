package plan

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

//go:embed kernel_parameters.txt
var kernelParameters string

// foreignArguments are read by other systems' initramfs or installers, or by parts of Linux and
// systemd that the image lacks. A name that ends in a dot stands for all that begin with it.
func foreignArguments() []struct{ names, reason string } {
	return []struct{ names, reason string }{
		{"ip nameserver bond team vlan bridge ifname bootdev BOOTIF netroot nfsroot nfsaddrs network_config",
			"nothing sets up the network from kernel arguments; write a .network file to /etc/systemd/network"},
		{"rd.", "the initramfs has no dracut"},
		{"flatcar. coreos. talos. afterburn. ostree ostree. inst. ks", "corebox does not read the arguments of other operating systems"},
		{"ignition. ds cloud_config_url cloud_init", "the config has been read by the time that its arguments apply"},
		{"luks luks. cryptdevice", "list encrypted volumes in storage.luks"},
		{"selinux enforcing checkreqprot security", "the security modules are those of lsm=, which has no SELinux"},
		{"systemd.legacy_systemd_cgroup_controller", "corebox has only cgroup v2"},
		{"crashkernel resume resume_offset plymouth. vconsole. fsck. quotacheck. systemd.run systemd.zram systemd.ssh_auto systemd.ssh_listen systemd.volatile",
			"the image lacks that component"},
		{"vm. fs. kernel. net.core. net.ipv4. net.ipv6. net.netfilter. net.bridge.", "it is a sysctl; put it into /etc/sysctl.d, or put 'sysctl.' before it"},
	}
}

// withoutEffect says why nothing reads a kernel argument, or returns "". One with a dot may be
// for any module, also of an extension.
func (p *planner) withoutEffect(argument string) string {
	given, value, _ := strings.Cut(argument, "=")
	name := strings.ReplaceAll(given, "-", "_")
	readsArguments := p.mentions("/proc/cmdline", "/proc") || p.mentions("KernelCommandLine=", "/proc")
	if readsArguments && p.mentions(given, "/proc") {
		return ""
	}
	if name == "systemd.unified_cgroup_hierarchy" && systemdconf.IsNo(value) {
		return "corebox has only cgroup v2"
	}
	for _, foreign := range foreignArguments() {
		for pattern := range strings.FieldsSeq(foreign.names) {
			inFamily := strings.HasSuffix(pattern, ".") && strings.HasPrefix(name, pattern)
			if inFamily || name == pattern {
				return foreign.reason
			}
		}
	}
	known := strings.Fields(strings.Join(settingLines([]byte(kernelParameters)), " "))
	module, parameter, isOfModule := strings.Cut(name, ".")
	if module == "systemd" {
		family, _, _ := strings.Cut(parameter, ".")
		name, isOfModule = "systemd."+family, false
	}
	if isOfModule || slices.Contains(known, name) {
		return ""
	}
	return "neither Linux nor systemd documents it, and nothing in the config reads it"
}

// closesSSH reports whether a boot with a kernel argument does not reach sshd or the network.
func closesSSH(argument string) bool {
	name, value, _ := strings.Cut(argument, "=")
	unit := strings.TrimSuffix(value, ".service")
	switch name {
	case "single", "rescue", "emergency", "1", "s", "S":
		return true
	case "systemd.unit":
		return !slices.Contains([]string{"default.target", "corebox.target", "multi-user.target"}, unit)
	case "systemd.mask":
		return unit == "sshd" || unit == "systemd-networkd"
	}
	return false
}
