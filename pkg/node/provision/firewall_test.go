package provision

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

const firewallFile = "/etc/corebox/firewall.conf"

func withFiles(pathsAndTexts ...string) string {
	config := butane + "storage:\n  files:\n"
	for i := 0; i < len(pathsAndTexts); i += 2 {
		config += fmt.Sprintf("  - {path: %s, contents: {inline: %q}}\n", pathsAndTexts[i], pathsAndTexts[i+1])
	}
	return config
}

func TestCheckOfFirewall(t *testing.T) {
	const dropIn, port = "/etc/corebox/firewall.d/a.conf", "/etc/ssh/sshd_config.d/port.conf"
	for _, c := range [][2]string{
		{withFiles(firewallFile, "allow tcp 22 from 10.0.0.0/8"), ""},
		{withFiles(firewallFile, "allow tcp 80", dropIn, "allow tcp 22"), ""},
		{withFiles(firewallFile, "allow tcp 80") + "systemd: {units: [{name: sshd.service, enabled: false}]}", "nobody can log in"},
		{butane + "storage: {files: [{path: " + firewallFile + ", contents: {source: 'https://example.com/a'}}]}", "not checked offline"},
		{withFiles(dropIn, "allow tcp 80"), "warning: storage.files.0.path: the firewall would close SSH; add a rule such as 'allow tcp 22'"},
		{withFiles(firewallFile, "allow tcp 22", port, "Port 2222"), ""},
		{withFiles(firewallFile, "allow tcp 80", port, "Port 2222"), "'allow tcp 2222'"},
		{withFiles(firewallFile, "allow tcp 22 from role=bastion"), "to all but the cluster's nodes"},
		{withFiles(firewallFile, "allow tcp 22\nallow tcp http"), `firewall.conf:2: invalid port "http"`},
		{withFiles(firewallFile, ""), "there is no rule"},
		{withFiles("/etc/corebox/firewall.d/web", "allow tcp 80"), "its name must end in .conf"},
		{withFiles("/etc/corebox/firewall.conf.d/web.conf", "allow tcp 80"), "the firewall reads"},
		{withFiles("/etc/corebox/firewall/web.conf", "allow tcp 80"), "the firewall reads"},
		{withFiles("/etc/corebox/firewall.d/web/a.conf", "allow tcp 80"), "the firewall reads"},
		{withFiles("/etc/firewall.conf", "allow tcp 80"), "the firewall reads"},
	} {
		problems := Check(Document{Name: "f", Text: []byte(c[0])}, applets).Problems()
		if got := fmt.Sprint(problems); len(problems) != min(len(c[1]), 1) || !strings.Contains(got, c[1]) {
			t.Errorf("%s\ngot %s, want %q", c[0], got, c[1])
		}
	}
}

func TestFirewallIsLoadedAtEachChange(t *testing.T) {
	const load = "nodectl firewall load"
	n := newNode(t)
	n.must(n.boot(withFiles(firewallFile, "allow tcp 22")))
	n.ran(load)
	n.must(n.apply(withFiles(firewallFile, "allow tcp 80"), time.Minute))
	n.ran(load)
	_, err := n.Revert()
	n.must(err)
	n.ran(load)
	n.must(n.apply(withFiles(firewallFile, "allow tcp 80"), time.Minute))
	n.ran(load)
	n.must(n.Boot(t.Context()))
	n.ran(load)
	n.expect(firewallFile, "<allow tcp 22>")
	n.must(n.apply(butane, 0))
	n.ran(load)
}

func TestFirewallOnTrialNeedsANewConnection(t *testing.T) {
	const (
		header = "  sl  local_address rem_address   st tx_queue rx_queue\n   0: 00000000:0016 00000000:0000 0A 00000000:00000000\n"
		old    = "   1: 0F02000A:0016 0202000A:C001 01 00000000:00000000\n"
	)
	n := newNode(t)
	n.must(n.boot(butane))
	n.write("/proc/net/tcp", header+old)
	n.must(n.apply(withFiles(firewallFile, "allow tcp 22"), time.Minute))
	for name, other := range map[string]string{
		"none":                 "",
		"from the node itself": "   2: 0100007F:0016 0100007F:C002 01 00000000:00000000\n",
		"to another port":      "   2: 0F02000A:0050 0202000A:C002 01 00000000:00000000\n",
		"half open":            "   2: 0F02000A:0016 0202000A:C002 03 00000000:00000000\n",
	} {
		n.write("/proc/net/tcp", header+old+other)
		if n.RequireNewConnection() == nil {
			t.Errorf("accepted with the new connection: %s", name)
		}
	}
	n.write("/proc/net/tcp", header+old+"   2: 0F02000A:0016 0202000A:C002 01 00000000:00000000\n")
	n.must(n.RequireNewConnection())
	n.must(n.Confirm())

	n.must(n.apply(withFiles(firewallFile, "allow tcp 22", "/etc/other", "x"), time.Minute))
	n.must(n.RequireNewConnection())
}

func TestGroupCannotCloseSSH(t *testing.T) {
	const sshd, wanted = "/etc/systemd/system/sshd.service", "/etc/systemd/system/multi-user.target.wants/sshd.service"
	for name, c := range map[string]struct {
		rule    string
		prepare func(*testNode)
		refused bool
	}{
		"closed":         {"allow tcp 80", func(*testNode) {}, true},
		"open":           {"allow tcp 22", func(*testNode) {}, false},
		"closed already": {"allow tcp 80", func(n *testNode) { n.write("/etc/corebox/firewall.d/own.conf", "allow tcp 81") }, false},
		"masked":         {"allow tcp 80", func(n *testNode) { n.must(os.Symlink(os.DevNull, n.path(sshd))) }, false},
		"disabled":       {"allow tcp 80", func(n *testNode) { n.must(os.Remove(n.path(wanted))) }, false},
	} {
		n := groupNode(t, "")
		n.write(wanted, "")
		c.prepare(n)
		err := n.setGroups("web", oneFile(firewallFile, c.rule))
		if strings.Contains(fmt.Sprint(err), "would close SSH") != c.refused || (err != nil) != c.refused || n.exists(firewallFile) == c.refused {
			t.Errorf("%s: got %v, and the file is %s", name, err, n.describe(firewallFile))
		}
	}
}
