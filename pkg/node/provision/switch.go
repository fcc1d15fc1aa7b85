//go:build !client

package provision

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// This file plans the switch between a node's units before and after some changes. switch_run.go carries it out.

// switchFile has a unitset.Unfinished while a switch lasts. A boot starts all units anew, so it is in memory.
const switchFile = "/run/corebox-config-switch.json"

// A unitSwitch puts changes into effect: begin stops units and has the files written, and finish does the rest.
type unitSwitch struct {
	unitset.Transition
	node     *Node
	changes  []change.Change // with their readers
	settings plan.Activation
	steps    unitset.Steps
	known    []unit           // before the switch
	outdated []unitset.Object // to delete
	isForced bool
	// mayLeaveOrphans says that a unit may stop without its stop commands.
	mayLeaveOrphans bool
	// left says which volumes and networks a forced switch cannot create again.
	left []string
}

// unitsAfter returns the units that the node has once some changes are made.
func (n *Node) unitsAfter(changes []change.Change) *unitset.Set {
	return unitset.Load(os.DirFS(n.Root), changes)
}

// transition takes changes that are not made yet, and returns them with their readers. It asks systemd nothing.
func (n *Node) transition(changes []change.Change) (unitset.Transition, []change.Change) {
	before := n.unitsAfter(nil)
	t := unitset.Transition{Before: before, After: before.With(changes), Readers: plan.Activate(changes).Daemons, Needed: []string{n.ownUnit}}
	layers, err := n.layers()
	if err != nil {
		n.logf("warning: cannot tell which services read the changed files: %v", err)
	}
	changes = plan.WithReaders(changes, n.after(changes), layers, t.After)
	for _, c := range changes {
		t.Readers = append(t.Readers, c.Readers...)
	}
	_ = jsonfile.Read(n.path(switchFile), &t.Unfinished) // it may be missing, and is written atomically
	return t, changes
}

// planSwitch changes nothing. It refuses what cannot be applied while the node runs.
func (n *Node) planSwitch(changes []change.Change) (*unitSwitch, error) {
	sw := &unitSwitch{node: n, changes: changes}
	if err := sw.plan(nil); err != nil {
		return nil, fmt.Errorf("cannot apply the config: %w", err)
	}
	return sw, nil
}

// planGroupSwitch is planSwitch for a group's turn, which noded judges and confirms.
func (n *Node) planGroupSwitch(changes []change.Change) (*unitSwitch, error) {
	sw, err := n.planSwitch(changes)
	if err == nil && slices.Contains(sw.steps.Gone, "noded.service") {
		return nil, errors.New("cannot apply the config: it would stop noded.service, which rolls it out")
	}
	return sw, err
}

// forceSwitch is planSwitch for changes that nothing may prevent. It leaves out what cannot be applied, with a warning.
// The units that ran are to run again.
func (n *Node) forceSwitch(changes []change.Change, ran []string) *unitSwitch {
	sw := &unitSwitch{node: n, changes: changes, isForced: true}
	n.warn(sw.plan(ran))
	return sw
}

// plan has steps even if it returns an error.
func (sw *unitSwitch) plan(ran []string) error {
	sw.settings = plan.Activate(sw.changes)
	if sw.node.project != "" { // a Compose project has no files for units
		return nil
	}
	sw.Transition, sw.changes = sw.node.transition(sw.changes)
	sw.Unfinished.Ran = append(sw.Unfinished.Ran, ran...)
	sw.addLostUnits()
	found, findErr := sw.findOutdated()
	var showErr error
	sw.known, showErr = sw.node.units(sw.Concerned())
	sw.States = map[string]unitset.State{}
	for _, u := range sw.known {
		sw.States[u.name] = u.switchState()
	}
	sw.steps = unitset.Switch(sw.Transition)
	sw.steps.Deferred = append(sw.steps.Deferred, sw.settings.Deferred...)
	for _, f := range found {
		if obstacle := f.object.Obstacle(f.Found, sw.Before, sw.steps.Stop); obstacle != "" {
			sw.left = append(sw.left, obstacle)
		} else {
			sw.outdated = append(sw.outdated, f.object)
		}
	}
	if refusals := slices.Concat(sw.steps.Refusals, sw.left); len(refusals) > 0 {
		return errors.New(strings.Join(refusals, "; "))
	}
	return errors.Join(findErr, showErr)
}

func (u unit) switchState() unitset.State {
	switch {
	case u.state == "activating", u.queued && !u.mayRun():
		return unitset.Starting
	case u.state == "deactivating":
		return unitset.Unknown
	case u.state == "inactive":
		return unitset.Inactive
	case u.state == "failed":
		return unitset.Failed
	}
	return unitset.Active
}

// affected returns the states that the units had which the switch starts, restarts or stops.
func (sw *unitSwitch) affected() []unit {
	return slices.DeleteFunc(slices.Clone(sw.known), func(u unit) bool {
		return !slices.Contains(sw.steps.Watched, u.name) && !slices.Contains(sw.steps.Gone, u.name)
	})
}

// saveUnfinished comes BEFORE the first unit stops.
func (sw *unitSwitch) saveUnfinished() error {
	if len(sw.steps.Unfinished.Changed) == 0 {
		return nil
	}
	return jsonfile.Write(sw.node.path(switchFile), sw.steps.Unfinished, 0o600)
}

// resumeSwitch finishes the switch of a process that has ended, if there is one, for the files that are in place.
func (n *Node) resumeSwitch() error {
	if n.project != "" || !n.exists(switchFile) {
		return nil
	}
	return n.forceSwitch(nil, nil).finish()
}

// beginRevert stops what the undo of the open transaction takes away. It comes BEFORE that undo.
func (n *Node) beginRevert(ran []string) *unitSwitch {
	reversal, _ := n.trialLog().Reversal() // the undo reports a log that cannot be read
	for i, c := range reversal {
		reversal[i].Old, _ = n.tree().Lookup(c.Path) // and a path too
	}
	sw := n.forceSwitch(reversal, ran)
	if err := sw.stop(); err != nil {
		n.warn(err)
		sw.left = append(sw.left, err.Error())
	}
	return sw
}

// serviceOf returns the service whose cgroup has the process with some directory in /proc, or "".
func serviceOf(process string) string {
	text, _ := os.ReadFile(process + "/cgroup") // without it, no unit is known
	for name := range strings.SplitSeq(strings.TrimSpace(string(text)), "/") {
		if path.Ext(name) == ".service" {
			return name
		}
	}
	return ""
}
