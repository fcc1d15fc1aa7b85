package boot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// RepairState repairs the file system of STATE with e2fsck, whose messages go to output. It
// accepts every repair that e2fsck proposes, and never formats. STATE must not be /var: this is
// for a rescue boot, and for a boot that could not mount it. It undoes MountNode.
func RepairState(ctx context.Context, output io.Writer) error {
	device, err := idleState()
	if err != nil {
		return fmt.Errorf("cannot repair STATE: %w", err)
	}
	if err := unmountNode(); err != nil {
		return err
	}
	return repair(device, e2fsck(ctx, "/", output))
}

// idleState returns the device of STATE, unless the node is running on it.
func idleState() (string, error) {
	device, err := os.Readlink(stateLink)
	if err != nil {
		return "", errors.New("this host has no STATE partition")
	}
	if _, err := os.Stat(lost); errors.Is(err, fs.ErrNotExist) {
		return "", errors.New("it is in use as /var; run 'sudo nodectl rescue reboot' first")
	}
	if device == handover.Device && !exists(device) {
		return "", errors.New("it is encrypted and locked; run 'sudo nodectl state unlock' with the recovery key first")
	}
	return device, nil
}

// repair checks until a run finds nothing, because one repair can uncover the next problem.
func repair(device string, check checker) error {
	const mostRuns = 4
	args, err := prepareRepair(device)
	if err != nil {
		return err
	}
	for range mostRuns {
		result, err := check(append(args, "-f", "-y", device)...)
		switch result {
		case checkClean:
			return nil
		case checkFailed:
			return fmt.Errorf("cannot repair STATE: %w", err)
		}
		args = nil // the primary superblock is back
	}
	return fmt.Errorf("STATE still has errors after %d runs of e2fsck; the disk may be failing, see 'sudo dmesg'", mostRuns)
}

// prepareRepair returns the options that lead e2fsck to a superblock.
func prepareRepair(device string) ([]string, error) {
	f, err := os.OpenFile(device, os.O_RDWR|unix.O_EXCL, 0) // fails while it is mounted
	if err != nil {
		return nil, fmt.Errorf("cannot open STATE: %w", err)
	}
	defer func() { _ = f.Close() }()
	condition, err := examine(f)
	if err != nil {
		return nil, err
	}
	if err := ext4.FixBackups(f); err != nil {
		return nil, err
	}
	backups := ext4.Backups(f)
	if condition != ext4.NoSuperblock || len(backups) == 0 {
		return nil, nil
	}
	return []string{"-b", strconv.FormatInt(backups[0], 10), "-B", "4096"}, nil
}
