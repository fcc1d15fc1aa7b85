package installer

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestInspectFindsTheRunningDisk mounts a loop device in a namespace, and then makes it the root.
func TestInspectFindsTheRunningDisk(t *testing.T) {
	if _, err := os.Stat("/dev/loop-control"); err != nil || os.Getuid() != 0 {
		need.Missing(t, "root and loop devices")
	}
	dir := t.TempDir()
	err := thread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		output, err := exec.Command("sh", "-ec", `mount --make-rprivate /; cd "$0"; mkdir root; mkfs.ext4 -q disk 2M >/dev/null 2>&1
			mount -o loop disk root; mkdir root/sys root/dev; mount --rbind /sys root/sys; mount --rbind /dev root/dev
			findmnt -no SOURCE "$PWD/root"`, dir).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		disk := strings.TrimSpace(string(output))
		if target, err := Inspect(disk); err != nil || !target.InUse || target.Holds != "ext4" {
			t.Errorf("a mounted disk is %+v, %v", target, err)
		}
		if err := unix.Chroot(dir + "/root"); err != nil {
			return err
		}
		if target, err := Inspect(disk); err == nil || !strings.Contains(err.Error(), "running from it") {
			t.Errorf("the running disk is %+v, %v", target, err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
