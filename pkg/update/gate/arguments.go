package gate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/slots"
)

// argumentsTrial stands in for the version when new kernel arguments are on trial.
const argumentsTrial = "arguments"

// triesArguments says whether this boot has kernel arguments that the next one will not have.
func (n Node) triesArguments() bool {
	commandLine, _ := os.ReadFile(n.path("/proc/cmdline")) // without it, nothing is on trial
	marked := slices.ContainsFunc(strings.Fields(string(commandLine)), func(parameter string) bool {
		return strings.HasPrefix(parameter, bootdisk.TrialParameter+"=")
	})
	return marked && !n.exists(blessedFile)
}

func (n Node) syncArguments() error {
	disk, err := n.Disk()
	if err != nil {
		return err
	}
	_, err = slots.SyncArguments(disk, n.root, false)
	return errors.Join(err, disk.Close())
}

// beginArguments puts this boot on trial if it has new arguments. It also catches up with
// configs that changed while another version ran.
func (n Node) beginArguments() error {
	if err := n.syncArguments(); err != nil {
		// The node has booted with the arguments that it has, so this must not fail its slot.
		_, _ = fmt.Fprintln(os.Stderr, "warning:", err)
	}
	if !n.triesArguments() {
		return nil
	}
	return os.WriteFile(n.path(trialFile), []byte(argumentsTrial), 0o644)
}

// endArguments records the baseline for the next boot, if that is to try new arguments.
func (n Node) endArguments(ctx context.Context) error {
	disk, err := n.Disk()
	if err != nil {
		return err
	}
	a, err := disk.Arguments()
	err = errors.Join(err, disk.Close())
	if err != nil || a.Status != bootdisk.Staged {
		return err
	}
	b, err := n.Capture(ctx)
	if err != nil {
		return err
	}
	b.Final = true
	return b.Save(n.path(Dir), argumentsTrial)
}

// keepArguments ends the trial of new arguments, if there is one, after the gate has passed.
func (n Node) keepArguments() (err error) {
	if !n.triesArguments() {
		return nil
	}
	disk, err := n.Disk()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	if err := disk.KeepArguments(); err != nil {
		return err
	}
	if _, err := slots.SyncArguments(disk, n.root, false); err != nil {
		return err
	}
	return Forget(n.path(Dir), argumentsTrial)
}

// rejectArguments records why new arguments have failed. The next boot lacks them in any case.
func (n Node) rejectArguments(disk *bootdisk.Disk, v verdict) error {
	if err := disk.RejectArguments(v.Reason); err != nil {
		return err
	}
	return Forget(n.path(Dir), argumentsTrial)
}
