package bootdisk_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// grubScenarios depend on how GRUB's script chooses. TestGRUB runs them in QEMU too.
func grubScenarios() []scenario {
	return []scenario{
		{"failed update", "1", `stage 2; boot 1; state good staged 1; activate; boot 2 2; state trial good 2; repair; names 1.efi 2+1-2.efi
			boot 2; state trial good 1; boot 1 1; state good failed 1; bless; names 1+3.efi 2.failed; boot 1 1 1 1 1; state good failed 1`},
		{"rot after a rollback", "1", updated + "activate; boot 1; bless; state good good 1; boot 1 1 1 2 2; bless; names 1.failed 2+3.efi"},
		{"image with two slots", "1 2", "boot 2; state trial good 2; boot 2 2 1; state good failed 1"},
		{"torn partition table", "1", "tear-gpt; boot 1; stage 2; activate; boot 2"},
		{"counted under UEFI", "1", "rename 1+3.efi 1+2-1.efi; boot 1; bless; names 1+3.efi"},
		{"kernel arguments", "1", `propose a=*; boot 1; arguments trial a=*; boot 1; arguments failed
			propose b=$c; boot 1; keep; boot 1; arguments good b=$c`},
	}
}

func TestBIOSScenarios(t *testing.T) {
	all := newReleases(t)
	for _, s := range append(grubScenarios(), []scenario{
		{"two updates", "1", updated + "state good good 2; begin 3; state good empty 2; stage 3; activate; boot 3; bless; names 2.efi 3+3.efi"},
		{"blessed on the last try", "1", onTrial + "boot 2 2; bless; boot 2; state good good 2"},
		{"rejected and retried", "1", onTrial + "reject; state failed good 1; boot 1 1 1 1 1; activate; boot 2; state trial good 2"},
		{"failed downgrade", "2", "stage 1; activate; boot 1 1 1; state trial good 2; boot 2; state good failed 2"},
		{"rot", "1", updated + "boot 2 2 2 1 1 1 1 1; state good failed 1"},
		{"re-armed at each boot", "1", updated + strings.Repeat("boot 2 2; bless;", 3) + "state good good 2"},
		{"withdrawn", "1", "stage 2; activate; deactivate; state good staged 1; boot 1 1 1 1 1"},
		{"rollback undone", "1", updated + "activate; deactivate; state good good 2; boot 2 2 2 1"},
		{"damaged state", "1", "boot 1; write EFI/Linux/slots.env x; bless; boot 1"},
		{"damaged script", "1", "write loader/grub/grub.cfg x; loader 1; boot 1"},
		{"changing firmware", "1", onTrial + "repair; firmware uefi; boot 2; repair; firmware bios; boot 2 1; state good failed 1"},
		{"bless on a full ESP", "1", onTrial + "fill; bless; boot 2; fill; bless; state good good 2"},
		{"reject on a full ESP", "1", onTrial + "fill; reject; boot 1; bless; state good failed 1"},
	}...) {
		t.Run(s.name, func(t *testing.T) {
			newBIOSNode(t, all, strings.Fields(s.installed)...).run(s.script).run("repair").fsck()
		})
	}
}

func TestVersionThatNeedsUEFI(t *testing.T) {
	all := newReleases(t)
	old := all["1"]
	old.UKI = bytes.Replace(old.UKI, []byte("COREBOX_BIOS"), []byte("ANOTHER_NAME"), 1)
	all["1"] = old
	n := newBIOSNode(t, all, "2").run("stage 1")
	n.refuses("version 1 needs UEFI", n.disk().Activate)
	n.run("firmware uefi; activate; boot 1")
}

// The installer reads a disk back with layout.Check.
func TestInstalledDiskBootsBothWays(t *testing.T) {
	for _, sector := range []int{512, 4096} {
		plan := release(t, "1").Layout()
		plan.Sector = sector
		m := &memory{sector: sector, pages: map[int64]*[page]byte{}}
		require.NoError(t, layout.Write(m, plan))
		require.NoError(t, layout.Check(m, plan))
		_, err := disktest.BootUEFI(m, plan.Size, sector)
		require.NoError(t, err)
		_, err = disktest.BootBIOS(m, plan.Size, sector)
		if want := sector == 512; (err == nil) != want || plan.BootsFromBIOS() != want {
			t.Errorf("a BIOS with %d-byte sectors: %v", sector, err)
		}
	}
}
