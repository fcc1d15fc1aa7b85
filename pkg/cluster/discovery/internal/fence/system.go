package fence

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// A System is the clock, the systemd and the container runtime of a node.
type System struct {
	Now func() time.Duration
	// Systemctl returns the standard output, also with an error.
	Systemctl func(ctx context.Context, args ...string) (string, error)
	// Runtime returns the one whose state is in a directory.
	Runtime func(dir string) Runtime
}

// A Runtime is what the guard needs of runtime.Runtime.
type Runtime interface {
	State(id string) (runtime.State, error)
	Kill(id string, signal syscall.Signal, all bool) error
}

// ThisSystem returns that of the node whose files are below root.
func ThisSystem(root string) System {
	return System{Now: sinceBoot, Systemctl: systemctlAt(root), Runtime: func(dir string) Runtime { return runtime.Runtime{Root: dir} }}
}

// systemctlAt starts no program for System.Show, which the holder of a lock calls every few seconds.
func systemctlAt(root string) func(context.Context, ...string) (string, error) {
	return func(ctx context.Context, args ...string) (string, error) {
		if !slices.Contains(args, "--property="+unitProperties) {
			return runSystemctl(ctx, args...)
		}
		units := args[slices.Index(args, "--")+1:]
		return systemd.Show(ctx, root, systemd.Query{Properties: unitProperties, Units: units})
	}
}

// sinceBoot is a clock that nobody can set, and that goes on during a suspend.
func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // every kernel since 2.6.39 has it
	return time.Duration(now.Nano())
}

func runSystemctl(ctx context.Context, args ...string) (string, error) {
	output, err := exec.CommandContext(ctx, "systemctl", args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		err = fmt.Errorf("cannot run systemctl %s: %w", args[0], err)
	}
	return string(output), err
}

// onUnits runs a verb, with its options. Without units it does nothing.
func (s System) onUnits(ctx context.Context, verb string, units []string) (string, error) {
	if len(units) == 0 {
		return "", nil
	}
	return s.Systemctl(ctx, slices.Concat(strings.Fields(verb), []string{"--"}, units)...)
}
