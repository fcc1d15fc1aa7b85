package boot

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// NodeDir is where MountNode shows the node as a normal boot would see it.
const NodeDir = "/mnt/node"

// imageDir shows the root without the mounts on it, and so the image's own /etc.
const imageDir = runDir + "/image"

// MountNode mounts STATE and the node's /etc below NodeDir, for writing, with the image's /usr
// beside them. It is for a rescue boot, and may be called again.
func MountNode() error {
	device, err := idleState()
	if err != nil {
		return fmt.Errorf("cannot mount STATE: %w", err)
	}
	if err := unmountNode(); err != nil {
		return err
	}
	if err := requireClean(device); err != nil {
		return err
	}
	if err := mountExt4(device, NodeDir+"/var"); err != nil {
		return fmt.Errorf("%w; %s", err, repairHint)
	}
	if err := mount("/", imageDir, "none", unix.MS_BIND, ""); err != nil {
		return err
	}
	if err := mount(imageDir+"/usr", NodeDir+"/usr", "none", unix.MS_BIND, ""); err != nil {
		return err
	}
	store := NodeDir + etc.Default
	for _, dir := range []string{store.Upper(), store.Work()} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("cannot mount the node's /etc: %w", err)
		}
	}
	return mount("overlay", NodeDir+"/etc", "overlay", unix.MS_NOSUID|unix.MS_NODEV, store.MountOptions(imageDir+"/etc"))
}

// requireClean keeps writes away from a damaged file system.
func requireClean(device string) error {
	f, err := os.Open(device)
	if err != nil {
		return fmt.Errorf("cannot open STATE: %w", err)
	}
	defer func() { _ = f.Close() }()
	condition, err := examine(f)
	if err != nil {
		return err
	}
	if condition != ext4.Clean {
		return fmt.Errorf("STATE (%s) has errors; run 'sudo nodectl state repair' first", device)
	}
	return nil
}

func unmountNode() error {
	for _, dir := range []string{NodeDir + "/etc", NodeDir + "/usr", imageDir, NodeDir + "/var"} {
		err := unix.Unmount(dir, 0)
		notMounted := errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT)
		if err != nil && !notMounted {
			return fmt.Errorf("cannot unmount %s: %w; leave that directory, and close its files", dir, err)
		}
	}
	return nil
}
