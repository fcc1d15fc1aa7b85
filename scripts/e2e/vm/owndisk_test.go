//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// inInit runs a command in the shell that corebox.break=switch opens, and cuts the power.
func (n *node) inInit(line, pattern string) []string {
	n.t.Helper()
	n.expect(`init: a shell before the step "switch"`)
	n.expect(`[$#] $`)
	_ = n.Console.Send(line + "; sync; echo finished-$((6*7))\r")
	found := n.expect(pattern)
	n.expect(`finished-42`)
	n.PowerCut()
	return found
}

// TestOwnDisk boots from a SCSI disk, beside another copy of the image on a disk whose driver
// comes first.
func TestOwnDisk(t *testing.T) {
	t.Parallel()
	for name, bios := range map[string]bool{"UEFI": false, "BIOS": true} {
		t.Run(name, func(t *testing.T) {
			const show = `echo is $(cat /run/corebox/boot-origin) $(readlink /run/corebox/state-device) $(cat /sysroot/etc/machine-id)`
			const onSCSI = `is (\S+-4\S+) /dev/sda1 /dev/sda6 (\w{32})`
			other, before := filepath.Join(t.TempDir(), "other.qcow2"), filepath.Join(t.TempDir(), "before.qcow2")
			command(t, exec.Command("qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", absolute(t, build+"/corebox.raw"), other))
			command(t, exec.Command("cp", other, before))
			untouched := func() {
				t.Helper()
				command(t, exec.Command("cmp", other, before))
			}
			n := start(t, vm.Config{
				BIOS: bios, Cmdline: "corebox.break=switch", Controller: "virtio-scsi-pci", DiskDevice: "scsi-hd",
				Args: []string{"-drive", "if=none,id=other,format=qcow2,file=" + other, "-device", "virtio-blk-pci,drive=other"},
			})
			// The other disk has never booted, and so has the same IDs.
			first := n.inInit(show, onSCSI)
			untouched()

			// Now it is a clone, with the node's own IDs and a STATE.
			command(t, exec.Command("cp", n.Disk, other))
			command(t, exec.Command("cp", n.Disk, before))
			if err := n.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			if bios { // GRUB has counted a boot on both, because none has finished
				n.expect(`cannot tell which of /dev/\w+ and /dev/\w+ the firmware has started`)
				n.inInit(`grep ' /sysroot/var ' /proc/mounts`, `tmpfs /sysroot/var tmpfs`)
			} else if second := n.inInit(show, onSCSI); second[0] != first[0] {
				t.Errorf("%q became %q", first[0], second[0])
			}
			untouched()
		})
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}
