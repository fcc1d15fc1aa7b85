package helpercall

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ServeTransfer returns when the client has closed the connection, and the helper has cleaned up.
func ServeTransfer(l projectdir.Local, verb string, conn io.ReadWriter, log io.Writer) error {
	cmd := helper(context.Background(), log, verb, l.Group)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.WaitDelay = nodeEnvironment(l.Root), conn, conn, time.Second
	return cmd.Run()
}

// CleanUp finishes what JournalFile has.
func CleanUp(ctx context.Context, l projectdir.Local, log io.Writer) error {
	if err := HelperOnNode(ctx, l.Root, log, project.CleanUpVerb, l.Group).Run(); err != nil {
		return fmt.Errorf("cannot finish an interrupted move, backup or restore: %w; see the node's log of noded", err)
	}
	return nil
}

// RunInherited runs the group's backups that are due. On a real node they get a unit of their own, and it returns at once.
func RunInherited(ctx context.Context, l projectdir.Local, log io.Writer) error {
	cmd := helper(ctx, log, project.InheritedVerb, "--", l.Group)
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

// Inventory returns the data on the node that has this root directory.
func Inventory(ctx context.Context, root string, request project.InventoryRequest, log io.Writer) ([]project.Stored, error) {
	input, _ := json.Marshal(request) // strings always encode
	cmd := helper(ctx, log, project.InventoryVerb)
	cmd.Stdin, cmd.Env = bytes.NewReader(input), nodeEnvironment(root)
	var reply project.InventoryReply
	if err := call(cmd, &reply); err != nil {
		return nil, err
	}
	if reply.Failure != "" {
		return nil, errors.New(reply.Failure)
	}
	return reply.Stored, nil
}
