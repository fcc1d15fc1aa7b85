//go:build full

package vm_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestSlowHost boots on a CPU that, by the guest's clock, takes 64 ns for each instruction.
func TestSlowHost(t *testing.T) {
	t.Parallel()
	n := boot(t, vm.Config{Args: []string{"-icount", "shift=6", "-no-reboot"}})
	took := n.activeSince("corebox-bless.service")
	t.Logf("blessed after %v by the guest's clock", took)
	if took < 3*time.Minute {
		t.Error("the guest was too fast to reach systemd's default timeouts")
	}
	timeout := regexp.MustCompile(`(?im)^.*(timed out|watchdog timeout|failed with result|worker .* killed).*$`)
	for _, line := range timeout.FindAllString(n.run("become journalctl -b -o cat -t systemd -t systemd-udevd"), -1) {
		t.Error(line)
	}
}

// TestInitWaitsForSlowDisk plugs the disk in only after init has been waiting for a minute.
func TestInitWaitsForSlowDisk(t *testing.T) {
	t.Parallel()
	n := newSmallDisk(t, 512).boot(vm.Config{Unplugged: true})
	n.expect(`init: waiting for 1m\d+s: cannot find the root`)
	if err := n.PlugDisk(); err != nil {
		t.Fatal(err)
	}
	expectAll(t, n.off(), `/dev/sda3 /var ext4 rw`, `probe: done`)
}
