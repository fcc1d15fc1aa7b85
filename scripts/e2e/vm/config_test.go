//go:build full

package vm_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/scripts/vm"
)

const (
	configSamples = "../../../pkg/node/provision/testdata/"
	butaneHeader  = "variant: fcos\nversion: 1.5.0\n"
	sampleKey     = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57EZ"
	// settled waits for the end of the boot, and lists the failed units.
	settled = "sudo sh -c 'while systemctl list-jobs --no-legend | grep -q start; do sleep 2; done; systemctl --failed --no-legend --plain'"
)

func readConfig(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeConfig(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func fwCfg(path string) []string {
	return []string{"-fw_cfg", "name=opt/com.coreos/config,file=" + path}
}

// powerCycle shuts the node down with its power button, and boots it again.
func (n *node) powerCycle() {
	n.t.Helper()
	if err := n.PressPowerButton(); err != nil {
		n.t.Fatal(err)
	}
	n.expect(`reboot: Power down`)
	n.off()
	n.powerOn()
	n.up()
}

func (n *node) powerOn() {
	n.t.Helper()
	if err := n.Start(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
}

// merging returns a config that merges others, so that one boot covers them all.
func merging(configs ...string) string {
	text := butaneHeader + "ignition:\n  config:\n    merge:\n"
	for _, config := range configs {
		text += "      - source: data:;base64," + base64.StdEncoding.EncodeToString([]byte(config)) + "\n"
	}
	return text
}

// TestConfigSamples boots the good samples and the examples that need no registry, from a
// URL, and checks them before and after a reboot.
func TestConfigSamples(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	command(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key))
	sample := func(name string) string { return readConfig(t, configSamples+name) }
	config := merging(readConfig(t, "../../../docs/examples/cloud-config.yaml"), readConfig(t, "../../../docs/examples/data-disk.bu"),
		strings.Replace(sample("ok-cloud-init-user.yaml"), sampleKey, strings.TrimSpace(readConfig(t, key+".pub")), 1),
		sample("ok-coreos-blank-line.yaml"), sample("ok-fcos-crlf.bu"), sample("ok-v3-bom.ign"), sample("ok-flatcar-docker.bu"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, config) }))
	defer server.Close()
	data, args := blankDisk(t, "data", 2<<30, "")
	n := boot(t, vm.Config{Args: args, Servers: map[int]int{80: server.Listener.Addr().(*net.TCPAddr).Port}, Cmdline: "ignition.config.url=http://" + vm.HostAddress + "/node"})
	check := func(shelves, notes string) {
		n.prints(settled, "",
			"hostname; stat -c %a /etc/hostname /opt/bin/count-boxes; cat /run/box-count "+plan.KeysDir+"/core; docker ps -q", "quay-one\n644\n755\nboxes=0\n"+sampleKey+" throwaway",
			"updatectl status | grep -c '^strategy  *off'; stat -c %a /etc/pier/*; sudo cat /run/pier-open", "1\n640\n640\none",
			"stat -c '%a %U:%G' /home/core/notes /home/core; cat notes/seen", "750 core:core\n700 core:core\n"+notes,
			"sh -lc 'command -v leave-note'; sysctl -n vm.max_map_count; date +%z", "/usr/local/bin/leave-note\n300000\n+0900",
			"sudo -iu clerk sh -c 'id -u; id -Gn; pwd; cd /var/lib/depot; stat -c %a settings; cat settings; echo shelves=13 > settings'", "1500\nclerk wheel\n/var/home/clerk\n600\n"+shelves,
			"grep 127.0.0 /etc/hosts; sudo cat /etc/app.env", "127.0.0.1 localhost\n127.0.0.9 depot.test\nLISTEN=10.0.2.15:8080",
			"grep -o '^/dev/vdb.' /proc/swaps; df -m /mnt/data | grep -c 'data  *1[67].. '; stat -c %U /mnt/data/uploads; readlink /dev/disk/by-label/data", "/dev/vdb1\n1\ncore\n../../vdb2")
		const want = "0\nporter users docker\n700 porter:porter\n600 porter:porter\nearly\n"
		if got := command(t, n.client("ssh", "-i", key, "porter@corebox", "sudo -n id -u; id -Gn; stat -c '%a %U:%G' . shift; cat shift")); got != want {
			t.Errorf("porter's session printed %q, want %q", got, want)
		}
	}
	check("shelves=12", "dawn")
	// The model that `config check` plans against is true to the image.
	links := plan.Links()
	links["/etc/localtime"] = "../usr/share/zoneinfo/Asia/Tokyo" // a sample sets the time zone
	query, want := "readlink", ""
	for link, target := range links {
		query, want = query+" "+link, want+target+"\n"
	}
	n.prints(query, strings.TrimSpace(want), "! sudo -u nobody sudo id", "sudo: nobody is not in the group wheel",
		"timeout 300 sh -c 'until docker volume ls -q | grep app; do sleep 1; done'", "app")
	n.powerCycle()
	check("shelves=13", "dawn\ndawn")
	n.run("sudo umount /mnt/data")
	n.PowerCut()
	command(t, exec.Command("sgdisk", "--verify", data))
	command(t, exec.Command("e2fsck", "-fn", fmt.Sprint(data, "?offset=", 257<<20)))
}

// TestConfigRefusedThenInstalled boots the bad samples from a config-2 drive. That node then
// installs another disk with a good config. The VM boots from that one, with its own STATE,
// although the first disk has the same slot.
func TestConfigRefusedThenInstalled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.MkdirAll(dir+"/openstack/latest", 0o755); err != nil {
		t.Fatal(err)
	}
	sample := func(name string) string { return readConfig(t, configSamples+name) }
	writeConfig(t, dir+"/openstack/latest/user_data", merging(sample("bad-packages.yaml"), sample("bad-misspelt-key.bu"), sample("bad-read-only-path.ign")))
	command(t, exec.Command("bsdtar", "-cf", dir+"/drive.iso", "--format=iso9660", "--options=volume-id=config-2", "-C", dir, "openstack"))
	_, args := blankDisk(t, "target", 6<<30, ",bootindex=0")
	n := boot(t, vm.Config{Args: append(args, "-cdrom", dir+"/drive.iso")})
	n.prints("hostname; test ! -e /var/lib/must-not-appear && sudo nodectl config diff", "corebox",
		"sudo mkfs.ext4 -q /dev/vdb && ! sudo mkfs.ext4 /dev/vdb", "mkfs.ext4: cannot format /dev/vdb: it holds ext4; -F erases that")
	for _, screen := range []string{n.run("sudo cat /dev/vcs1"), n.Console.String()} {
		expectAll(t, screen, `(?s)This node is not provisioned.*:3:1: packages.*:6:7: passwd.users.0.ssh_authorised_keys.*:14:9: storage.files.1.path`)
	}

	expectAll(t, n.run("! sudo install --disk /dev/vda --erase --confirm vda"), "this node is running from it")
	expectAll(t, n.run("! sudo install --disk /dev/vdb"), "it holds ext4.*pass --erase --confirm vdb")
	const config = `#cloud-config
hostname: installed
timezone: US/Hawaii
coreos: {units: [{name: 10-static.network, content: "[Match]\nName=e*\n[Network]\nAddress=10.0.2.15/23"}]}`
	output := n.pipe([]byte(config), "echo first > note; sync; sudo corebox install --disk /dev/vdb --erase --confirm vdb --config - --ssh-key '"+sampleKey+"'")
	expectAll(t, string(output), "/dev/vdb now holds corebox ")
	n.PowerCut()
	writeConfig(t, dir+"/drive.iso", strings.Repeat("\x00", 1<<20))
	n.powerOn()
	n.up()
	n.prints(settled, "", `hostname; date +%z; ip -br addr | grep -o '10\.[^ ]*'; cat .ssh/authorized_keys`, "installed\n-1000\n10.0.2.15/23\n"+sampleKey,
		"test ! -e note && findmnt -no SOURCE /var; ls /sys/block/dm-0/slaves", "/dev/vdb6\nvdb2\nvdb3")
	// A new store may use the reserved space: ext4 links only within one quota project.
	n.run("sudo sh -ec 'systemctl stop kvd; cd /var/lib; mv kvd kvd.old; systemctl start kvd; ln kvd/db corebox/db; : > other; ! ln other corebox/other'")
}
