//go:build full

package vm_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestPowerCuts cuts the power 20 times during first boots, while STATE is made and grown:
// five times on each of four new disks, each time some writes further. The boot after that
// always comes up, on a STATE without a fault. The machines' clocks say 1970.
func TestPowerCuts(t *testing.T) {
	t.Parallel()
	for disk := range 4 {
		t.Run(fmt.Sprint(disk), func(t *testing.T) {
			t.Parallel()
			n := start(t, vm.Config{DiskSize: "6G", Args: []string{"-rtc", "base=1970-01-01"}})
			for cut := range 5 {
				if err := n.AfterWrites(t.Context(), 1+disk*7+cut*30, `Finished .*corebox-bless\.service`); err != nil {
					t.Fatal(err)
				}
				n.PowerCut()
				if err := n.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			n.up()
			if failed := n.run("become systemctl --failed --no-legend --plain"); failed != "" {
				t.Errorf("failed units:\n%s", failed)
			}
			if year, err := strconv.Atoi(n.run("date +%Y")); err != nil || year < 2025 {
				t.Errorf("the year is %d, %v", year, err)
			}
			n.try("become systemctl poweroff")
			if err := n.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			checkState(t, n.Disk)
		})
	}
}

// checkState has e2fsck look at the STATE of a machine that is off.
func checkState(t *testing.T, disk string) {
	t.Helper()
	raw := filepath.Join(t.TempDir(), "raw")
	if output, err := exec.Command("qemu-img", "convert", "-O", "raw", disk, raw).CombinedOutput(); err != nil {
		t.Fatalf("qemu-img: %v\n%s", err, output)
	}
	state := partition(t, raw, "STATE")
	if state.Size < 2<<30 {
		t.Errorf("STATE has %d MiB of the 6 GiB disk", state.Size>>20)
	}
	if output, err := exec.Command("e2fsck", "-fn", fmt.Sprintf("%s?offset=%d", raw, state.Start)).CombinedOutput(); err != nil {
		t.Errorf("e2fsck: %v\n%s", err, output)
	}
}
