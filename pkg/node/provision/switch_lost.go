//go:build !client

package provision

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// This file concerns the units that still run although somebody has deleted or broken their files.

// addLostUnits adds those that the changes remove to the units before the switch.
func (sw *unitSwitch) addLostUnits() {
	n := sw.node
	layers, err := n.layers()
	next, nextErr := layersIn(n.after(sw.changes))
	if err != nil || nextErr != nil { // the plan, or the undo, reports a damaged record
		return
	}
	usable := sync.OnceValue(func() plan.UnitsByFile { return plan.ReadUnitsByFile(os.DirFS(n.Root)) })
	standIns := plan.StandIns(n.tree(), layers, next, usable)
	for i, c := range standIns {
		if path.Ext(c.Path) == ".socket" && c.New.Kind == change.File {
			standIns[i].New = change.NewFile(0o644, "[Socket]\nService="+n.holderOf(path.Base(c.Path)))
		}
	}
	if len(standIns) > 0 {
		sw.Before, sw.mayLeaveOrphans = sw.Before.With(standIns), true
	}
}

// holderOf returns the service that was started with a socket, or "". systemd forgets that when it reloads without the
// socket's file, but it has told the service the names of its sockets (sd_listen_fds(3)).
func (n *Node) holderOf(socket string) string {
	processes, _ := filepath.Glob(n.path("/proc/[0-9]*")) // the pattern is valid
	for _, dir := range processes {
		environment, _ := os.ReadFile(dir + "/environ") // it may have ended
		for variable := range strings.SplitSeq(string(environment), "\x00") {
			if names, found := strings.CutPrefix(variable, "LISTEN_FDNAMES="); found && slices.Contains(strings.Split(names, ":"), socket) {
				return serviceOf(dir)
			}
		}
	}
	return ""
}

// removeOrphans removes the containers of Quadlet services whose stop commands may not have run. It comes AFTER systemd's reload.
func (sw *unitSwitch) removeOrphans(s *script) {
	if !sw.mayLeaveOrphans || !sw.mayAskEngine() {
		return
	}
	text, err := sw.node.askEngine("ps", "--all", "--filter=label="+quadlet.UnitLabel, `--format={{.ID}} {{.Label "`+quadlet.UnitLabel+`"}}`)
	if err != nil { // the change may remove the engine too
		sw.node.logf("warning: cannot tell whether a removed unit has left its container: %v", err)
		return
	}
	for line := range strings.Lines(text) {
		id, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if unitset.IsName(name) && sw.isOrphaned(name) {
			s.stop([]string{name})
			s.run(engineCommand("stop", id)...)
			s.run(engineCommand("rm", "--force", id)...)
			s.resetFailed([]string{name})
		}
	}
}

// isOrphaned reports whether a service is gone, or runs without a file. A stand-in knows no ServiceName=, and a mask hides it.
// The label alone proves nothing, because a copy of the container has it too.
func (sw *unitSwitch) isOrphaned(service string) bool {
	if slices.Contains(sw.steps.Gone, service) {
		return true
	}
	units, _ := sw.node.units([]string{service}) // in doubt, the container stays
	return len(units) == 1 && units[0].mayRun() && (units[0].load == "not-found" || units[0].load == "masked")
}
