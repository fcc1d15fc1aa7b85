//go:build full

package vm_test

import (
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestLiveISOInstallsAMirror leaves the CD first in the boot order. The boot disk then fails while the node runs.
func TestLiveISOInstallsAMirror(t *testing.T) {
	t.Parallel()
	config := writeConfig(t, filepath.Join(t.TempDir(), "node.bu"), butaneHeader+"boot_device: {mirror: {devices: [/dev/vda, /dev/vdb]}}\n")
	iso := prepareLive(t, "iso", "--config", config, "--install", "name=vda")
	second := filepath.Join(t.TempDir(), "second")
	makeBlank(t, second)
	n := start(t, vm.Config{Image: sparseDisk(t, 4, ""), Args: append(asCD(iso),
		"-drive", "if=none,id=second,format=qcow2,file="+second, "-device", secondDevice+"bootindex=2")})
	m := mirrored{subject: subject{n, &history{}}, second: second}
	m.expect("corebox is installed on /dev/vda; rebooting")
	m.expect("rebooting to mirror the boot disk")
	m.up()
	m.eventually("nodectl mirror", `(?s)/dev/vda +in sync.*/dev/vdb +in sync`)
	expectAll(t, m.run("cat /sys/firmware/efi/efivars/Boot0* | tr -dc 'a-z0-9 '"), "corebox mirror 1", "corebox mirror 2")
	m.run("echo before | sudo tee /var/events && sync")

	m.must(m.FailDisk())
	_, _ = m.try("sync; echo 3 | sudo tee /proc/sys/vm/drop_caches; cat /usr/lib/systemd/* >/dev/null") // the node ends the connection
	m.expect("Kernel panic.*dm-verity")
	m.PowerCut()
	m.takeOut(m.Disk)
	m.powerOn()
	m.expect("not installing again: found vdb")
	m.up()
	m.prints("cat /var/events", "before")
	m.reports(`16-mirror.*degraded`)
}
