package bootdisk_test

import (
	"fmt"
	"strings"
	"testing"
)

const (
	onTrial = "stage 2; activate; boot 2;"
	updated = onTrial + "bless;"
)

type scenario struct{ name, installed, script string }

// bootScenarios depend on how systemd-boot chooses. TestSystemdBoot runs them in QEMU too.
// A rename to "+3" is what the bless of an earlier release does.
func bootScenarios() []scenario {
	return []scenario{
		{"failed update", "1", `stage 2; boot 1; state good staged 1; activate; names 1.efi 2+3-0.efi
			boot 2 2 2; state trial good 1; boot 1 1; state good failed 1
			bless; names 1+3.efi 2.failed; rename 1+3.efi 1+0-9.efi; boot 1`},
		{"both counters at zero on a new disk", "1 2", "rename 1+3.efi 1+0-3.efi; rename 2+3.efi 2+0-50.efi; boot 1; state good failed 1"},
		{"both counters at zero under 0.1.0", "1", `stage 2; activate; rename 2+3-0.efi 2+0-3.efi; rename 1.efi 1+3.efi
			boot 1 1 1 1; names 1+0-3.efi 2+0-3.efi; state good failed 1`},
		{"both counters at zero without a last resort", "1 2", `write loader/entries/corebox-last-resort.conf #
			rename 1+3.efi 1+0-3.efi; rename 2+3.efi 2+0-50.efi; boot 2; state trial good 2; reject; boot 1`},
		{"failed downgrade", "2", "stage 1; activate; names 1+3-0.efi 2+0-3.efi; boot 1 1 1; state trial good 2; boot 2; state good failed 2"},
		{"truncated UKI", "1", "truncated 2; state good empty 2; bless; names 1+3.efi; boot 1"},
		{"two names", "1", `stage 2; activate; rename 2+3-0.efi 2+3-0.efi 2+2-1.efi
			boot 2; names 1.efi 2+2-1.efi 2+3-0.efi; repair; state trial good 2; boot 2; names 1.efi 2+1-2.efi`},
		{"torn partition table", "1", "tear-gpt; boot 1; stage 2; activate; boot 2"},
		{"new bootloader", "1", "loader 2; boot 1"},
		{"default entry", "1 2", "write loader/loader.conf default corebox_1*; rename 1+3.efi 1+0-4.efi; boot 1"},
	}
}

func TestScenarios(t *testing.T) {
	all := newReleases(t)
	for _, s := range append(bootScenarios(), []scenario{
		{"two updates", "1", updated + "state good good 2; begin 3; state good empty 2; stage 3; activate; boot 3; bless; names 2.efi 3+3.efi"},
		{"blessed on the last try", "1", onTrial + "boot 2 2; bless; boot 2; state good good 2"},
		{"rejected and retried", "1", onTrial + "reject; reject; state failed good 1; boot 1 1 1 1 1; activate; boot 2; state trial good 2"},
		{"rejected downgrade", "2", "stage 1; activate; boot 1; reject; boot 2 2 2 2 2; state good failed 2"},
		{"rot", "1", updated + "boot 2 2 2 1 1 1 1 1; state good failed 1"},
		{"rot after a rollback", "1", updated + "activate; boot 1; bless; state good good 1; boot 1 1 1 2 2; bless; names 1.failed 2+3.efi"},
		{"rollback to 0.1.0", "1", updated + "activate; boot 1; state trial good 1; rename 1+2-1.efi 1+3.efi; state good good 1; activate; boot 2"},
		{"withdrawn", "1", "deactivate; stage 2; activate; activate; deactivate; state good staged 1; boot 1 1 1 1 1"},
		{"rollback undone", "1", updated + "activate; deactivate; state good good 2; boot 2 2 2 1"},
		{"retry undone", "1", onTrial + "boot 2 2 1; activate; deactivate; state good failed 1"},
		{"superseded before the reboot", "2", "stage 1; activate; begin 3; names 2+3.efi; stage 3; activate; boot 3"},
		{"late bless", "1", "stage 2; activate; bless; boot 2; bless; activate; bless; state good trial 1; boot 1"},
		{"image with two slots", "1 2", "boot 2; state trial good 2; bless; boot 2; state good good 2"},
		{"two names of a good slot", "1", "rename 1+3.efi 1+3.efi 1+2-1.efi; boot 1; bless; names 1+3.efi; stage 2; boot 1"},
		{"only the short name", "1", onTrial + "rename 2+2-1.efi COREBO~7.EFI; boot 2; state trial good 2; repair; boot 2 2 2 1"},
		{"damaged records", "1", onTrial + "write EFI/Linux/slots.json {; state trial good 2; bless; state good good 2"},
		{"foreign files", "1", "write EFI/Linux/rescue.efi x; write EFI/Linux/extra/a x;" + updated + "names 1.efi 2+3.efi extra rescue.efi"},
		{"bless on a full ESP", "1", onTrial + "fill; bless; boot 2; fill; bless; state good good 2"},
		{"reject on a full ESP", "1", onTrial + "fill; reject; boot 1; bless; state good failed 1"},
	}...) {
		for _, sector := range []int{512, 4096} {
			t.Run(fmt.Sprintf("%s/%d", s.name, sector), func(t *testing.T) {
				newNode(t, all, sector, strings.Fields(s.installed)...).run(s.script).run("repair").fsck()
			})
		}
	}
}

func TestOrdinaryBootWritesOneSector(t *testing.T) {
	all := newReleases(t)
	for _, n := range []*node{newNode(t, all, 512, "1"), newBIOSNode(t, all, "1")} {
		n.run(updated + "loader 2; boot 2")
		n = n.with(n.memory.clone()).run("bless; bless; loader 2; deactivate; propose; repair")
		if got := len(n.memory.writes()); got != 1 {
			t.Errorf("%d sectors were written", got)
		}
	}
}
