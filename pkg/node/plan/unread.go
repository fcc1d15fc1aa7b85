package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// An unreadRule names paths that mean something on other systems and nothing here.
type unreadRule struct {
	patterns string // of path.Match, separated by spaces; each covers what is below it
	hint     string
}

func unreadRules() []unreadRule {
	return []unreadRule{
		{"/etc/containerd /etc/crio /etc/sysconfig/docker /etc/containers/*.conf /etc/containers/*.conf.d /etc/default/docker", "boxd's settings are in " + daemonconfig.DefaultFile},
		{"/etc/containers/certs.d", "put the certificates of registries in /etc/docker/certs.d"},
		{"/etc/containers/registries.d", "boxd looks for signatures in the image's registry"},
		{"/etc/containers/networks", "use a .network file in /etc/containers/systemd"},
		{"/etc/containers/auth.json /var/root/.config/containers/auth.json", "use /root/.docker/config.json, or AuthFile= in a .container file"},
		{"/var/lib/docker /var/lib/containers /var/lib/containerd", "containers are stored in /var/lib/boxd"},
		{"/var/lib/etcd /var/lib/etcd2", "kvd stores its data in /var/lib/kvd"},
		{"/etc/NetworkManager /etc/netplan /etc/network/interfaces* /etc/sysconfig/network-scripts /etc/nmstate", "use .network files in /etc/systemd/network"},
		{"/etc/systemd/networkd /etc/systemd/network.d /etc/systemd/networks", "put .network files and their drop-ins in /etc/systemd/network"},
		{"/etc/systemd/resolved.conf*", "set DNS= in a .network file"},
		{"/etc/chrony* /etc/ntp.conf", "use /etc/systemd/timesyncd.conf"},
		{"/etc/wireguard", "use a .netdev file in /etc/systemd/network"},
		{"/etc/userdb /etc/sysusers.d", "list users and their groups in the config"},
		{"/etc/profile.env /etc/environment.d /etc/bashrc /etc/bash.bashrc", "use a file in /etc/profile.d"},
		{"/etc/environment", "use a file in /etc/profile.d for logins, and EnvironmentFile= in units"},
		{"/var/home/*/.bashrc /var/home/*/.bash_profile /var/root/.bashrc /var/root/.bash_profile", "a login shell reads ~/.profile"},
		{"/etc/cron* /etc/anacrontab /var/spool/cron", "use a timer unit"},
		{"/etc/rc.local /etc/rc.d /etc/init.d", "use a service unit"},
		{"/etc/systemd/system-preset", "enable units in the config"},
		{"/etc/yum.repos.d /etc/dnf /etc/apt /etc/rpm-ostreed.conf", "software runs in containers"},
		{"/etc/flatcar/enabled-sysext.conf /etc/corebox/extension.d /etc/corebox/extensions /etc/corebox/extensions.conf", "name extensions in " + extensionsDir + "/*.conf"},
		{"/etc/iscsi /etc/lvm", "name the extension iscsi in " + extensionsDir + "/iscsi.conf"},
		{"/var/lib/iptables /var/lib/ip6tables /etc/iptables /etc/nftables* /etc/sysconfig/nftables.conf /etc/sysconfig/ip*tables /etc/ufw /etc/firewalld /etc/hosts.allow /etc/hosts.deny",
			"the firewall's rules are in /etc/corebox/firewall.conf"},
		{"/etc/firewall.conf /etc/firewall.d /etc/corebox/firewall /etc/corebox/firewall.conf.d /etc/corebox/firewall.rules /etc/corebox/firewall.y*ml /etc/corebox/firewall.d/*/*",
			"the firewall reads /etc/corebox/firewall.conf and /etc/corebox/firewall.d/*.conf"},
		{"/etc/pki/ca-trust /var/usrlocal/share/ca-certificates", "put CA certificates in /etc/ssl/certs"},
		{"/etc/systemd/user /var/lib/systemd/linger /etc/systemd/logind.conf* /var/home/*/.config/systemd/user/* /var/home/*/.config/containers/systemd/*",
			"there are no user sessions in systemd; use a system unit with User="},
		{"/var/home/*/.ssh/authorized_keys.d/* /var/root/.ssh/authorized_keys.d/*", "list the keys in ssh_authorized_keys"},
		{"/etc/ssh/ssh_host_*", "sshd's host keys are in /var/lib/corebox/ssh, unless HostKey names others"},
		{"/etc/crypttab", "list encrypted volumes in storage.luks"},
		{"/etc/mdadm*", "the arrays in storage.raid are assembled without it"},
		{"/etc/rsyslog* /etc/syslog-ng /etc/logrotate* /etc/systemd/journal-upload.conf* /etc/systemd/journal-remote.conf*", "logs are in the journal; forward them from a container"},
		{"/etc/selinux /etc/apparmor.d /etc/pam.d /etc/security /etc/polkit-1 /etc/dbus-1 /etc/audit /etc/sssd /etc/krb5.conf* /etc/fail2ban /etc/system-fips /etc/crypto-policies " +
			"/etc/vconsole.conf /etc/alternatives /etc/acpi /etc/kdump.conf /etc/multipath* /etc/exports /etc/binfmt.d /etc/sysupdate* /etc/cloud /etc/default/grub " +
			"/etc/flatcar-cgroupv1 /etc/flatcar/nvidia-metadata /etc/systemd/zram-generator.conf* /etc/systemd/coredump.conf* /etc/systemd/oomd.conf* /etc/systemd/sleep.conf*",
			"the image lacks that component"},
	}
}

// lintUnread warns of a path that nothing reads.
func (p *planner) lintUnread(at position, name string) {
	if config.DescribesNetwork(name) || name == dockerRoot || name == "/etc/cloud/cloud-init.disabled" {
		return
	}
	if p.isForExtension(name) {
		return
	}
	for _, rule := range unreadRules() {
		for pattern := range strings.FieldsSeq(rule.patterns) {
			top, covered := matchAbove(pattern, name)
			if covered && !p.isUsed(top, name) {
				p.Warnf(at, "nothing reads %s; %s", name, rule.hint)
				return
			}
		}
	}
}

// matchAbove returns the path, or the directory above it, that matches a pattern.
func matchAbove(pattern, name string) (string, bool) {
	if literal, _, _ := strings.Cut(pattern, "*"); !strings.HasPrefix(name, literal) {
		return "", false
	}
	for ; len(name) > 1; name = path.Dir(name) {
		if ok, _ := path.Match(pattern, name); ok { // the patterns are valid
			return name, true
		}
	}
	return "", false
}

// isUsed reports whether a file of the config outside top names that path, as a unit does
// that gives it to a container. The data directories in /var/lib do not count: their own
// mount units name them.
func (p *planner) isUsed(top, name string) bool {
	if within(name, "/var/lib") {
		return p.mentions(top+":", top) // the source of a volume
	}
	if path.Base(top) == ".bashrc" { // as ~/.bashrc or $HOME/.bashrc
		return p.mentions("/.bashrc", top)
	}
	return p.mentions(top, top)
}

// mentions reports whether a file that the config writes, outside a path, contains a text.
func (p *planner) mentions(text, outside string) bool {
	return p.anyFileWith([2]string{text, outside}, text, func(name string) bool { return !within(name, outside) })
}

// anyFileWith reports whether one of the config's files that contain text counts. It remembers the result under key.
func (p *planner) anyFileWith(key [2]string, text string, counts func(name string) bool) bool {
	found, known := p.mentioned[key]
	if known {
		return found
	}
	for name := range p.filesWith(text) {
		if counts(name) {
			found = true
			break
		}
	}
	p.mentioned[key] = found
	return found
}

// lintSuffix warns of a file in a directory from which only other names are read.
func (p *planner) lintSuffix(at position, name string) {
	var suffixes []string
	switch dir := path.Dir(name); {
	case slices.Contains([]string{"/etc/sysctl.d", "/etc/modules-load.d", "/etc/modprobe.d", "/etc/tmpfiles.d", "/etc/corebox/firewall.d", extensionsDir}, dir),
		within(dir, "/etc/systemd") && path.Ext(dir) == ".d":
		suffixes = []string{".conf"}
	case dir == "/etc/systemd/network":
		suffixes = []string{".network", ".netdev", ".link"}
	case dir == "/etc/udev/rules.d":
		suffixes = []string{".rules"}
	case dir == "/etc/extensions":
		suffixes = []string{".raw"}
	case dir == "/etc/profile.d":
		suffixes = []string{".sh"}
	default:
		return
	}
	if !slices.Contains(suffixes, path.Ext(name)) && !p.mentions(name, name) {
		p.Warnf(at, "nothing reads %s; its name must end in %s", name, strings.Join(suffixes, " or "))
	}
}
