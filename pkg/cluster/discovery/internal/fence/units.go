package fence

import (
	"context"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// stop waits for the units. During a shutdown they are ordered after the node's drain, which waits for them.
func (s System) stop(ctx context.Context, units []string) {
	verb := "stop"
	state, _ := s.Systemctl(ctx, "is-system-running") // it fails in all states but one
	if strings.TrimSpace(state) == "stopping" {
		verb += " --job-mode=ignore-dependencies"
	}
	_, _ = s.onUnits(ctx, verb, units) // the guard's kill makes sure
}

// A Unit is what systemd says about one.
type Unit struct {
	Name                           string
	Restarts                       string // changes whenever systemd restarts it
	load, state, sub, result, kind string
	queued                         bool // it has a job
	wanted                         bool // by another unit, such as a target
	guarded                        bool // by the drop-in of a lock
}

const unitProperties = "Id,LoadState,ActiveState,SubState,Result,Type,Job,NRestarts,WantedBy,DropInPaths"

// Show returns the units in the order of their names.
func (s System) Show(ctx context.Context, names []string) ([]Unit, error) {
	text, err := s.onUnits(ctx, "show --property="+unitProperties, names)
	if err != nil {
		return nil, err
	}
	var units []Unit
	for _, p := range systemd.Parse[map[string]string](text) {
		units = append(units, Unit{
			Name: p["Id"], load: p["LoadState"], state: p["ActiveState"], sub: p["SubState"], result: p["Result"], kind: p["Type"], Restarts: p["NRestarts"],
			queued: p["Job"] != "", wanted: p["WantedBy"] != "", guarded: strings.Contains(p["DropInPaths"], "/"+lockfile.DropIn),
		})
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

// Restarting reports whether systemd is about to start the unit again.
func (u Unit) Restarting() bool { return u.sub == "auto-restart" }

// Problem says why a unit that the holder has started does not work.
func (u Unit) Problem() error {
	switch {
	case u.load != "loaded":
		return fmt.Errorf("%s cannot be loaded (%s)", u.Name, u.load)
	case u.Failed():
		return fmt.Errorf("%s failed (%s)", u.Name, u.result)
	case u.Restarting():
		return fmt.Errorf("%s keeps restarting (%s)", u.Name, u.result)
	case u.state == "inactive" && !u.queued && u.kind != "oneshot":
		return fmt.Errorf("%s does not run", u.Name)
	}
	return nil
}

// Reload makes systemd run its generators, which turn the locks' files into drop-ins.
func (s System) Reload(ctx context.Context) error {
	_, err := s.Systemctl(ctx, "daemon-reload")
	return err
}

// StartGuard starts the guard of a lock, unless it runs.
func (s System) StartGuard(ctx context.Context, name string) error {
	_, err := s.onUnits(ctx, "start --no-block", []string{lockfile.GuardUnit(name)})
	return err
}

// StopStrays stops the units of a lock that ran before they had one.
func (s System) StopStrays(ctx context.Context, lock lockfile.Lock) error {
	units, err := s.Show(ctx, lock.Guarded())
	if err != nil {
		return err
	}
	var strays []string
	for _, u := range units {
		if !u.Stopped() {
			strays = append(strays, u.Name)
		}
	}
	if _, err := s.onUnits(ctx, "stop", strays); err != nil {
		return err
	}
	_, _ = s.onUnits(ctx, "reset-failed", strays) // or a failed stop would count once the node holds the lock
	return nil
}

// withoutEnabled leaves out the units that have lost their lock in order to run on every node.
func (s System) withoutEnabled(ctx context.Context, names []string) []string {
	units, err := s.Show(ctx, names)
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
