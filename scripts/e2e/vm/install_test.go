package vm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestInstall puts the running version on a second disk. The machine then boots from that
// one, with its own STATE, although the first disk has the same slot.
func TestInstall(t *testing.T) {
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	if err := os.WriteFile(second, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(second, 6<<30); err != nil {
		t.Fatal(err)
	}
	// The firmware tries it first, and finds nothing on it yet.
	n := boot(t, vm.Config{Args: []string{"-drive", "if=none,id=second,format=raw,file=" + second, "-device", "virtio-blk-pci,drive=second,bootindex=0"}})
	if output, err := n.try("become install --disk /dev/vda --erase --confirm vda"); err == nil || !strings.Contains(output, "this node is running from it") {
		t.Errorf("a node was installed over itself: %v %s", err, output)
	}
	if output := n.run("echo first > note; become install --disk /dev/vdb"); !strings.Contains(output, "/dev/vdb now holds corebox ") {
		t.Error(output)
	}
	if output, err := n.try("become install --disk /dev/vdb"); err == nil || !strings.Contains(output, "pass --erase --confirm vdb") {
		t.Errorf("a disk that holds something was written to: %v %s", err, output)
	}
	n.try("become systemctl poweroff")
	if err := n.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.up()
	if device, _, _ := strings.Cut(n.run("grep ' /var ' /proc/mounts"), " "); device != "/dev/vdb6" {
		t.Errorf("/var is %s", device)
	}
	if root := n.run("ls /sys/block/dm-0/slaves"); root != "vdb2\nvdb3" {
		t.Errorf("the root stands on %q", root)
	}
	if note, err := n.try("cat note"); err == nil {
		t.Errorf("the new STATE holds what the first one had: %s", note)
	}
}
