package fence

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/lockfile"
)

// systemctl runs a verb, with its options, on units. Without units it does nothing.
func systemctl(ctx context.Context, verb string, units []string) (string, error) {
	if len(units) == 0 {
		return "", nil
	}
	return run(ctx, slices.Concat(strings.Fields(verb), []string{"--"}, units)...)
}

func run(ctx context.Context, args ...string) (string, error) {
	output, err := exec.CommandContext(ctx, "systemctl", args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("cannot run systemctl %s: %w", args[0], err)
	}
	return string(output), nil
}

// stop waits for the units. During a shutdown they are ordered after the node's drain, which waits for them.
func stop(ctx context.Context, units []string) {
	verb := "stop"
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // it fails in all states but one
	if strings.TrimSpace(string(state)) == "stopping" {
		verb += " --job-mode=ignore-dependencies"
	}
	_, _ = systemctl(ctx, verb, units) // the guard's kill makes sure
}

// A Unit is what systemd says about one.
type Unit struct {
	Name                           string
	load, state, sub, result, kind string
	queued                         bool // it has a job
	wanted                         bool // by another unit, such as a target
	guarded                        bool // by the drop-in of a lock
}

// Show returns the units in the order of their names.
func Show(ctx context.Context, names []string) ([]Unit, error) {
	text, err := systemctl(ctx, "show --property=Id,LoadState,ActiveState,SubState,Result,Type,Job,WantedBy,DropInPaths", names)
	if err != nil {
		return nil, err
	}
	var units []Unit
	for block := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		p := map[string]string{}
		for line := range strings.Lines(block) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			p[key] = value
		}
		if p["Id"] != "" {
			units = append(units, Unit{
				Name: p["Id"], load: p["LoadState"], state: p["ActiveState"], sub: p["SubState"], result: p["Result"], kind: p["Type"],
				queued: p["Job"] != "", wanted: p["WantedBy"] != "", guarded: strings.Contains(p["DropInPaths"], "/"+lockfile.DropIn),
			})
		}
	}
	if len(units) != len(names) {
		return nil, fmt.Errorf("systemctl has shown %d of %d units", len(units), len(names))
	}
	return units, nil
}

// Stopped reports whether the unit has no process, and will start none.
func (u Unit) Stopped() bool { return u.state == "inactive" || u.Failed() }

// Failed reports whether systemd has given up on the unit.
func (u Unit) Failed() bool { return u.state == "failed" }

// Problem says why a unit that the holder has started does not work.
func (u Unit) Problem() error {
	switch {
	case u.load != "loaded":
		return fmt.Errorf("%s cannot be loaded (%s)", u.Name, u.load)
	case u.Failed():
		return fmt.Errorf("%s failed (%s)", u.Name, u.result)
	case u.sub == "auto-restart":
		return fmt.Errorf("%s keeps restarting (%s)", u.Name, u.result)
	case u.state == "inactive" && !u.queued && u.kind != "oneshot":
		return fmt.Errorf("%s does not run", u.Name)
	}
	return nil
}

// Reload makes systemd run its generators, which turn the locks' files into drop-ins.
func Reload(ctx context.Context) error {
	_, err := run(ctx, "daemon-reload")
	return err
}

// StartGuard starts the guard of a lock, unless it runs.
func StartGuard(ctx context.Context, name string) error {
	_, err := systemctl(ctx, "start --no-block", []string{lockfile.GuardUnit(name)})
	return err
}

// StopStrays stops the units of a lock that ran before they had one.
func StopStrays(ctx context.Context, lock lockfile.Lock) error {
	units, err := Show(ctx, lock.Guarded())
	if err != nil {
		return err
	}
	var strays []string
	for _, u := range units {
		if !u.Stopped() {
			strays = append(strays, u.Name)
		}
	}
	_, err = systemctl(ctx, "stop", strays)
	return err
}

// withoutEnabled leaves out the units that have lost their lock in order to run on every node.
func withoutEnabled(ctx context.Context, names []string) []string {
	units, err := Show(ctx, names)
	if err != nil {
		return names
	}
	var rest []string
	for _, u := range units {
		if u.guarded || !u.wanted {
			rest = append(rest, u.Name)
		}
	}
	return rest
}
