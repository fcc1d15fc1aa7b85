package provision

import (
	"fmt"
	"strings"
	"testing"
)

// unitsOf takes pairs of a unit's name and its lines, which are separated by "|".
func unitsOf(pairs ...string) string {
	var list []string
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, fmt.Sprintf("{name: %q, contents: %q}", pairs[i], strings.ReplaceAll(pairs[i+1], "|", "\n")))
	}
	return "systemd: {units: [" + strings.Join(list, ", ") + "]}\n"
}

// verdict is a config without its header, and a part of the one line that the check prints:
// "" for none, and with "error: " in front for an error.
type verdict struct{ config, want string }

func expectVerdicts(t *testing.T, verdicts []verdict) {
	t.Helper()
	for _, v := range verdicts {
		report := Check(Document{Name: "f", Text: []byte(butane + v.config)}, applets)
		want, isError := strings.CutPrefix(v.want, "error: ")
		problems := report.Problems()
		quiet := len(problems) == 0 && want == ""
		reported := len(problems) == 1 && want != "" && strings.Contains(problems[0].Message, want) && report.Failed() == isError
		if !quiet && !reported {
			t.Errorf("%s\ngave:\n%swant: %q", v.config, report, v.want)
		}
	}
}

func TestMountsThatCannotWork(t *testing.T) {
	mountAt := func(name, where string) string { return unitsOf(name, "[Mount]|What=/dev/vdb|Where="+where) }
	fstab := func(line string) string { return oneFile("/etc/fstab", line) }
	expectVerdicts(t, []verdict{
		{mountAt("tank.mount", "/tank"), "error: /tank cannot be created"},
		{unitsOf("tank.automount", "[Automount]|Where=/tank"), "error: /tank cannot be created"},
		{mountAt("usr-tank.mount", "/usr/tank"), "/usr is read-only"},
		{mountAt("mnt.mount", "/mnt"), "error: /mnt is in use"},
		{mountAt("var-lib.mount", "/var/lib"), "error: /var/lib is in use"},
		{mountAt("tank.mount", "/mnt/tank"), "its name must be mnt-tank.mount"},
		{mountAt("media-tank.mount", "/media/tank/"), ""},
		{mountAt("opt-tank.mount", "/opt/tank"), ""},
		{mountAt("sys-fs-bpf.mount", "/sys/fs/bpf"), ""},
		{oneFile(units+"srv-a.mount", "[Mount]\nWhere=/srv/a"), "error: write /var/srv/a"},
		{fstab("LABEL=a /tank xfs nofail"), "error: /tank cannot be created"},
		{fstab("LABEL=a /srv/a xfs defaults 0 0"), "add the option nofail"},
		{fstab("LABEL=a /srv/a xfs noatime,nofail\n/dev/vdb none swap sw\ntmpfs /mnt/t tmpfs"), ""},
		{fstab("//nas/a /mnt/a cifs guest"), "no mount.cifs"},
		{fstab("//10.0.0.1/a /mnt/a cifs credentials=/etc/a"), "no mount.cifs"},
		{fstab("//10.0.0.1/a /mnt/a cifs guest\n//nas/b /mnt/b cifs ip=10.0.0.1"), ""},
		{"storage: {filesystems: [{device: /dev/disk/by-partlabel/root, format: ext4, label: root, wipe_filesystem: true}]}", "STATE serves as root"},
		{"storage: {filesystems: [{device: /dev/disk/by-partlabel/root, format: xfs, label: root, wipe_filesystem: true}]}", "error: cannot be formatted"},
		{fstab("pool/a /mnt/a zfs nofail"), "no driver for zfs"},
		{"storage: {filesystems: [{device: /dev/vdb, format: ext4, path: /srv/a}], files: [{path: /srv/a/b}]}", "nothing mounts it"},
		{"storage: {filesystems: [{device: /dev/vdb, format: ext4, path: /srv/a, with_mount_unit: true}], files: [{path: /srv/a/b}]}", ""},
		{"storage: {filesystems: [{device: /dev/vdb, format: ext4, path: /var/log, with_mount_unit: true}]}", ""},
	})
}

func TestUnitsThatCannotStart(t *testing.T) {
	const reads = "[Service]|EnvironmentFile=/run/app/env"
	expectVerdicts(t, []verdict{
		{unitsOf("a.service", reads), "nothing provides the EnvironmentFile= /run/app/env"},
		{unitsOf("a.service", reads+"|ExecStartPre=touch /run/app/env"), "nothing provides"},
		{unitsOf("a.service", reads, "b.service", "[Service]|EnvironmentFile=-/run/app/env"), "nothing provides"},
		{unitsOf("a.service", reads, "b.service", "[Service]|ExecStart=touch /run/app/env"), ""},
		{unitsOf("a.service", "[Service]|EnvironmentFile=/opt/env") + oneFile("/opt/env", "A=b"), ""},
		{unitsOf("a@.service", "[Service]|EnvironmentFile=/etc/%i|EnvironmentFile=/etc/os-release"), ""},
		{oneFile("/etc/containers/systemd/a.container", "[Container]\nImage=a\nUser=app\nEnvironmentFile=/etc/a.env\n[Install]\nWantedBy=multi-user.target"), "nothing provides"},
		{unitsOf("a.service", "[Service]|User=app"), "there is no user app"},
		{unitsOf("a.service", "[Service]|User=core|Group=app"), "there is no group app"},
		{unitsOf("a.service", "[Service]|User=app|DynamicUser=yes", "b.service", "[Service]|User=123"), ""},
		{unitsOf("a.service", "[Service]|ExecStart=/opt/bin/a") + oneFile("/opt/bin/a", "x"), "not executable"},
		{unitsOf("a.service", "[Unit]|Requires=docker.socket iscsid.socket"), "requires iscsid.socket"},
		{`systemd: {units: [{name: a.service, enabled: true, contents: "[Service]\nExecStart=sh\n[Install]\nWantedBy=graphical.target"}]}`, "there is no graphical.target"},
		{"systemd: {units: [{name: containerd.service, enabled: true}]}", "boxd runs containers"},
		{"storage: {links: [{path: " + wants + "a.service, target: /usr/lib/systemd/system/a.service}]}", "there is no unit a.service"},
		{oneFile("/etc/containers/systemd/a.volume", "[Volume]") + unitsOf("b.service", "[Unit]|Requires=a-volume.service"), ""},
		{oneFile("/etc/containers/systemd/app/a.container", "[Container]\nImage=a\nServiceName=c") + unitsOf("b.service", "[Unit]|Requires=c.service a.service"), "requires a.service"},
	})
}

func TestFilesThatNothingReads(t *testing.T) {
	var verdicts []verdict
	for _, name := range []string{
		"/etc/crypttab", "/etc/mdadm/mdadm.conf", "/etc/rsyslog.d/a.conf", "/etc/ssh/ssh_host_ed25519_key", "/etc/containers/registries.conf.d/a.conf",
		"/home/core/.config/systemd/user/a.service", "/home/core/.ssh/authorized_keys.d/a", "/etc/sysctl.d/a", "/etc/systemd/network/a.conf", "/etc/udev/rules.d/a.rule",
	} {
		verdicts = append(verdicts, verdict{oneFile(name, "#"), "nothing reads"})
	}
	expectVerdicts(t, append(verdicts, []verdict{
		{oneFile("/etc/chrony/chrony.conf", "#") + unitsOf("a.service", "[Service]|ExecStart=docker run -v /etc/chrony:/etc/chrony a"), ""},
		{oneFile("/etc/modules-load.d/a.conf", "# zfs\nbr-netfilter\noverlay\nip_vs_rr\ndm-mod\n"), ""},
		{oneFile("/etc/modules-load.d/a.conf", "overlay\nzfs\n"), "no kernel module zfs"},
	}...))
}

func TestLockouts(t *testing.T) {
	password := "password_hash: $6$salt$" + strings.Repeat("a", 86)
	key := "ssh_authorized_keys: [" + publicKey + "]"
	users := func(list string) string { return "passwd: {users: [" + list + "]}\n" }
	ownKeys := func(attributes string) string {
		return "storage: {files: [{path: /home/core/.ssh/authorized_keys, contents: {inline: " + publicKey + "}, " + attributes + "}]}"
	}
	expectVerdicts(t, []verdict{
		{"", ""}, // the platform may have a key
		{users("{name: core, " + password + "}"), "SSH needs a key"},
		{users("{name: root, " + password + "}, {name: core, " + key + "}"), ""},
		{users("{name: root, "+password+"}") + ownKeys(""), ""},
		{users("{name: core, "+password+"}") + oneFile("/etc/ssh/user_ca.pub", publicKey), ""},
		{users("{name: core, should_exist: false}"), "no other user has an SSH key"},
		{users("{name: core, should_exist: false}, {name: a, " + key + "}"), ""},
		{users("{name: a, shell: /sbin/nologin, " + key + "}"), "no shell"},
		{users("{name: core, password_hash: $1$salt$hash, " + key + "}"), "the password is locked"},
		{users("{name: core, ssh_authorized_keys: ['']}"), "error: empty SSH key"},
		{users("{name: core, ssh_authorized_keys: ['', " + publicKey + "]}"), "empty SSH key"},
		{ownKeys("mode: 0666"), "sshd ignores the keys"},
		{ownKeys("user: {name: nobody}"), "sshd ignores the keys"},
		{"storage: {files: [{path: /home/core/a, user: {id: 500}}]}", "no user has ID 500"},
		{"storage: {directories: [{path: /etc/ssh, mode: 0777}]}", "logins may fail"},
		{"systemd: {units: [{name: sshd.socket, mask: true}]}", "the SSH server still runs"},
		{"systemd: {units: [{name: sshd.socket, mask: true}, {name: sshd.service, enabled: true}]}", ""},
	})
	report := Check(Document{Text: []byte(butane + "systemd: {units: [{name: sshd.socket, enabled: true}, {name: sshd.service, mask: true}]}")}, applets)
	if !strings.Contains(report.String(), "nobody can log in") {
		t.Errorf("socket activation in place of the service gave:\n%s", report)
	}
}

func TestNFSHasItsHelper(t *testing.T) {
	d := Document{Text: []byte(butane + oneFile("/etc/fstab", "nas:/a /mnt/a nfs4 ro"))}
	if problems := Check(d, []string{"mount.nfs"}).String(); problems != "" {
		t.Error(problems)
	}
}
