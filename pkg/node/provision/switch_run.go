//go:build !client

package provision

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// A script runs commands, and goes on after an error: each command that succeeds brings the node closer to its files.
type script struct {
	node *Node
	err  error
}

func (s *script) run(command ...string) { s.err = errors.Join(s.err, s.node.Run(command...)) }

func (s *script) systemctl(units []string, args ...string) {
	if len(units) > 0 {
		s.run(slices.Concat([]string{"systemctl"}, args, []string{"--"}, units)...)
	}
}

// stop leaves the dependents of the units running, as unitset.Steps demands.
func (s *script) stop(units []string) { s.systemctl(units, "--job-mode=ignore-requirements", "stop") }

// wake starts the services whose sockets listen, and waits for them.
func (s *script) wake(services []unitset.OnDemand) {
	for _, o := range services {
		units, err := s.node.units([]string{o.Socket, o.Service})
		s.err = errors.Join(s.err, err)
		isActive := func(name string) bool {
			return slices.ContainsFunc(units, func(u unit) bool { return u.name == name && u.state == "active" })
		}
		if isActive(o.Socket) && !isActive(o.Service) {
			s.systemctl([]string{o.Service}, "start")
		}
	}
}

// load has the OS and systemd read the new files.
func (s *script) load(settings plan.Activation, changes []change.Change, needsReload bool) {
	for _, command := range settings.Commands {
		s.run(command...)
	}
	if settings.NeedsReload || needsReload {
		s.run("systemctl", "daemon-reload")
	}
	s.err = errors.Join(s.err, s.node.openDeployedPorts(changes))
}

func (s *script) applySettings(settings plan.Activation) {
	s.systemctl(settings.Rerun, "--no-block", "restart")
	s.systemctl(settings.Reread, "--no-block", "try-reload-or-restart")
}

// resetFailed lets systemd forget the removed units that have failed, and start the others as often as it may.
func (s *script) resetFailed(names []string) {
	units, err := s.node.units(names)
	s.err = errors.Join(s.err, err)
	var failed []string
	for _, u := range units {
		if u.state == "failed" && !slices.Contains(failed, u.name) {
			failed = append(failed, u.name)
		}
	}
	s.systemctl(failed, "reset-failed")
}

func (s *script) result() error {
	if s.err != nil {
		return fmt.Errorf("the files are written, but not all of them are in effect: %w", s.err)
	}
	return nil
}

// begin stops the units that need their old files for that, and THEN calls write. After an error they run again.
func (sw *unitSwitch) begin(write func() error) error {
	err := sw.stop()
	if err != nil && sw.isForced {
		sw.node.warn(err)
		err = nil
	}
	if err == nil {
		err = write()
	}
	if err != nil {
		return errors.Join(err, sw.node.resumeSwitch())
	}
	return nil
}

func (sw *unitSwitch) stop() error {
	if err := sw.saveUnfinished(); err != nil {
		sw.node.logf("warning: cannot store which units change: %v", err)
	}
	s := script{node: sw.node}
	s.wake(sw.steps.BeforeStop)
	s.stop(sw.steps.Stop)
	if s.err != nil { // finish stops them again, and that counts
		sw.node.warn(s.err)
		sw.mayLeaveOrphans = true
	}
	return sw.deleteOutdated()
}

func (sw *unitSwitch) warnDeferred() {
	for _, sentence := range sw.steps.Deferred {
		sw.node.logf("warning: %s", sentence)
	}
}

// finish comes AFTER the files are written.
func (sw *unitSwitch) finish() error {
	steps, s := sw.steps, script{node: sw.node}
	sw.warnDeferred()
	s.load(sw.settings, sw.changes, steps.NeedsReload)
	sw.removeOrphans(&s) // BEFORE the engine may stop
	s.stop(steps.StopLate)
	s.resetFailed(slices.Concat(steps.Gone, steps.Watched))
	s.applySettings(sw.settings)
	s.systemctl(steps.StartFirst, "start")
	s.wake(steps.BeforeRestart)
	s.systemctl(steps.Restart, "--no-block", "try-restart")
	if slices.Contains(steps.Watched, "updated.service") { // try-restart skips it while it rests, and a trial has to see whether it still starts
		s.run("sh", "-c", "! systemctl -q is-active updated.timer || systemctl --no-block start updated.service")
	}
	s.systemctl(slices.Concat(steps.Start, sw.settings.Targets), "--no-block", "start")
	s.systemctl(steps.Reload, "try-reload-or-restart") // it waits, because a failed reload leaves the unit active
	if sw.node.project == "" {
		s.err = errors.Join(s.err, os.RemoveAll(sw.node.path(switchFile)))
	}
	return s.result()
}

// activateInBoot takes changes that are made. It runs before sysinit.target, when no ordinary service has started yet, so it
// only brings the jobs of the boot in line.
func (n *Node) activateInBoot(made []change.Change) error {
	var reversal []change.Change
	for _, c := range slices.Backward(made) {
		reversal = append(reversal, change.Change{Path: c.Path, New: c.Old})
	}
	settings := plan.Activate(made)
	after := n.unitsAfter(nil)
	t := unitset.Transition{Before: after.With(reversal), After: after, Readers: settings.Daemons, Needed: []string{n.ownUnit}}
	steps, s := unitset.Switch(t), script{node: n}
	s.load(settings, made, steps.NeedsReload)
	stop, restart := stepsInBoot(steps)
	s.stop(stop)
	s.applySettings(settings)
	s.systemctl(restart, "--no-block", "try-restart")
	s.systemctl(steps.Reload, "--no-block", "try-reload-or-restart")
	s.deleteInBoot(unitset.ChangedObjects(t.Before, t.After))
	if settings.NeedsReload || steps.NeedsReload {
		// Starting a target again adds its new dependencies to the boot, and sysinit.target waits for the last two.
		targets := append(settings.Targets, "default.target", "local-fs.target", "swap.target")
		s.systemctl(slices.Compact(slices.Sorted(slices.Values(targets))), "--no-block", "start")
	}
	return s.result()
}

// stepsInBoot spares the jobs that the boot has queued, which a stop would cancel. A changed mount is in place already, and
// its target mounts it again.
func stepsInBoot(steps unitset.Steps) (stop, restart []string) {
	restart = steps.Restart
	for _, name := range steps.StopLate {
		switch {
		case slices.Contains(steps.Gone, name), path.Ext(name) == ".mount":
			stop = append(stop, name)
		case path.Ext(name) == ".service":
			restart = append(restart, name)
		}
	}
	return stop, restart
}
