package provision

import (
	"errors"
	"net"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	otherKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBPgTJlSWQxuqeTr7MgtAU+xH6kZsUtHT4bzSFFxrd1y"
	// A drive of Proxmox VE, for a VM with a user, a password and a static address.
	proxmoxUser = cloud + "hostname: quay\nmanage_etc_hosts: true\nfqdn: quay.example.test\nuser: pilot\n" +
		"password: $5$abcdefgh$XIppta5rT8zJUu4vAOKQXrwq9uY4Ijlz6VjyOmkx5i4\nssh_authorized_keys:\n  - " + publicKey +
		"\nchpasswd:\n  expire: False\nusers:\n  - default\npackage_upgrade: true\n"
	proxmoxNetwork = `version: 1
config:
    - type: physical
      name: eth0
      mac_address: 'bc:24:11:00:00:01'
      subnets:
      - type: static
        address: '192.0.2.50'
        netmask: '255.255.255.0'
        gateway: '192.0.2.1'
    - type: nameserver
      address:
      - '192.0.2.3'
      search:
      - 'example.test'
`
	platformFile = network.Dir + platformPrefix + "eth0.network"
)

// bootDrive boots a node that has one card, with pairs of a name and a text on a NoCloud drive.
func (n *testNode) bootDrive(pairs ...string) error {
	n.t.Helper()
	files := fstest.MapFS{"meta-data": {Data: []byte("instance-id: a\n")}}
	for i := 0; i < len(pairs); i += 2 {
		files[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	n.listCards = func() (network.Cards, error) {
		return network.Cards{{Name: "ens18", MAC: net.HardwareAddr{0xbc, 0x24, 0x11, 0, 0, 1}, Permanent: true}}, nil
	}
	var err error
	n.drive, err = source.NoCloud(files)
	n.must(err)
	return n.Boot(n.t.Context())
}

func TestProxmox(t *testing.T) {
	if problems := Check(Document{Text: []byte(proxmoxUser)}, applets).String(); problems != "" {
		t.Error(problems)
	}
	n := newNode(t)
	n.must(n.bootDrive("user-data", proxmoxUser+"write_files: [{path: /etc/a, content: $private_ipv4}]", "vendor-data", "", "network-config", proxmoxNetwork))
	n.expect(keys+"pilot", publicKey, keys+"core", "absent", "/etc/group", "wheel:x:27:core,pilot", "/etc/shadow", "pilot:$5$abcdefgh$",
		"/etc/hosts", "quay.example.test quay", "/etc/a", "<192.0.2.50>",
		platformFile, "PermanentMACAddress=bc:24:11:00:00:01", platformFile, "Address=192.0.2.50/24", platformFile, "DNS=192.0.2.3")
	if restarts := strings.Count(n.commands.String(), "try-reload-or-restart -- systemd-networkd"); restarts != 1 {
		t.Errorf("networkd was reloaded %d times:\n%s", restarts, &n.commands)
	}
	n.must(n.apply(cloud+"hostname: later", 0))
	n.expect(platformFile, "192.0.2.50")
}

func TestNetworkErrorLeavesDHCPAndKeys(t *testing.T) {
	n := newNode(t)
	err := n.bootDrive("user-data", proxmoxUser, "network-config", strings.Replace(proxmoxNetwork, "255.255.255.0", "255.0.255.0", 1))
	if !errors.Is(err, errNetwork) {
		t.Fatal(err)
	}
	n.expect(noticeFile, "cidata/network-config:9:9:", noticeFile, "installed for: pilot", platformFile, "absent", keys+"pilot", publicKey, appliedFile, "absent")
}

func TestCorrectedDriveReplacesTheNetwork(t *testing.T) {
	n := newNode(t)
	if err := n.bootDrive("user-data", cloud+"packages: [a]", "network-config", proxmoxNetwork); !errors.Is(err, ErrRefused) {
		t.Fatal(err)
	}
	n.expect(platformFile, "192.0.2.50")
	n.must(n.bootDrive("user-data", proxmoxUser, "network-config", "version: 1\nconfig: [{type: nameserver, address: [192.0.2.9]}]"))
	n.expect(platformFile, "absent", network.Dir+network.DefaultFile+".d/"+platformPrefix+"dns.conf", "DNS=192.0.2.9")
}

func TestRefusedConfigAdmits(t *testing.T) {
	user := func(more string) string {
		return cloud + "packages: [a]\nusers: [{name: ann, ssh_authorized_keys: [junk, " + publicKey + "], " + more + "}]\n"
	}
	const sshdSettings = "write_files: [{path: /etc/ssh/sshd_config.d/a.conf, content: 'Port 2222'}]"
	for name, c := range map[string]struct {
		config          string
		admitted, admin bool
	}{
		"sudo rule":                {user("sudo: 'ALL=(ALL) NOPASSWD:ALL'"), true, true},
		"sudo group":               {user("groups: [sudo, missing]"), true, true},
		"limited sudo rule":        {user("sudo: 'ALL=(ALL) NOPASSWD:/bin/id'"), true, false},
		"ordinary user":            {user("gecos: Ann"), true, false},
		"impossible ID and shell":  {user("uid: 0, shell: /bin/zsh"), true, false},
		"no shell":                 {user("shell: /sbin/nologin"), false, false},
		"perhaps confined by sshd": {user("gecos: Ann") + sshdSettings, false, false},
		"administrator and sshd":   {user("groups: wheel") + sshdSettings, true, true},
		"deleted":                  {butane + "x: y\npasswd: {users: [{name: ann, should_exist: false, ssh_authorized_keys: [" + publicKey + "]}]}", false, false},
		"Butane":                   {butane + "x: y\npasswd: {users: [{name: ann, groups: [wheel], ssh_authorized_keys: [" + publicKey + "]}]}", true, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			if err := n.boot(c.config); !errors.Is(err, ErrRefused) {
				t.Fatal(err)
			}
			admitted := strings.HasSuffix(n.describe(keys+"ann"), "<"+publicKey+"\n>")
			admin := strings.Contains(n.describe("/etc/group"), "wheel:x:27:core,ann")
			if admitted != c.admitted || admin != c.admin {
				t.Errorf("admitted: %v, administrator: %v\n%s", admitted, admin, &n.log)
			}
			n.expect(keys+"core", "absent", firstBootFlag, "absent", "/etc/ssh/sshd_config.d/a.conf", "absent")
		})
	}
}

func TestCorrectionTakesKeysBack(t *testing.T) {
	const corrected = cloud + "users: [{name: ann, ssh_authorized_keys: [" + otherKey + "]}]"
	for name, correct := range map[string]func(*testNode) error{
		"boot":  func(n *testNode) error { return n.boot(corrected) },
		"apply": func(n *testNode) error { return n.apply(corrected, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			_ = n.boot(cloud + "packages: [a]\nssh_authorized_keys: [" + publicKey + "]\nusers: [{name: ann, groups: sudo, ssh_authorized_keys: [" + publicKey + "]}]")
			n.expect(keys+"core", publicKey, "/etc/group", "wheel:x:27:core,ann")
			n.write(allowLockoutFile, "")
			n.must(correct(n))
			n.expect(keys+"core", "absent", keys+"ann", "<"+otherKey+"\n>", "/etc/group", "wheel:x:27:core\n")
		})
	}
}

func TestVendorData(t *testing.T) {
	const multipass = cloud + "growpart: {mode: auto, devices: [/], ignore_growroot_disabled: false}\nusers: [default]\nmanage_etc_hosts: true\n" +
		"ssh_authorized_keys: [" + publicKey + "]\ntimezone: Asia/Tokyo\nsystem_info: {default_user: {name: ubuntu}}\npackages: [pollinate]\nhostname: vendor\n"
	const ignition = `{"ignition":{"version":"3.4.0"},"storage":{"files":[{"path":"/etc/hostname","contents":{"source":"data:,ignited"}}]}}`
	for name, c := range map[string]struct {
		user, vendor, log string
		want              []string
	}{
		"Multipass":       {cloud + "{}", multipass, "packages: left out", []string{keys + "ubuntu", publicKey, "/etc/localtime", "Tokyo"}},
		"no user data":    {"", multipass, "", []string{keys + "ubuntu", publicKey}},
		"user data wins":  {cloud + "hostname: mine", multipass, "", []string{"/etc/hostname", "mine", keys + "ubuntu", publicKey}},
		"turned off":      {cloud + "vendor_data: {enabled: false}", multipass, "", []string{keys + "ubuntu", "absent"}},
		"not for Butane":  {butane, multipass, "", []string{keys + "ubuntu", "absent"}},
		"Ignition in it":  {proxmoxUser, ignition, "", []string{"/etc/hostname", "ignited", keys + "pilot", publicKey}},
		"script":          {cloud + "runcmd: [echo]", "#!/bin/sh\necho v", "", []string{"/var/lib/corebox/runcmd", "/part-1\necho\n", "/var/lib/corebox/scripts/part-1", "echo v"}},
		"cannot be done":  {cloud + "hostname: mine", multipass + "write_files: [{path: /usr/bin/a}]", "vendor data is left out", []string{"/etc/hostname", "mine", keys + "ubuntu", publicKey}},
		"in no format":    {cloud + "hostname: mine", "colour: red", "vendor data is left out", []string{"/etc/hostname", "mine"}},
		"has my boundary": {cloud + "write_files: [{path: /etc/a, content: '\n--corebox\n'}]", multipass, "", []string{"/etc/a", "--corebox"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.must(n.bootDrive("user-data", c.user, "vendor-data", c.vendor))
			n.expect(c.want...)
			if !strings.Contains(n.log.String(), c.log) {
				t.Errorf("the log lacks %q:\n%s", c.log, &n.log)
			}
			shown, err := n.Document()
			n.must(err)
			if changes, err := n.Diff(t.Context(), Document{Text: shown}); err != nil || len(changes) > 0 {
				t.Errorf("applying what config show prints: %v, %v", changes, err)
			}
		})
	}
}

func TestPlatformKeysFollowTheDefaultUser(t *testing.T) {
	n := newNode(t)
	n.must(n.bootDrive("user-data", cloud+"user: pilot", "meta-data", "public-keys: ["+publicKey+"]"))
	n.expect("/var/home/pilot/.ssh/authorized_keys", "0600 1001:1001 <"+publicKey, "/var/home/core/.ssh/authorized_keys", publicKey)
}
