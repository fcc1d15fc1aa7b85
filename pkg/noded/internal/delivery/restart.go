package delivery

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

const restartTime = 3 * time.Minute

// A Restarter restarts the users of secrets. One that is stopped or does not exist needs no
// restart, and is no error.
type Restarter interface {
	RestartUnit(ctx context.Context, name string) error
	RestartContainer(ctx context.Context, name string) error
}

// System is the Restarter of a real node.
type System struct{ Root local.Root }

// RestartUnit also starts a unit that has failed: the old value may have been the cause.
func (s System) RestartUnit(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, restartTime)
	defer cancel()
	if err := helpercall.AwaitRestartable(ctx, string(s.Root), os.Stderr, name); err != nil {
		return err
	}
	state, err := systemctl(ctx, "show", "--property=ActiveState", "--value", name)
	if err != nil {
		return err
	}
	switch state {
	case "inactive":
	case "failed":
		_, err = systemctl(ctx, "reset-failed", name) // or its start limit would refuse
		if err == nil {
			_, err = systemctl(ctx, "restart", name)
		}
	case "activating": // it may be waiting for another secret, which must not wait for it
		_, err = systemctl(ctx, "try-restart", "--no-block", name)
	default:
		_, err = systemctl(ctx, "try-restart", name)
	}
	return err
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	output, err := cmd.Output()
	if err != nil {
		reason, _, _ := strings.Cut(stderr.String(), "\n")
		return "", fmt.Errorf("systemctl %s: %w: %.200s", args[0], err, reason)
	}
	return strings.TrimSpace(string(output)), nil
}

// RestartContainer restarts a running container, which binds its mounts anew. It also starts one
// that has crashed, and one whose last start failed, as it does after a boot while the secret is missing.
func (s System) RestartContainer(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, restartTime)
	defer cancel()
	return workload.Node{Root: s.Root}.RestartContainers(ctx, []string{name}, true)
}
