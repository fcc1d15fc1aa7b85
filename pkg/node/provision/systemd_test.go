package provision

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/rootfs"
)

// started is unitsOf for one unit that is enabled.
func started(name, lines string) string {
	text := strings.ReplaceAll(lines+"|[Install]|WantedBy=multi-user.target", "|", "\n")
	return fmt.Sprintf("systemd: {units: [{name: %q, enabled: true, contents: %q}]}\n", name, text)
}

func fileWith(name, attributes, text string) string {
	return fmt.Sprintf("storage: {files: [{path: %s, %s, contents: {inline: %q}}]}\n", name, attributes, text)
}

func TestLinesThatSystemdSkips(t *testing.T) {
	service := func(lines string) string { return unitsOf("a.service", "[Service]|"+lines) }
	expectVerdicts(t, []verdict{
		{service("Restrat=always"), "a.service:2: systemd skips Restrat=, which is not a key of [Service]; did you mean Restart?"},
		{service("After=network-online.target"), "it belongs in [Unit]"},
		{service("Restart=allways"), "expected one of no, always"},
		{service("Restart=always # keep it up"), "a comment needs a line of its own"},
		{service("RestartSec=5mins"), "expected a time span"},
		{service("RemainAfterExit=ture"), "expected yes or no"},
		{service("ExecStart=./run"), "absolute path"},
		{service(`ExecStart=/bin/sh -c "echo a`), "a quote is not closed"},
		{service("ExecStart=/bin/sh -c exit > /etc/b"), "has no shell"},
		{service(`ExecStart=/bin/sh -c 'echo "a" > /etc/b'|RestartSec=1min 30s|X-Note=a|[X-Fleet]|Global=true`), ""},
		{service("ExecStart=docker run \\|# a comment|  -e A=b \\|  busybox"), ""},
		{unitsOf("a.service", "[service]|Type=simple|User=core"), "did you mean Service?"},
		{unitsOf("a.service", "[Timer]|OnBootSec=1"), "skips the section [Timer]"},
		{unitsOf("a.service", "[Unit]|After=docker"), "whole unit names"},
		{unitsOf("a.timer", "[Timer]|OnCalendar=0 3 * * *"), "see systemd.time(7)"},
		{oneFile(units+"docker.service.d/a.conf", "Environment=A=b"), "before the first [Section]"},
		{oneFile(units+"a.service", "[Service]\nExecStart=docker run \\ \n  busybox"), "a.service:3: systemd skips \"busybox\""},
		{oneFile("/etc/systemd/journald.conf.d/a.conf", "[Journal]\nSystemMaxUsage=1G"), "did you mean SystemMaxUse?"},
		{oneFile("/etc/systemd/timesyncd.conf", "[Time]\nNTP=a.example"), ""},
	})
}

func TestStartedUnitsThatFail(t *testing.T) {
	const runs = "[Service]|ExecStart=/usr/bin/sh"
	script := func(attributes, text string) string { return fileWith("/opt/bin/a", attributes, text) }
	expectVerdicts(t, []verdict{
		{started("a.service", runs), ""},
		{started("a.service", "[Service]|User=core"), "it has no ExecStart="},
		{started("a.service", "[Service]|RemainAfterExit=yes|ExecStop=/usr/bin/sh"), ""},
		{started("a.service", runs+"|ExecStart=/usr/bin/sh"), "more than one ExecStart="},
		{started("a.service", runs+"|ExecStart=/usr/bin/sh|Type=oneshot"), ""},
		{started("a.service", runs+"|Type=oneshot|Restart=always"), "Type=oneshot allows neither"},
		{oneFile(units+"docker.service.d/a.conf", "[Service]\nExecStart=/usr/bin/sh"), "put an empty ExecStart= first"},
		{oneFile(units+"docker.service.d/a.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/sh"), ""},
		{started("a.service", "[Unit]|Before=local-fs.target|"+runs), "ordering cycle"},
		{started("a.service", "[Unit]|Before=local-fs.target|DefaultDependencies=no|"+runs), ""},
		{started("a.timer", "[Timer]|OnCalendar=daily"), "there is no unit a.service"},
		{started("a.timer", "[Timer]|Unit=kvd.service"), "or other trigger"},
		{started("a.socket", "[Socket]|Accept=yes"), "no ListenStream="},
		{started("mnt-a.mount", "[Mount]|Where=/mnt/a"), "it has no What="},
		{started("a.service", runs+"|SupplementaryGroups=docker nosuch"), "there is no group nosuch"},
		{started("a.service", runs+"|WorkingDirectory=/srv/app"), "nothing provides the WorkingDirectory="},
		{started("a.service", runs+"|WorkingDirectory=/srv/app") + oneFile("/srv/app/a", "a"), ""},
		{started("a.service", runs+"|WorkingDirectory=/var/lib/app|StateDirectory=app"), ""},
		{started("a.service", runs+" /etc/setup.sh"), "nothing provides /etc/setup.sh"},
		{started("a.service", "[Service]|ExecStart=/opt/bin/b") + script("mode: 0755", "#!/bin/sh"), "nothing provides /opt/bin/b"},
		{started("a.service", "[Service]|ExecStartPre=sh -c 'cd /opt/bin; exit'|ExecStart=/opt/bin/b"), ""},
		{started("a.service", "[Service]|ExecStart=/opt/bin/a") + script("mode: 0755", "\n#!/bin/sh"), "its very first line"},
		{started("a.service", "[Service]|User=core|ExecStart=/opt/bin/a") + script("mode: 0700", "#!/bin/sh"), "the user core may not run"},
		{started("a.service", "[Service]|User=core|ExecStart=+/opt/bin/a") + script("mode: 0700", "#!/bin/sh"), ""},
		{started("a.service", "[Service]|User=core|ExecStart=/opt/bin/a") + script("mode: 0750, group: {name: wheel}", "#!/bin/sh"), ""},
		{script("mode: 0755", "#!/bin/sh\necho 'a\n"), "syntax error at 2:6"},
		{script("mode: 0755", "#!/bin/sh\nexit\n'payload"), ""},
		{`systemd: {units: [{name: docker.service, mask: true}, {name: a.service, contents: "[Unit]\nRequires=docker.service"}]}`, "which is masked"},
	})
}

func TestNetworkFilesThatCannotWork(t *testing.T) {
	const file, match = "/etc/systemd/network/10-a.network", "[Match]\nName=ens3\n"
	network := func(lines string) string { return oneFile(file, match+"[Network]\n"+lines) }
	expectVerdicts(t, []verdict{
		{network("Address=192.0.2.5/24\nAddress=2001:db8::5/64\nGateway=192.0.2.1\nDNS=192.0.2.1 [2001:db8::1]:53#dns.example\nDHCP=no"), ""},
		{network("Adress=192.0.2.5/24"), "10-a.network:4: systemd-networkd skips Adress=, which is not a key of [Network]; did you mean Address?"},
		{network("Address=192.0.2.256/24"), "prefix length"},
		{network("Address=192.0.2.5"), "no route to its subnet"},
		{network("Gateway=192.0.2.1/24"), "expected one IP address"},
		{network("DNS=192.0.2.1,192.0.2.2"), "separated by spaces"},
		{network("DHCP=auto"), "ipv4 or ipv6"},
		{oneFile(file, "[Network]\nDHCP=yes"), "without a [Match] section"},
		{oneFile("/etc/systemd/network/a.netdev", "[NetDev]\nName=br0"), "without Name= and Kind="},
		{oneFile("/etc/systemd/network/10-a.link", "[Match]\nDriver=e1000\n[Link]\nMTU=9000"), "systemd-udevd skips MTU="},
		{fileWith(file, "mode: 0600", match+"[Network]\nDHCP=yes"), "systemd-networkd cannot read"},
		{fileWith(file, "mode: 0640, group: {name: systemd-network}", match+"[Network]\nDHCP=yes"), ""},
	})
}

func TestOtherFilesThatCannotWork(t *testing.T) {
	off := func(unit string) string { return "systemd: {units: [{name: " + unit + ", mask: true}]}\n" }
	login := func(fields string) string { return "passwd: {users: [{name: core, " + fields + "}]}" }
	expectVerdicts(t, []verdict{
		{oneFile("/etc/sysctl.d/a.conf", "vm.swappiness 10"), "a.conf:1: expected KEY=VALUE"},
		{oneFile("/etc/sysctl.conf", "sysctl -w vm.swappiness=10"), "not a kernel parameter"},
		{oneFile("/etc/sysctl.d/a.conf", "# a\nvm.swappiness = 10\n-net.ipv4.conf.all.rp_filter"), ""},
		{oneFile("/etc/tmpfiles.d/a.conf", "d /data 0755"), "the root is read-only"},
		{oneFile("/etc/tmpfiles.d/a.conf", "d /srv/data 0755\nw /sys/a - - - - 1\nL /dev/a - - - - null"), ""},
		{oneFile("/etc/ssl/certs/a.crt", "MIIB"), "not in PEM format"},
		{oneFile("/etc/passwd", "a:x:5:5::/:/bin/sh\n"), "loses root"},
		{oneFile("/etc/environment", "A=b"), "nothing reads"},
		{oneFile("/etc/environment", "A=b") + unitsOf("a.service", "[Service]|EnvironmentFile=/etc/environment"), ""},
		{oneFile("/home/core/.bashrc", "a=b"), "reads ~/.profile"},
		{oneFile("/etc/extensions/a.img", "a"), "must end in .raw"},
		{fileWith("/etc/zincati/config.d/a.toml", "user: {name: zincati}", "[updates]\nenabled = false"), ""},
		{"storage: {filesystems: [{device: /dev/vdb, format: ext4, path: /srv/a}]}", "nothing mounts it"},
		{fileWith("/opt/bin/a", "mode: 04755", "#!/bin/sh"), "mounted nosuid"},
		{oneFile("/etc/ssh/sshd_config.d/a.conf", "AuthorizedKeysCommand /usr/libexec/ssh-key-dir %u\nAuthorizedKeysCommandUser root"), "no program /usr/libexec/ssh-key-dir"},
		{oneFile("/etc/ssh/sshd_config.d/a.conf", "ForceCommand tmux attach"), "no program tmux"},
		{oneFile("/etc/ssh/sshd_config.d/a.conf", "Subsystem sftp /usr/lib/openssh/sftp-server\nMatch User upload\nForceCommand internal-sftp"), ""},
		{off("sshd.service"), "nobody can log in"},
		{off("systemd-networkd.service"), "nobody can log in"},
		{off("sshd.service") + login("ssh_authorized_keys: ["+publicKey+"], password_hash: $6$salt$"+strings.Repeat("a", 86)), ""},
		{login(`ssh_authorized_keys: ['from="*.example.com" ` + publicKey + "']"), "never matches"},
		{login(`ssh_authorized_keys: ['from="10.0.0.*,fd00::/8" ` + publicKey + "']"), ""},
	})
}

// The image's own units work, so a complaint about one of their lines is the check's fault.
func TestUnitsOfTheImagePass(t *testing.T) {
	names, err := fs.Glob(rootfs.Files, "usr/lib/systemd/system/*.s*")
	if err != nil || len(names) < 20 {
		t.Fatalf("%d units: %v", len(names), err)
	}
	for _, name := range names {
		text, err := rootfs.Files.ReadFile(name)
		if err != nil { // a directory of drop-ins
			continue
		}
		unit := name[strings.LastIndexByte(name, '/')+1:]
		report := Check(Document{Text: []byte(butane + oneFile(units+unit, string(text)))}, applets)
		for _, problem := range report.Problems() {
			if strings.HasPrefix(problem.Message, unit+":") {
				t.Error(problem.Message)
			}
		}
	}
}
