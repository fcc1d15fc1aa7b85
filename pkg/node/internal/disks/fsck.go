//go:build !client

package disks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// A Tool runs a program of the tools image. Its error wraps an exec.ExitError.
type Tool func(name string, args ...string) error

// examineIdle fails with EBUSY while the device is mounted.
func examineIdle(device string) (kind string, condition ext4.Condition, err error) {
	f, err := os.OpenFile(device, os.O_RDONLY|unix.O_EXCL, 0)
	if err != nil {
		return "", condition, err
	}
	defer func() { _ = f.Close() }()
	content, err := blkid.Probe(f)
	if err != nil {
		return "", condition, err
	}
	condition, err = ext4.Examine(f)
	return content.Type, condition, err
}

// CheckFilesystem makes the repairs that lose nothing, if the kernel has recorded an error on an ext file
// system. It returns an error if that must not be mounted.
func CheckFilesystem(device string, run Tool) error {
	kind, condition, err := examineIdle(device)
	if err != nil || !strings.HasPrefix(kind, "ext") || condition == ext4.Clean {
		return nil // the mount reports what cannot be read
	}
	if err := e2fsck(run, "-p", device); err != nil {
		return fmt.Errorf("%s has errors that are not safe to repair automatically: %w; run 'sudo nodectl fsck --repair %[1]s'", device, err)
	}
	return nil
}

// RepairFilesystem accepts all repairs that the program for a file system proposes.
func RepairFilesystem(device string, run Tool) error {
	kind, _, err := examineIdle(device)
	switch {
	case errors.Is(err, unix.EBUSY):
		err = errors.New("it is in use; unmount it first")
	case err != nil:
	case kind == "xfs":
		err = run("xfs_repair", device)
	case strings.HasPrefix(kind, "ext"):
		err = e2fsck(run, "-y", device)
	default:
		err = errors.New("it holds neither ext4 nor xfs")
	}
	if err != nil {
		return fmt.Errorf("cannot repair %s: %w", device, err)
	}
	return nil
}

func e2fsck(run Tool, mode, device string) error {
	const corrected = 1
	err := run("e2fsck", "-f", mode, device)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == corrected {
		return nil
	}
	return err
}
