//go:build full

package application

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

const (
	// bootedFile has the version that the lab's loader has chosen.
	bootedFile = "/var/lib/corebox/booted"
	badVersion = "3"

	webProject = `x-corebox: {settle: 0s, timeout: 10m}
services:
  web: {image: "registry.test/busybox:1", command: [sh, -c, %q], init: true, ports: ["%d:80"]}
`
)

// newSmallSite returns a cluster without a channel, whose health gate never passes badVersion.
func newSmallSite(t *testing.T, nodes int, build, firewall string) *operator {
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.NewOf(t, build))}
	for range nodes {
		n := o.addNode()
		o.Check(os.Remove(n.Dir + "/etc/corebox/update-root.json"))
		o.Write(n.Dir+"/etc/corebox/update.conf", "REBOOT_STRATEGY=lock\nHEALTH_TIMEOUT=20m\n")
		o.Write(n.Dir+"/etc/corebox/health.d/50-version", "! grep -qx "+badVersion+" "+bootedFile+"\n")
		o.Write(n.Dir+"/etc/corebox/firewall.conf", firewall)
	}
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.Boot()
	o.FormCluster(1)
	n := o.Nodes[0]
	n.Await("", "nodectl settings --heartbeat 10s")
	n.Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	return o
}

// setWeb returns the output, and the error as its last line.
func (o *operator) setWeb(command string, port int) string {
	o.Write(o.Dir+"/site/compose.yaml", fmt.Sprintf(webProject, command, port))
	return fmt.Sprint(o.nodectl("group", "set", "--yes", "site", "-f", "site"))
}

func (o *operator) awaitWeb() {
	o.Await("the application accepts connections", func() error {
		conn, err := net.DialTimeout("tcp", o.Nodes[0].Address+":8080", time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// upgradeTo matches the output and the error with a pattern. Meanwhile it resets a node that runs badVersion, as a watchdog would.
func (o *operator) upgradeTo(version, want string, options ...string) {
	slot, n := o.Dir+"/slots/"+version, o.Nodes[0]
	o.Check(disktest.MakeSlot(slot, version))
	result := make(chan string, 1)
	go func() { result <- fmt.Sprint(o.nodectl(append([]string{"upgrade", "--image", slot}, options...)...)) }()
	o.Await("the upgrade ends", func() error {
		_, removed := os.Stat(n.Dir + "/etc/corebox/health.d/50-version")
		if o.Read(n.Dir+bootedFile) == badVersion && removed == nil {
			n.CutPower()
			n.PowerOn()
		}
		if len(result) == 0 {
			return errors.New("it is running")
		}
		return nil
	})
	output := <-result
	o.T.Log(output)
	require.Regexp(o.T, "(?s)"+want+"$", output)
}

func (o *operator) upgradeAndFallBack() {
	n := o.Nodes[0]
	o.Step("a publisher's node is left alone", func() {
		n.Run("touch /etc/corebox/update-root.json")
		o.upgradeTo("2", "only the releases of its publisher.*exit status 1")
		n.Run("rm /etc/corebox/update-root.json")
	})
	o.Step("it waits for the window", func() {
		n.Run("echo 'REBOOT_WINDOW=" + time.Now().UTC().Add(12*time.Hour).Format("15:04") + " 1h' >>/etc/corebox/update.conf")
		command := o.command("upgrade", "--image", o.Dir+"/slots/2", "--from", o.Slot)
		screen, err := pty.Start(command)
		o.Check(err)
		shown, _ := io.ReadAll(screen) // it ends with EIO
		require.NoError(o.T, errors.Join(command.Wait(), screen.Close()), "%s", shown)
		require.Regexp(o.T, `(?s)\x1b\[Knode1 \[.* of [0-9.]+K\r\x1b\[K.*still have to reboot`, string(shown))
		o.upgradeTo("2", "node1: runs 1, and reboots into 2 in its window.*<nil>")
	})
	o.Step("it upgrades at once", func() {
		o.upgradeTo("2", "node1: runs 2\n<nil>", "--now")
		o.awaitWeb()
		o.upgradeTo("2", "is up to date\n<nil>")
	})
	o.Step("it falls back", func() {
		o.upgradeTo(badVersion, "the node is back on 2.*exit status 1", "--now")
		o.awaitWeb()
		o.upgradeTo(badVersion, "nothing was changed.*--retry.*exit status 1", "--now")
	})
	o.Step("it tries again", func() {
		n.Await("crashed", "updatectl lock --show")
		n.Run("rm /etc/corebox/health.d/50-version")
		o.upgradeTo(badVersion, "node1: runs 3\n<nil>", "--now", "--retry")
		require.Empty(o.T, n.Run("ls /var/lib/corebox/update/uploads"))
	})
}

func TestUpgradeBehindTheFirewall(t *testing.T) {
	o := newSmallSite(t, 1, "", "allow tcp 22\nallow deployed\n")
	rules := func() string { return o.Nodes[0].Run("nodectl firewall") }
	o.Step("a deploy opens its port", func() {
		require.Regexp(o.T, "(?s)opens the firewall with 'allow tcp 8080'.*<nil>$", o.setWeb("httpd -f", 8080))
		o.awaitWeb()
	})
	o.Step("a revert closes it", func() {
		require.Regexp(o.T, "(?s)'allow tcp 8081'.*exit status", o.setWeb("false", 8081))
		o.awaitWeb()
		require.NotContains(o.T, rules(), "tcp 8081")
	})
	o.upgradeAndFallBack()
	o.Step("a removal closes it", func() {
		require.Contains(o.T, fmt.Sprint(o.nodectl("group", "delete", "--yes", "site")), "<nil>")
		require.NotContains(o.T, rules(), "tcp 8080")
	})
}

func TestUpgradeOfTwoNodes(t *testing.T) {
	o := newSmallSite(t, 2, "", "allow tcp 22\nallow deployed\n")
	o.Nodes[0].AwaitLines(2, " healthy ", "nodectl nodes")
	o.Step("one after the other", func() {
		o.upgradeTo("2", "node1: sending the delta.*node1: runs 2\nnode2: sending the delta.*node2: runs 2\n<nil>", "--from", o.Slot)
		require.Contains(t, o.Nodes[1].Run("updatectl history"), "from a delta")
	})
	o.Step("it stops at the first failure", func() {
		o.upgradeTo(badVersion, "node1: 3 has failed.*no further node was upgraded.*exit status 1")
		o.upgradeTo("2", "node2: runs 2, and is up to date\n<nil>")
	})
	o.Step("the next version goes through, although its delta does not apply", func() {
		other := o.Dir + "/slots/2"
		kernel, err := os.ReadFile(other + "/corebox.efi")
		o.Check(err)
		o.Write(other+"/corebox.efi", string(kernel)+strings.Repeat("x", 512))
		o.upgradeTo("4", "node1: sending the whole release, .*because the delta does not apply.*node1: runs 4\n.*node2: runs 4\n<nil>", "--from", other)
	})
}

func TestUpgradeOfARelease(t *testing.T) {
	t.Setenv("COREBOX_TEST_RELEASE", version.Previous)
	o := newSmallSite(t, 1, sequence.Build(t), "allow tcp 22,8080\n")
	require.Contains(t, o.setWeb("httpd -f", 8080), "<nil>")
	o.upgradeAndFallBack()
}

func TestUpgradeRefusesAnOlderRelease(t *testing.T) {
	t.Setenv("COREBOX_TEST_RELEASE", "0.9.0")
	o := newSmallSite(t, 1, sequence.Build(t), "allow tcp 22\n")
	o.upgradeTo("2", "nothing was changed: .*by way of 0.10.0.*exit status 1")
}
