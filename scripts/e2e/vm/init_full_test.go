//go:build full

package vm_test

import (
	"crypto/sha256"
	"os/exec"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestInitPowerCuts cuts the power while init makes STATE and grows it, each time some writes
// further. TestPowerCuts does the same to whole nodes, for which `make test` has no time.
func TestInitPowerCuts(t *testing.T) {
	t.Parallel()
	d := newSmallDisk(t, 512)
	n := d.boot(vm.Config{DiskSize: "6G"})
	for _, writes := range []int{1, 4, 12, 30, 60} {
		if err := n.AfterWrites(t.Context(), writes, `probe: done`); err != nil {
			t.Fatal(err)
		}
		n.PowerCut()
		if err := n.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	expectAll(t, n.off(), `/dev/vda3 /var ext4 rw`, `/var has 5\d\d\d MiB`, `probe: done`)
	checkState(t, n.Disk)
}

func TestInitKeepsForeignState(t *testing.T) {
	t.Parallel()
	d := newSmallDisk(t, 512)
	d.write(d.state.Start, "XFSB\x00\x00\x10\x00")
	n := d.boot(vm.Config{})
	expectAll(t, n.off(),
		`init: cannot use STATE: /dev/vda3 holds .*; to erase it: echo .* > /dev/vda3, and restart; continuing without STATE`,
		`tmpfs /var tmpfs rw,nosuid,nodev`,
		`/run/corebox/state-lost: cannot use STATE`)
	disk := command(t, exec.Command("qemu-io", "-r", "-c", "read -v 209715200 512", n.Disk))
	if !strings.Contains(disk, "XFSB") {
		t.Errorf("STATE was written to:\n%s", disk)
	}
}

// TestInitRefuses has disks on which init cannot find its root: it says why and restarts.
func TestInitRefuses(t *testing.T) {
	t.Parallel()
	wrong := verity.Hash(sha256.Sum256(nil)).String()
	for name, test := range map[string]struct {
		words  string
		damage func(*smallDisk)
		want   string
	}{
		"hash of another root": {"roothash=" + wrong, func(*smallDisk) {},
			`no disk has a partition e3b0c442-98fc-1c14-9afb-f4c8996fb924 \(from roothash=\); found /dev/vda: 1 ROOT-A [-0-9a-f]{36}, 2 VERITY-A, 3 STATE; restarting in 10s`},
		"lost partition tables": {"", func(d *smallDisk) {
			d.write(0, strings.Repeat("\x00", 17<<10))
			d.write(smallDiskSize-17<<10, strings.Repeat("\x00", 17<<10))
		}, `no disk has a partition [-0-9a-f]{36} \(from roothash=\); found /dev/vda: .*; restarting in 10s`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newSmallDisk(t, 512)
			test.damage(d)
			expectAll(t, d.boot(vm.Config{}, test.words).off(), `init: cannot find the root: `+test.want)
		})
	}
}

// A development image opens a shell where it is asked to, here on a disk with large
// sectors, and boots on when the shell ends.
func TestInitBreak(t *testing.T) {
	t.Parallel()
	d := newSmallDisk(t, 4096)
	n := d.boot(vm.Config{Args: []string{"-global", "virtio-blk-pci.logical_block_size=4096", "-global", "virtio-blk-pci.physical_block_size=4096"}},
		"corebox.dev", "corebox.break=etc")
	n.expect(`init: a shell before the step "etc"; the boot continues when it exits`)
	n.expect(`[$#] $`)
	if err := n.Console.Send("cat /sysroot/etc/below; exit\r"); err != nil {
		t.Fatal(err)
	}
	n.expect(`root's`)
	expectAll(t, n.off(), `/dev/vda3 /var ext4`, `probe: done`)
}
