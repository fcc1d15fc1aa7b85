package boot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/toolsimage"
)

const (
	// checkLog holds the output of e2fsck, if this boot ran it.
	checkLog   = runDir + "/e2fsck.log"
	repairHint = "to repair it, run 'sudo nodectl state repair' and reboot"
)

// A checkResult is what the exit status of e2fsck means.
type checkResult int

const (
	checkClean       checkResult = iota
	checkCorrected               // it changed something, and left no error that it knows of
	checkUncorrected             // with -p: the rest needs a person's consent
	checkFailed                  // it did not run to its end, and says nothing about the file system
)

func resultOfStatus(status int) checkResult {
	const corrected, rebootAdvised, uncorrected = 1, 2, 4
	switch {
	case status == 0:
		return checkClean
	case status < 0: // killed
		return checkFailed
	case status&uncorrected != 0:
		return checkUncorrected
	case status&^(corrected|rebootAdvised) == 0:
		return checkCorrected
	}
	return checkFailed
}

// A checker runs e2fsck. The error describes any result but checkClean.
type checker func(args ...string) (checkResult, error)

// e2fsck returns a checker that uses the tools image of the root that is mounted at root.
func e2fsck(ctx context.Context, root string, output io.Writer) checker {
	return func(args ...string) (checkResult, error) {
		err := toolsimage.Command{Root: root, Name: "e2fsck", Args: args, Stdout: output, Stderr: output}.Run(ctx)
		return resultOf(err), err
	}
}

func resultOf(err error) checkResult {
	if err == nil {
		return checkClean
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return resultOfStatus(exit.ExitCode())
	}
	return checkFailed
}

// examine returns the condition of STATE's file system, or an error if the partition holds
// something else. A partition with only backup superblocks counts as ext4.
func examine(f *os.File) (ext4.Condition, error) {
	content, err := blkid.Probe(f)
	unrecognised := err == nil && content.Type == "" && content.Table == ""
	if unrecognised && len(ext4.Backups(f)) > 0 {
		return ext4.NoSuperblock, nil
	}
	if err := usable(f.Name(), content, err); err != nil {
		return ext4.NoSuperblock, err
	}
	return ext4.Examine(f)
}

// mountChecked mounts STATE at /var. If it has errors or does not mount, e2fsck first makes the
// repairs that lose nothing.
func (b *boot) mountChecked(f *os.File) error {
	condition, err := examine(f)
	if err != nil {
		return err
	}
	if condition == ext4.NoSuperblock {
		return fmt.Errorf("the superblock of STATE (%s) is damaged; %s", f.Name(), repairHint)
	}
	if condition == ext4.Clean && mountExt4(f.Name(), varDir) == nil {
		// An error that aborted the journal shows only once that has been replayed.
		condition, err = ext4.Examine(f)
		if err == nil && condition == ext4.Clean {
			return nil
		}
		if err := unix.Unmount(varDir, 0); err != nil {
			return fmt.Errorf("cannot unmount STATE to check it: %w", err)
		}
	}
	if err := b.preen(f.Name()); err != nil {
		return err
	}
	if err := mountExt4(f.Name(), varDir); err != nil {
		return fmt.Errorf("%w; %s", err, repairHint)
	}
	return nil
}

// preen runs e2fsck -p, and returns an error if STATE must not be mounted for writing.
func (b *boot) preen(device string) error {
	b.say(problem, "STATE (%s) has errors: checking it", device)
	log, err := os.Create(checkLog)
	if err != nil {
		return fmt.Errorf("cannot check STATE: %w", err)
	}
	defer func() { _ = log.Close() }()
	result, err := stateChecker(context.Background(), sysroot, log)("-p", "-f", device)
	switch result {
	case checkUncorrected:
		return fmt.Errorf("STATE (%s) has errors that are not safe to repair automatically (see %s); %s", device, checkLog, repairHint)
	case checkFailed:
		b.say(problem, "cannot check STATE: %v; see %s", err, checkLog)
	default:
		b.say(problem, "STATE is repaired; see %s", checkLog)
	}
	return nil
}

func mountExt4(device, dir string) error {
	// Containers are not bound by nodev and nosuid: overlayfs has options of its own.
	const flags, options = unix.MS_NOSUID | unix.MS_NODEV, "errors=remount-ro"
	if mount(device, dir, "ext4", flags, options+",prjquota") == nil {
		return nil
	}
	return mount(device, dir, "ext4", flags, options) // somebody else made it
}
