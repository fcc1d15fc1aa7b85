package provision

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/account/password"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// archive joins pairs of headers and a body, with the line ends that Terraform writes.
func archive(pairs ...string) string {
	text := "Content-Type: multipart/mixed; boundary=\"B\"\nMIME-Version: 1.0\r\n"
	for i := 0; i < len(pairs); i += 2 {
		text += "\r\n--B\r\nContent-Type: " + pairs[i] + "\r\nMime-Version: 1.0\r\n\r\n" + pairs[i+1]
	}
	return text + "\r\n--B--\r\n"
}

func packed(text string) string {
	var buffer bytes.Buffer
	w := gzip.NewWriter(&buffer)
	_, _ = w.Write([]byte(text)) // into memory
	_ = w.Close()
	return base64.StdEncoding.EncodeToString(buffer.Bytes())
}

// planned returns the entries that a config gives a node with two cards, as describe does.
func planned(text string, options config.Options) (map[string]string, *document.Report) {
	report, image := new(document.Report), plan.Image{Applets: applets}
	options.Cards = func() network.Cards { return network.Cards{{Name: "ens18"}, {Name: "ens19"}} }
	entries := map[string]string{}
	for _, c := range plan.Make(config.Load("f", []byte(text), options, report), plan.Node{System: image, Image: image}, report).Changes {
		entries[c.Path] = c.New.String() + " <" + string(c.New.Data) + ">"
	}
	return entries, report
}

func userDataSamples() map[string][]string {
	const (
		runcmd = "/var/lib/corebox/runcmd"
		adding = "text/cloud-config\r\nX-Merge-Type: list(append)+dict(no_replace,recurse_list)+str()"
	)
	withKey := cloud + "ssh_authorized_keys: [" + publicKey + "]\n"
	file := func(path, text string) string {
		return fmt.Sprintf(cloud+"write_files: [{path: %s, content: %q}]", path, text)
	}
	return map[string][]string{
		"Terraform": {packed(archive("text/cloud-config", "hostname: a\nruncmd: [echo 1]", "text/x-shellscript", "#!/bin/sh\r\necho 0", adding, "hostname: b\nruncmd: [echo 2]")),
			"/etc/hostname", "<a\n", runcmd, "scripts/part-1\necho 1\necho 2\n", "/var/lib/corebox/scripts/part-1", "0700 0:0 <#!/bin/sh\necho 0\n>"},
		"a later part wins":    {archive("text/plain", cloud+"hostname: a", "text/cloud-config\r\nContent-Transfer-Encoding: base64", packed("hostname: b")), "/etc/hostname", "<b\n"},
		"Butane in an archive": {archive("text/plain", butane+"storage: {files: [{path: /etc/a}]}", "text/cloud-config", "hostname: b"), "/etc/a", "file", "/etc/hostname", "<b\n"},
		"an archive by hand":   {"MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=\"//\"\n\n--//\r\nContent-Type: text/cloud-config\n\nhostname: b\n--//\n", "/etc/hostname", "<b\n"},
		"base64":               {base64.StdEncoding.EncodeToString([]byte(withKey)) + "\n", keys + "core", publicKey},
		"include":              {"#include\ndata:,%23cloud-config%0Ahostname%3A%20there\n", "/etc/hostname", "there"},
		"included scripts": {"#include\ndata:,%23!/bin/sh%0Aecho%201\ndata:,%23!/bin/sh%0Aecho%202\ndata:,%23cloud-config%0Aruncmd%3A%20%5Becho%203%5D\n",
			runcmd, "scripts/part-1\n/var/lib/corebox/scripts/part-2\necho 3\n", "/var/lib/corebox/scripts/part-1", "echo 1", "/var/lib/corebox/scripts/part-2", "echo 2"},
		"a template without any":  {"## template: jinja\n" + withKey, keys + "core", publicKey},
		"boot hook":               {"#cloud-boothook\n#!/bin/sh\necho", "/var/lib/corebox/bootcmd", "scripts/boot-1", wants + "bootcmd.service", "symlink"},
		"Proxmox's root":          {withKey + "user: root\ndisable_root: False", keys + "root", publicKey, keys + "core", ""},
		"root besides":            {withKey + "disable_root: false", keys + "root", publicKey, keys + "core", publicKey},
		"a user without sudo":     {withKey + "user: {name: ann, sudo: false}", keys + "ann", publicKey, "/etc/group", "wheel:x:27:core\n"},
		"virt-install":            {cloud + "users:\n- ssh-authorized-keys: " + publicKey + "\nruncmd: ['echo off > /etc/cloud/cloud-init.disabled']", keys + "core", publicKey, "/etc/cloud", "directory"},
		"harmless keys":           {withKey + "preserve_hostname: false\ngrowpart: {mode: auto, devices: [/]}\nresize_rootfs: true\nssh_deletekeys: true\nlocale: C.UTF-8\nntp: {enabled: true}\nfinal_message: up", keys + "core", publicKey},
		"full name":               {cloud + "fqdn: a.example.test\nprefer_fqdn_over_hostname: true", "/etc/hostname", "<a.example.test\n"},
		"time and name servers":   {cloud + "ntp: {servers: [a.test], pools: [b.test]}\nmanage_resolv_conf: true\nresolv_conf: {nameservers: [192.0.2.3], options: {ndots: 2}}", "/etc/systemd/timesyncd.conf.d/50-cloud-config.conf", "NTP=a.test b.test", "/etc/resolv.conf", "<nameserver 192.0.2.3\noptions ndots:2\n>"},
		"mounts":                  {cloud + "mounts: [[vdb, /mnt/a b], [swap, null]]", "/etc/fstab", `/dev/vdb /mnt/a\040b auto defaults,nofail 0 0`},
		"Lima's script":           {file("/var/lib/cloud/scripts/per-boot/00.sh", "#!/bin/sh") + "\nbootcmd: [echo]", "/var/lib/corebox/bootcmd", "echo\n'/var/lib/cloud/scripts/per-boot/00.sh'\n"},
		"parents":                 {cloud + "write_files: [{path: /home/core/.config/a/b, owner: 'core:core'}]", "/var/home/core/.config", "directory 0755 1000:1000", "/var/home/core/.config/a", "1000:1000"},
		"a longer variable":       {file("/etc/a", "$private_ipv4_net $private_ipv4/24"), "/etc/a", "<$private_ipv4_net 192.0.2.1/24>"},
		"network in user data":    {cloud + "network: {version: 2, ethernets: {eth1: {dhcp4: true}}}", network.Dir + "60-config-eth1.network", "Name=eth1 ens19"},
		"netplan":                 {file("/etc/netplan/50-a.yaml", "network: {ethernets: {ens18: {addresses: [192.0.2.5/24]}}}"), network.Dir + "60-netplan-ens18.network", "Address=192.0.2.5/24"},
		"keyfile":                 {file("/etc/NetworkManager/system-connections/a.nmconnection", "[connection]\r\ntype=ethernet\r\ninterface-name=ens19\r\n"), network.Dir + "60-keyfile-ens19.network", "DHCP=ipv4"},
		"eth0, in a late file":    {file(network.Dir+"static.network", "[Match]\nName=eth0\n[Network]\nDHCP=yes"), network.Dir + "static.network.d/zz-card-names.conf", "Name=ens18", network.Dir + "69-config-static.network", "<static.network>", network.Dir + "69-config-static.network.d", "<static.network.d>"},
		"a real name, early file": {file(network.Dir+"00-a.network", "[Match]\nName=ens18\n[Network]\nDHCP=yes"), network.Dir + "00-a.network.d", "", network.Dir + "69-config-00-a.network", ""},
	}
}

// TestUserData has pairs of a path and a part of its description, which is empty for no change.
func TestUserData(t *testing.T) {
	for name, c := range userDataSamples() {
		entries, report := planned(c[0], config.Options{})
		if len(report.Problems()) > 0 {
			t.Errorf("%s:\n%s", name, report)
		}
		for i := 1; i < len(c); i += 2 {
			if got := entries[c[i]]; !strings.Contains(got, c[i+1]) || (got == "") != (c[i+1] == "") {
				t.Errorf("%s: %s is %q, want %q", name, c[i], got, c[i+1])
			}
		}
	}
}

func userDataProblems() [][2]string {
	return [][2]string{
		{cloud + "packages: [nginx]", "f:2:1: packages: not supported: packages that are not built in: nginx; there is no package manager; run the software in a container"},
		{archive("text/cloud-config", "\nhostnam: a"), "f[part-1]:2:1: hostnam: unknown key"},
		{strings.TrimSuffix(archive("text/cloud-config", "hostname: a"), "\r\n--B--\r\n"), "cut off"},
		{archive("text/part-handler", "def a(): pass"), "not supported: parts of the type text/part-handler"},
		{archive("text/cloud-config", "runcmd: [echo]", "text/cloud-config", "runcmd: [echo]"), "warning: runcmd: replaces what f[part-1] gives"},
		{archive(slices.Repeat([]string{"text/plain", cloud}, 65)...), "may have 64 parts"},
		{packed(packed(packed(cloud))), "layers of gzip and base64"},
		{"## template: jinja\n" + cloud + "hostname: {{ v1.instance_id }}", "not supported: Jinja"},
		{cloud + "chpasswd: {list: 'ubuntu:secret'}", "warning: chpasswd.list: has no effect: there is no user ubuntu"},
		{cloud + "users: [{name: a, home: /srv/a}]", "warning: users.0.home: has no effect: the key is homedir"},
		{cloud + "packages: [qemu-guest-agent, git]", "not built in: git"},
		{cloud + "chpasswd: {list: ['root:RANDOM']}", "random passwords"},
		{cloud + "mounts: [[mount0, /Users/ann, virtiofs]]", "warning: mounts.0: has no effect"},
		{cloud + "ssh_pwauth: true", "warning: ssh_pwauth: has no effect"},
		{cloud + "growpart: {mode: off}", "warning: growpart.mode: has no effect"},
		{cloud + "ntp: {servers: [\"a\\\\\"]}", "expected one word"},
		{cloud + "runcmd:\n- echo a: b", "quote a command"},
		{cloud + "write_files: [{path: /etc/netplan/a.yaml, content: \"network:\\n  wifis: {a: b}\"}]", "f:2:16: a.yaml:2: network.wifis: unknown or unsupported key"},
		{cloud + "write_files: [{path: /etc/NetworkManager/system-connections/a, content: \"[connection]\\ntype=ethernet\\ninterface-name=eno1\"}]", "no network card matches eno1"},
	}
}

func TestUserDataProblems(t *testing.T) {
	for _, c := range userDataProblems() {
		if _, report := planned(c[0], config.Options{}); !strings.Contains(report.String(), c[1]) || report.Failed() == strings.HasPrefix(c[1], "warning") {
			t.Errorf("%s\ngave:\n%swant: %s", c[0], report, c[1])
		}
	}
}

// FuzzUserData holds that no input crashes, and that wrapping it in an archive keeps its meaning.
func FuzzUserData(f *testing.F) {
	for _, c := range userDataSamples() {
		f.Add(c[0])
	}
	for _, c := range userDataProblems() {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		alone, report := planned(text, config.Options{})
		both, _ := planned(string(config.WithVendorData([]byte(text), []byte(cloud))), config.Options{})
		if !report.Failed() && alone["/etc/hostname"] != both["/etc/hostname"] {
			t.Errorf("the host name is %s alone, and %s with empty vendor data", alone["/etc/hostname"], both["/etc/hostname"])
		}
	})
}

func TestPlainPassword(t *testing.T) {
	const text = cloud + "chpasswd:\n  list: |\n    root:open:sesame\n"
	entries, _ := planned(text, config.Options{})
	_, hash, _ := strings.Cut(entries["/etc/shadow"], "root:")
	hash, _, _ = strings.Cut(hash, ":")
	if ok, err := password.Matches(hash, "open:sesame"); !ok {
		t.Errorf("%q: %v", hash, err)
	}
	if again, _ := planned(text, config.Options{}); again["/etc/shadow"] != entries["/etc/shadow"] {
		t.Error("applying the config again would change the hash")
	}
}

func TestImportedKeys(t *testing.T) {
	entries, report := planned(cloud+"ssh_import_id: [gh:ann]", config.Options{Fetch: func(r config.Request) ([]byte, error) {
		return []byte(publicKey + " " + r.URL), nil
	}})
	if !strings.Contains(entries[keys+"core"], publicKey+" https://github.com/ann.keys") {
		t.Errorf("%s\n%s", entries[keys+"core"], report)
	}
}

func TestUnusedAddressMayBeMissing(t *testing.T) {
	onlyPublic := config.Options{Address: func(public bool) (string, error) {
		if !public {
			return "", fmt.Errorf("no private address")
		}
		return "192.0.2.9", nil
	}}
	entries, report := planned(cloud+"runcmd: [echo $COREOS_PUBLIC_IPV4]", onlyPublic)
	if report.Failed() || !strings.HasSuffix(entries["/etc/environment"], "<COREOS_PUBLIC_IPV4=192.0.2.9\n>") {
		t.Errorf("%s\n%s", entries["/etc/environment"], report)
	}
	if _, report := planned(cloud+"runcmd: [echo $COREOS_PRIVATE_IPV4]", onlyPublic); !report.Failed() {
		t.Error("a missing address that the config uses is no error")
	}
}

func TestMetadataFiles(t *testing.T) {
	const odd = "m1 \"$(id)\" `id` \\"
	n := &testNode{t: t, Node: Node{Root: t.TempDir()}}
	n.must(n.writeMetadata(map[string]string{"AWS_IPV4_LOCAL": "10.0.0.1", "AWS_INSTANCE_TYPE": odd}))
	n.expect(metadataDir+"afterburn", "\nAFTERBURN_AWS_IPV4_LOCAL=10.0.0.1\n", metadataDir+"coreos", "\nCOREOS_EC2_IPV4_LOCAL=10.0.0.1\n")
	if got, err := exec.Command("sh", "-c", `. "$0"; printf %s "$COREOS_EC2_INSTANCE_TYPE"`, n.path(metadataDir+"flatcar")).Output(); string(got) != odd {
		t.Errorf("a shell reads %q: %v", got, err)
	}
	if n.writeMetadata(map[string]string{"AWS_HOSTNAME": "a\nB=c"}) == nil {
		t.Error("a value can add a variable")
	}
	own := n.ownAttributes([]netip.Addr{netip.MustParseAddr("192.0.2.5"), netip.MustParseAddr("10.0.0.5")})
	if own["CUSTOM_PRIVATE_IPV4"] != "10.0.0.5" || own["CUSTOM_PUBLIC_IPV4"] != "192.0.2.5" {
		t.Error(own)
	}
	if own["PROXMOXVE_IPV4"] != "10.0.0.5" {
		t.Errorf("without the cloud-init drive, Proxmox's names are gone: %v", own)
	}
}

func TestPackagesThatTheImageHas(t *testing.T) {
	for list, refused := range map[string]bool{"unzip, util-linux, net-tools, e2fsprogs, vim-tiny, containerd.io, libstdc++6": false, "git": true, "usr/bin/systemctl": true} {
		if report := Check(Document{Text: []byte(cloud + "packages: [" + list + "]")}, applets); report.Failed() != refused {
			t.Errorf("%s: %s", list, report)
		}
	}
}
