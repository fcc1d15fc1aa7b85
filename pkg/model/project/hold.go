package project

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// The files in a group's directory that concern the moves, backups and restores of its data.
const (
	HoldFile = "held.json"
	// JournalFile exists while an operation has left something to finish or to remove.
	JournalFile = "journal.json"
	// DataLock is locked during an operation. Take it BEFORE TurnLock.
	DataLock = "data.lock"
	// TurnLock is locked while the group's containers change.
	TurnLock = "lock"
)

// A Hold keeps services from starting on a node, also after a reboot.
type Hold struct {
	Services []string `json:"services"`
	// Move is the ID of the move that is taking their data away. Only the store can tell whether it has,
	// so noded ends such a hold. Any other ends with its operation.
	Move string `json:"move,omitempty"`
	// Unreadable says why nobody can tell which services it has. It then has all.
	Unreadable error `json:"-"`
}

// Hold returns the zero value if there is none.
func (l Local) Hold() (h Hold) {
	text, err := os.ReadFile(l.Path(HoldFile))
	if errors.Is(err, fs.ErrNotExist) {
		return h
	}
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	if err != nil {
		const format = "cannot read %s, which keeps services stopped while their data moves: %w; if 'appctl status -p %s' has them on this node, delete that file"
		return Hold{Unreadable: fmt.Errorf(format, l.Path(HoldFile), err, l.Group)}
	}
	return h
}

// SetHold must come BEFORE the services stop. The zero value ends a hold.
func (l Local) SetHold(h Hold) error {
	if len(h.Services) > 0 {
		text, _ := json.Marshal(h) // strings always encode
		return atomicfile.Write(l.Path(HoldFile), text, 0o600)
	}
	if err := os.RemoveAll(l.Path(HoldFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(l.Path())
}

// Has reports whether a service must not start.
func (h Hold) Has(service string) bool {
	return h.Unreadable != nil || slices.Contains(h.Services, service)
}

// Explain says why a service that the hold has cannot start, and how to give the hold up.
func (h Hold) Explain(group, service string) error {
	switch {
	case h.Unreadable != nil:
		return h.Unreadable
	case h.Move != "":
		return fmt.Errorf("service %s is stopped while its data is copied by a move; wait until that has ended, or interrupt 'appctl move' to give it up", service)
	}
	const format = "service %s is stopped while its data is copied by a backup or a restore; wait until that has ended, or give it up: " +
		"interrupt its command or, for a scheduled backup, run \"systemctl stop 'backup-%s.*.service'\" on its node"
	return fmt.Errorf(format, service, group)
}

// The helper's verbs for data. Each takes a group.
const (
	TransferVerb = "transfer" // serves package transfer's requests on its standard streams
	BackUpVerb   = "back-up"  // serves only the requests for data that a deployer may make
	CleanUpVerb  = "clean-up" // ends an operation whose process has died
)

// ServeTransfer returns when the client has closed the connection, and the helper has cleaned up.
func ServeTransfer(l Local, verb string, conn io.ReadWriter, log io.Writer) error {
	cmd := helper(context.Background(), log, verb, l.Group)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.WaitDelay = nodeEnvironment(l.Root), conn, conn, time.Second
	return cmd.Run()
}

// CleanUp finishes what JournalFile has.
func CleanUp(ctx context.Context, l Local, log io.Writer) error {
	cmd := helper(ctx, log, CleanUpVerb, l.Group)
	cmd.Env = nodeEnvironment(l.Root)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("cannot finish an interrupted move, backup or restore: %w; see the node's log of noded", err)
	}
	return nil
}

// RunInherited runs the group's backups that are due. On a real node they get a unit of their own, and it returns at once.
func RunInherited(ctx context.Context, l Local, log io.Writer) error {
	cmd := helper(ctx, log, InheritedVerb, "--", l.Group)
	if l.Root == "/" {
		options := []string{
			"--quiet", "--collect", "--unit=backup-" + l.Group + "._all", "--description=Scheduled backups of " + l.Group,
			"--property=After=boxd.service noded.service kvd.service", "--property=TimeoutStopSec=10min", "/usr/bin/box",
		}
		cmd = exec.CommandContext(ctx, "systemd-run", append(options, cmd.Args[1:]...)...)
	}
	cmd.Env = nodeEnvironment(l.Root)
	return cmd.Run()
}
