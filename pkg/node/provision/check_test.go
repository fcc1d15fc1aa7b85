package provision

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// problems lists configs, each followed by a part of every line that the check prints.
func problems(t testing.TB) [][]string {
	file := func(path, text string) string {
		return fmt.Sprintf(butane+"storage: {files: [{path: %s, contents: {inline: %q}}]}", path, text)
	}
	scriptAndVolume := func(script, volume string) string {
		return fmt.Sprintf(butane+`storage: {files: [{path: %s, contents: {inline: "#!/bin/sh\npsql"}}, `+
			`{path: /etc/containers/systemd/a.container, contents: {inline: "[Container]\nImage=a\nVolume=%s:/a\n[Install]\nWantedBy=multi-user.target"}}]}`, script, volume)
	}
	bomb := "x-0: &a0 [a, a, a, a]\n"
	for i := range 12 {
		bomb += fmt.Sprintf("x-%d: &a%[1]d [*a%[2]d, *a%[2]d, *a%[2]d, *a%[2]d]\n", i+1, i)
	}
	return [][]string{
		{sample(t, "bad-misspelt-key.bu"), "f:6:7: passwd.users.0.ssh_authorised_keys: unknown key; did you mean ssh_authorized_keys?"},
		{sample(t, "bad-read-only-path.ign"), "f:14:9: storage.files.1.path: /usr/bin is read-only; put programs in /opt/bin"},
		{sample(t, "bad-packages.yaml"), "f:3:1: packages: not supported: packages that are not built in: cowsay; there is no package manager", "warning: runcmd: the image has no program cowsay"},
		{"", "f:1:1: unknown format"},
		{"{\n \"é\": 1,}", "f:2:9: invalid JSON"},
		{butane + "a: 1\n\tb: 2", "invalid YAML"},
		{butane + "a:\n\tb: 2", "line 4 is indented with a tab"},
		{"```yaml\n" + butane + "```", "remove the Markdown fence"},
		{"variant:\u00a0fcos\nversion: 1.5.0", "line 1 has a non-breaking space"},
		{butane + "# \xe9", "f:3:3: invalid UTF-8"},
		{butane + "---\nstorage: {}", "a second YAML document"},
		{butane + "storage: {}\nstorage: {}", "f:4:1: storage: duplicate key"},
		{cloud + "users: [" + strings.Repeat("a,", 5000) + "]", "more than 4096 entries"},
		{butane + bomb, "more than 100000 values"},
		{butane + "x-a: &a [*a]", "nested deeper than 32"},
		{"variant: openshift\nversion: 4.1.0", "f:1:1: variant: not supported"},
		{`{"ignition": {"version": "4.0.0"}}`, "f:1:15: ignition.version: not supported"},
		{butane + "boot_device: {mirror: 1}\nkernel_arguments: {should_exist: [init=a]}\nstorage:\n  luks: [{name: a}]\n  files: [{path: /lib/x}, {path: x}]",
			"f:3:15: boot_device.mirror", "f:4:35: kernel_arguments", "f:6:10: storage.luks.0", "/lib is read-only", "files.1.path: path not absolute"},
		{butane + "storage: {files: [{path: /etc/a, mode: 644, user: {name: who}}]}", "write 0644 in YAML, or 420 in JSON", "there is no user who"},
		{butane + "storage: {files: [{path: /etc/a, contents: {source: 'tftp://a/b'}}, {path: /etc/a/b}]}", "tftp URLs", "/etc/a is not a directory"},
		{butane + "storage: {files: [{path: /etc/a, contents: {local: a}}]}", "nodectl config bundle"},
		{butane + "storage: {files: {path: /etc/a}}", "expected a list, found a mapping"},
		{butane + "storage: {filesystems: [{device: /dev/disk/by-label/root, format: btrfs, wipe_filesystem: true, path: /var}]}", "boot disk", "btrfs cannot be created", "/var is in use"},
		{butane + "passwd: {users: [{name: 'a:0'}, {name: b, gecos: \"x\\ny\", groups: [no], uid: 0, shell: /bin/zsh, password_hash: secret, ssh_authorized_keys: [ssh-rsa AAAA...]}]}",
			"expected a name", "line break", "no group no", "root has ID 0", "no /bin/zsh", "openssl passwd", "malformed SSH key"},
		{butane + "systemd: {units: [{name: ../a.service}, {name: fleet.service, enabled: true}, {name: a.service, contents: \"[Service]\\nExecStart=-/bin/rkt run\"}]}",
			"not a unit name", "warning: systemd.units.1.enabled: there is no unit fleet.service", "warning: systemd.units.2.contents: the image has no program /bin/rkt"},
		{butane + `ignition: {config: {merge: [{inline: "#cloud-config\nwrite_files: [{path: /usr/x}]"}]}}`, "f[ignition.config.merge.0]:2:16: write_files.0.path: /usr is read-only"},
		{file("/etc/containerd/config.toml", "x"), "warning: storage.files.0.path: nothing reads"},
		{file("/etc/docker/daemon.json", `{"colour": "red"}`), `daemon.json:1:2: "colour"`},
		{file("/etc/flatcar/update.conf", "REBOOT_STRATEGY=never"), `"never" is not one of`},
		{file("/etc/corebox/update.conf", "UPDATE=off"), `unknown key "UPDATE"`},
		{file("/etc/ssh/sshd_config.d/a.conf", "Port many"), "many"},
		{file("/etc/containers/systemd/a.container", "[Container]\nImage=a\nPort=80"), "Port="},
		{file("/etc/containers/systemd/a.container", "[Container]\nImage=a\nPublishPort=80:800000"), "ports up to 65535"},
		{file("/etc/containers/systemd/a.container", "[Container]\nImage=a"), "warning: storage.files.0.path: nothing in this config starts a.container"},
		{file("/etc/systemd/system/a.container", "[Container]\nImage=a"), "warning: storage.files.0.path: nothing reads /etc/systemd/system/a.container; Quadlet files belong in"},
		{file("/etc/container/systemd/a.container", "[Container]\nImage=a"), "warning: storage.files.0.path: nothing reads"},
		{file("/etc/containers/a.network", "[Network]"), "warning: storage.files.0.path: nothing reads"},
		{file("/etc/containers/systemd/a.pod", "[Pod]"), "not supported: .pod files"},
		{file("/etc/corebox/cluster.conf", "NAME"), "expected KEY=VALUE"},
		{butane + "storage: {files: [{path: /etc/sudoers.d/a, mode: 0664, contents: {inline: 'a ALL=(ALL) NOPASSWD: ALL'}}]}", "sudo ignores"},
		// An earlier release accepted these.
		{file("/etc/sudoers.d/a", "Defaults log_output, fqdn\n+night ALL=NOPASSWD: ALL\na ALL=NOPASSWD: LOG_INPUT: ALL\n"),
			"warning: storage.files.0.path: /etc/sudoers.d/a:1: not supported: Defaults fqdn", "warning: storage.files.0.path: /etc/sudoers.d/a:1",
			"warning: storage.files.0.path: /etc/sudoers.d/a:2", "warning: storage.files.0.path: /etc/sudoers.d/a:3"},
		{butane + "storage: {files: [{path: /etc/ssh/user_ca.pub, mode: 0664}]}", "warning: storage.files.0.path: /etc/ssh/user_ca.pub: ignored under StrictModes"},
		{butane + `systemd: {units: [{name: a@.service, enabled: true, contents: "[Service]\nExecStart=sh\n[Install]\nWantedBy=multi-user.target"}]}`, "warning: systemd.units.0.enabled: enabling the template"},
		{file("/etc/containers/systemd/users/a.container", "[Container]\nImage=a"), "warning: storage.files.0.path: there are no rootless containers"},
		{cloud + "write_files: [{path: /etc/a, permissions: '420'}]", "write '0644', or '0420'"},
		{butane + "storage: {directories: [{path: /etc/ssl, overwrite: true}, {path: /etc/new, overwrite: true}]}", "warning: storage.directories.0.overwrite: /etc/ssl exists"},
		{file("/etc/wireguard/wg0.conf", "x"), "warning: storage.files.0.path: nothing reads /etc/wireguard/wg0.conf; use a .netdev"},
		{file("/etc/userdb/a.membership", "x"), "warning: storage.files.0.path: nothing reads"},
		{file("/etc/systemd/system/getty@.service.d/a.conf", "[Service]\nExecStart=\nExecStart=-/usr/sbin/agetty -a core %I"), "warning: storage.files.0.path: the image has no program /usr/sbin/agetty; use /usr/bin/getty"},
		{file("/etc/systemd/system/var-www.mount", "[Mount]\nWhat=a:/b\nWhere=/var/www\nType=nfs4"), "warning: storage.files.0.path: /var/www will not be mounted: the image has no mount.nfs4"},
		{file("/etc/systemd/system/var-lib-containerd.mount", "[Mount]\nWhat=/dev/sdb\nWhere=/var/lib/containerd"), "warning: storage.files.0.path: nothing reads /var/lib/containerd"},
		{butane + "storage: {filesystems: [{device: /dev/sdb, format: ext4, path: /var/lib/containerd, with_mount_unit: true}]}", "warning: storage.filesystems.0.path: nothing reads /var/lib/containerd"},
		{file("/etc/fstab", "#a:/a /mnt/a nfs\na:/b /mnt/b nfs4 ro,addr=10.0.0.1\n/dev/sdb /mnt/c ext4 nofail\na:/d /mnt/d fuse.sshfs ro 0 0"), "warning: storage.files.0.path: /mnt/d will not be mounted: the image has no mount.fuse"},
		{file("/etc/corebox/kvd.env", "# KVD_A=b\nKVD_VOTERS=\"3\"\r\nETCD_NAME=a\nKVD_VOTERS=\nKVD_MAX_TXN_OPS=1\\\n28\nGOGC=50\nETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true")},
		{file("/etc/corebox/kvd.env", "KVD_NAME=a\nKVD_VOTERS=many"), "kvd.env:2: KVD_VOTERS: "},
		{file("/etc/corebox/kvd.env", "KVD_LISTEN_CLIENT_URL=x"), "warning: storage.files.0.path: /etc/corebox/kvd.env:1: KVD_LISTEN_CLIENT_URL has no effect"},
		{file("/etc/corebox/kvd.env", "export KVD_NAME=a"), "warning: storage.files.0.path: /etc/corebox/kvd.env:1: systemd skips"},
		{butane + "passwd: {users: [{name: a, ssh_authorized_keys: [" + publicKey + "], password_hash: $6$salt$abc...}, {name: b, password_hash: $6$salt$" + strings.Repeat("a", 86) + "}, {name: c, password_hash: $y$j9T$salt$" + strings.Repeat("a", 43) + "}]}",
			"warning: passwd.users.0.password_hash: the hash is incomplete"},
		{file("/etc", "x"), "is a directory"},
		{scriptAndVolume("/srv/www/cgi-bin/a", "/srv/www")},
		{scriptAndVolume("/srv/www/a", "/var/srv/www/a")},
		{scriptAndVolume("/srv/www2/a", "/srv/www"), "warning: storage.files.0.path: the image has no program psql"},
		{scriptAndVolume("/opt/bin/a", "/opt"), "warning: storage.files.0.path: the image has no program psql"},
		{cloud + "hostname: a b\nusers: [{name: a, sudo: 'ALL=(ALL) /bin/id'}]\nchef: {a: b}", "not a host name", "the sudo rule needs a password", "f:4:1: chef"},
		{cloud + "coreos: {fleet: {a: b}, etcd2: {colour: on}, units: [{name: fleet.service, command: start}]}", "no scheduler", "no such option", "warning: coreos.units.0.name: there is no unit fleet.service"},
	}
}

func TestCheck(t *testing.T) {
	for _, c := range problems(t) {
		report := Check(Document{Name: "f", Text: []byte(c[0])}, applets)
		got, want := report.Problems(), c[1:]
		ok := len(got) == len(want)
		for i := 0; ok && i < len(want); i++ {
			ok = strings.Contains(got[i].String(), want[i]) && got[i].Warning == strings.HasPrefix(want[i], "warning")
		}
		if !ok {
			t.Errorf("%s\ngave:\n%swant: %q", c[0], report, want)
		}
	}
}

// FuzzPlan holds that no input crashes, and that an accepted one writes only where it may.
func FuzzPlan(f *testing.F) {
	for _, c := range problems(f) {
		f.Add(c[0])
	}
	for _, name := range []string{"ok-cloud-init-user.yaml", "ok-coreos-blank-line.yaml", "ok-fcos-crlf.bu", "ok-flatcar-docker.bu", "ok-v3-bom.ign"} {
		f.Add(sample(f, name))
	}
	f.Fuzz(func(t *testing.T, text string) {
		var report document.Report
		image := plan.Image{Applets: applets}
		for _, c := range plan.Make(config.Load("f", []byte(text), config.Options{}, &report), plan.Node{System: image, Image: image}, &report).Changes {
			if !report.Failed() && (path.Clean(c.Path) != c.Path || !strings.Contains("/etc/var/mnt/run/tmp/medi", (c.Path + "/....")[:5])) {
				t.Errorf("the plan writes %s", c.Path)
			}
		}
	})
}
