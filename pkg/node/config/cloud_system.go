package config

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

const noPackages = "there is no package manager; run the software in a container, with a .container file in " +
	"/etc/containers/systemd or 'docker run' in runcmd, and use toolbox for debugging tools; Docker's API and QEMU's guest agent are built in"

// takeRefused removes the keys that a node cannot carry out, and says what to use.
func (c cloud) takeRefused(root *node) {
	c.takePackages(root.Take("packages"))
	for _, refusal := range []struct{ keys, hint string }{
		{"apt yum_repos zypper apk_repos snap", noPackages},
		{"disk_setup fs_setup device_aliases swap", "set disks up with storage.disks and storage.filesystems of Butane"},
		{"wireguard", "write a .netdev file to /etc/systemd/network"},
		{"ansible chef puppet salt_minion", "run the agent in a container"},
		{"cloud_init_modules cloud_config_modules cloud_final_modules", "there are no modules; put commands for every boot into bootcmd"},
		{"phone_home", "call curl in runcmd"},
	} {
		for key := range strings.FieldsSeq(refusal.keys) {
			c.refuse(root.Take(key), refusal.hint)
		}
	}
}

// takeHarmless removes the keys that ask for what a node does anyway, or that concern only
// cloud-init's own output. It warns where a value asks for something else.
func (c cloud) takeHarmless(root *node) {
	// A node updates itself as a whole.
	for key := range strings.FieldsSeq(`package_update package_upgrade package_reboot_if_required apt_update apt_upgrade
		apt_reboot_if_required ssh_quiet_keygen no_ssh_fingerprints create_hostname_file`) {
		c.Bool(root.Take(key))
	}
	for key := range strings.FieldsSeq(`final_message output repo_update repo_upgrade ssh_genkeytypes ssh_fp_console_blacklist
		ssh_key_console_blacklist authkey_hash ssh_publish_hostkeys disable_root_opts apt_preserve_sources_list random_seed merge_how merge_type vendor_data`) {
		root.Take(key)
	}
	c.section(root.Take("ssh"), "emit_keys_to_console")
	const alwaysGrows = "has no effect: /var grows to fill the boot disk"
	resize := root.Take("resize_rootfs")
	if resize != nil && resize.Text != "noblock" && !c.Bool(resize) {
		c.Warnf(resize.At, alwaysGrows)
	}
	grow := root.Take("growpart")
	if c.section(grow, "mode", "devices", "ignore_growroot_disabled") {
		if mode := grow.Get("mode"); slices.Contains([]string{"off", "false"}, strings.ToLower(c.Text(mode))) {
			c.Warnf(mode.At, alwaysGrows)
		}
		for _, device := range c.Items(grow.Get("devices")) {
			if c.Text(device) != "/" && device.Text != "/var" {
				c.Warnf(device.At, "has no effect: only /var grows")
			}
		}
	}
	locale := root.Take("locale")
	if locale != nil {
		language, _, _ := strings.Cut(c.Text(locale), ".")
		if !slices.Contains([]string{"C", "POSIX", "en_US", "false", "true"}, language) {
			c.Warnf(locale.At, "has no effect: the node's tools always use English and UTF-8")
		}
	}
	keyboard := root.Take("keyboard")
	if keyboard != nil && keyboard.Get("layout").Value() != "us" {
		c.Warnf(keyboard.At, "has no effect: the console has the US layout")
	}
	passwords := root.Take("ssh_pwauth")
	if passwords.Value() != "unchanged" && c.Bool(passwords) {
		c.Warnf(passwords.At, "has no effect: SSH takes only keys, and a password works only on the console")
	}
	noMetadata := root.Take("disable_ec2_metadata")
	if c.Bool(noMetadata) {
		c.refuse(noMetadata, "add a blackhole route in bootcmd")
	}
}

// word returns a value that becomes one field of a line.
func (c cloud) word(n *node) string {
	if text := c.Text(n); text == "" || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == '\\' }) {
		c.Errorf(n.At, "expected one word, found %.60q", text)
	}
	return n.Value()
}

func (c cloud) words(given ...*node) []string {
	return lists.Map(lists.FlatMap(given, names), c.word)
}

// timeServers configures systemd-timesyncd, whichever client the document names.
func (c cloud) timeServers(n *node) {
	if !c.section(n, "enabled", "servers", "pools", "ntp_client") {
		return
	}
	if enabled := n.Get("enabled"); enabled != nil && !c.Bool(enabled) {
		return // to cloud-init this means that it leaves the time service alone
	}
	if servers := c.words(n.Get("servers"), n.Get("pools")); len(servers) > 0 {
		addFile(c.out, n, "/etc/systemd/timesyncd.conf.d/50-cloud-config.conf", "[Time]\nNTP="+strings.Join(servers, " ")+"\n")
	}
}

// resolver replaces the link /etc/resolv.conf with a file.
func (c cloud) resolver(root *node) {
	n := root.Get("resolv_conf")
	managed := c.Bool(root.Get("manage_resolv_conf"))
	if !c.section(n, "nameservers", "searchdomains", "domain", "options") {
		return
	}
	if !managed {
		c.Warnf(n.At, "has no effect without 'manage_resolv_conf: true'")
		return
	}
	var text strings.Builder
	for _, server := range names(n.Get("nameservers")) {
		if _, err := netip.ParseAddr(c.Text(server)); err != nil {
			c.Errorf(server.At, "expected an IP address, found %.60q", server.Text)
		}
		text.WriteString("nameserver " + server.Text + "\n")
	}
	if text.Len() == 0 {
		c.Errorf(n.At, "nameservers is missing")
	}
	if domains := c.words(n.Get("searchdomains"), n.Get("domain")); len(domains) > 0 {
		text.WriteString("search " + strings.Join(domains, " ") + "\n")
	}
	if options := n.Get("options"); c.Expect(options, document.Map) {
		for _, option := range options.Children {
			switch name := c.word(option.NewScalar(option.Name)); strings.ToLower(option.Text) {
			case "false":
			case "true":
				text.WriteString("options " + name + "\n")
			default:
				text.WriteString("options " + name + ":" + c.word(option) + "\n")
			}
		}
	}
	addFile(c.out, n, "/etc/resolv.conf", text.String())
}

// certificates adds files that Go programs, and so all of the node's, read beside the bundle.
func (c cloud) certificates(n *node) {
	if !c.section(n, "trusted", "remove_defaults") {
		return
	}
	if remove := n.Get("remove_defaults"); c.Bool(remove) {
		addFile(c.out, remove, "/etc/ssl/certs/ca-certificates.crt", "")
	}
	for i, pem := range oneOrMore(n.Get("trusted")) {
		if !x509.NewCertPool().AppendCertsFromPEM([]byte(c.Text(pem))) {
			c.Errorf(pem.At, "no certificate in PEM format")
		}
		addFile(c.out, pem, fmt.Sprintf("/etc/ssl/certs/cloud-config-%d.pem", i+1), pem.Text)
	}
}

// mounts appends to /etc/fstab. A mount that fails never stops the boot.
func (c cloud) mounts(root *node) {
	defaults := []string{"", "", "auto", "defaults", "0", "0"}
	for i, field := range c.Items(root.Get("mount_default_fields")) {
		if i < len(defaults) && !field.Empty() && field.Text != "None" {
			defaults[i] = c.word(field)
		}
	}
	for _, entry := range c.Items(root.Get("mounts")) {
		given, fields := c.Items(entry), slices.Clone(defaults)
		if len(given) < 2 || len(given) > len(fields) {
			c.Errorf(entry.At, "expected 2 to 6 fields of /etc/fstab")
			continue
		}
		if given[1].Empty() {
			continue // removes a default mount of cloud-init
		}
		for i, field := range given {
			if !field.Empty() {
				fields[i] = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`).Replace(c.Text(field))
			}
			if fields[i] == "" {
				c.Errorf(field.At, "expected a field of /etc/fstab")
			}
		}
		c.mount(entry, fstabLine{fields[0], fields[1], fields[2], fields[3], fields[4] + " " + fields[5]})
	}
}

type fstabLine struct{ device, where, fsType, options, numbers string }

func (c cloud) mount(entry *node, m fstabLine) {
	begins := func(prefix string) bool { return strings.HasPrefix(m.device, prefix) }
	shared := m.fsType == "9p" || m.fsType == "virtiofs" // from the VM's host
	remote := shared || strings.Contains(m.device, ":")
	switch {
	case shared && strings.HasPrefix(m.where, "/Users/"): // Lima shares the home directory of macOS by default
		c.Warnf(entry.At, "has no effect: %s cannot be created on the read-only root; choose a mount point below /mnt", m.where)
		return
	case remote:
	case begins("ephemeral") || m.device == "swap":
		c.refuse(entry, "a cloud's names for disks; use a path in /dev/disk")
	case slices.ContainsFunc([]string{"sd", "vd", "xvd", "nvme"}, begins):
		m.device = "/dev/" + m.device
	}
	if !slices.Contains(strings.Split(m.options, ","), "nofail") {
		m.options += ",nofail"
	}
	line := strings.Join([]string{m.device, m.where, m.fsType, m.options, m.numbers}, " ")
	c.file(entry.NewScalar("/etc/fstab")).Append("append", inline(entry, line+"\n"))
}

// network reads a network configuration in user data, as LXD and people write it.
func (c cloud) network(n *node) {
	if n == nil {
		return
	}
	described := network.FromCloudInit(n, c.Report)
	if !c.Failed() {
		for _, f := range described.Files("60-config-", c.cards(), c.Report) {
			addFile(c.out, &node{At: cmp.Or(f.At, n.At)}, network.Dir+f.Name, f.Text)
		}
	}
}

// powerState returns the commands that end the first boot's script.
func (c cloud) powerState(n *node) string {
	if !c.section(n, "mode", "delay", "message", "timeout", "condition") || !c.require(n, "mode") {
		return ""
	}
	mode := n.Get("mode")
	if !slices.Contains([]string{"reboot", "poweroff", "halt"}, mode.Text) {
		c.Errorf(mode.At, "expected reboot, poweroff or halt")
	}
	command := "systemctl " + mode.Text
	if delay := n.Get("delay"); delay != nil && c.Text(delay) != "now" {
		minutes, err := strconv.ParseUint(strings.TrimPrefix(delay.Text, "+"), 10, 16)
		if err != nil {
			c.Errorf(delay.At, "expected now, or a number of minutes")
		}
		command = fmt.Sprintf("sleep %d; %s", minutes*60, command)
	}
	if message := n.Get("message"); message != nil {
		command = "echo " + shellQuote(c.Text(message)) + "; " + command
	}
	condition := "true"
	if given := n.Get("condition"); given != nil {
		condition = c.command(given)
	}
	if lower := strings.ToLower(condition); lower == "true" || lower == "false" {
		condition = lower
	}
	return "if " + condition + "\nthen " + command + "\nfi\n"
}

// hostKeys installs the keys that sshd would otherwise generate.
func (c cloud) hostKeys(n *node) {
	if !c.Expect(n, document.Map) {
		return
	}
	for _, key := range n.Children {
		kind, part, _ := strings.Cut(key.Name, "_")
		supported := kind == "ed25519" || kind == "ecdsa"
		switch {
		case part == "public": // follows from the private key
		case part == "private" && supported:
			addFile(c.out, key, path.Join(hostKeyDir, "ssh_host_"+kind+"_key"), c.Text(key)).Set("mode", key.NewScalar("0600"))
		case part == "private" || part == "certificate":
			c.Warnf(key.At, "has no effect: sshd has an Ed25519 and an ECDSA host key, without certificates")
		default:
			c.Errorf(key.At, "unknown key; use ed25519_private or ecdsa_private")
		}
	}
}
