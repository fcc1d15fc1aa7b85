//go:build !client

package provision

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// This file compares a node with the configs of its groups. A group's turn with the config that the node has already is a repair.

// layers returns the configs of the groups, and then the node's own.
func (n *Node) layers() ([]plan.Layer, error) { return layersIn(n.tree()) }

func layersIn(files plan.System) ([]plan.Layer, error) {
	own, _, err := lookupRecord[applied](files, appliedFile)
	if err != nil {
		return nil, err
	}
	groups, _, err := lookupRecord[appliedGroups](files, groupsFile)
	return append(groups.layers(), plan.Layer{Record: own.Record}), err
}

// survey returns the comparison of some files with the layer of a group.
func (n *Node) survey(files plan.System, layers []plan.Layer, group string) plan.Survey {
	s := plan.Survey{System: files}
	for _, l := range layers {
		if l.Group == group {
			s.Layer = l
		} else {
			s.Others = append(s.Others, l)
		}
	}
	for _, dir := range slices.Concat(plan.UnitDirs(), plan.QuadletDirs()) {
		s.DropIns = append(s.DropIns, n.dropInsBelow(dir)...)
	}
	if len(s.Layer.Record.Appended) == 0 { // it has no keys
		return s
	}
	offered, _, _ := n.offer() // the plan of the node's own config reports a damaged offer
	for _, g := range slices.Concat(configGrants(n.appliedConfig()), offered.grants()) {
		s.GivenKeys = append(s.GivenKeys, g.Line)
	}
	return s
}

// dropInsBelow looks in subdirectories too, as the generator of Quadlets does.
func (n *Node) dropInsBelow(dir string) (names []string) {
	_ = fs.WalkDir(os.DirFS(n.Root), strings.Trim(dir, "/"), func(name string, _ fs.DirEntry, _ error) error { // it skips what it cannot read
		if path.Ext(name) == ".conf" && path.Ext(path.Dir(name)) == ".d" {
			names = append(names, "/"+name)
		}
		return nil
	})
	return names
}

// GroupDrift returns the drift of those among some groups that the node has.
func (n *Node) GroupDrift(groups []string) (drift []plan.Drift, err error) {
	layers, err := n.layers()
	if err != nil {
		return nil, err
	}
	units := n.unitsAfter(nil)
	for _, group := range groups {
		s := n.survey(system{n.tree()}, layers, group)
		drift = append(drift, s.Compare().Drift...)
		stopped, err := n.stoppedUnits(s.Layer.Started(units))
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(stopped)) {
			drift = append(drift, plan.Drift{Group: group, Kind: plan.UnitDrift, Name: name, State: stopped[name]})
		}
	}
	return drift, nil
}

// GroupStrays returns what was added by hand beside those among some groups that the node has. See plan.Survey.Strays.
func (n *Node) GroupStrays(groups []string) (strays []plan.Drift, err error) {
	layers, err := n.layers()
	if err != nil {
		return nil, err
	}
	_, files, _ := n.loginFiles(nil)
	if _, err := os.Lstat(n.path(rules.File)); err == nil {
		files = append(files, rules.File)
	}
	for _, group := range groups {
		strays = append(strays, n.survey(system{n.tree()}, layers, group).Strays(files)...)
	}
	return strays, nil
}

// stoppedUnits returns the states of those among some enabled units that should run, and do not.
func (n *Node) stoppedUnits(names []string) (map[string]string, error) {
	units, err := n.units(names)
	if err != nil {
		return nil, err
	}
	stopped := map[string]string{}
	for _, u := range units {
		switch {
		case u.mayRun(), u.queued, u.standsBy, u.load != "loaded":
		case u.state == "failed":
			stopped[u.name] = "has failed"
		case u.mayRest, u.kind == "oneshot":
		case path.Ext(u.name) != ".service" || !n.hasEndedByItself(u.name):
			stopped[u.name] = "was stopped"
		}
	}
	return stopped, nil
}

// hasEndedByItself reports whether an inactive service has exited, and is not meant to start again.
func (n *Node) hasEndedByItself(service string) bool {
	const exited = "ExecMainCode=1"
	text, _ := n.Output("systemctl", "show", "--property=Restart,ExecMainCode", "--", service) // it has just responded
	properties := strings.Fields(text)
	return slices.Contains(properties, exited) && !slices.Contains(properties, "Restart=always")
}

// prepareRepair removes what a plan of the group's config would not find, and returns the units to start.
func (n *Node) prepareRepair(s *stack, d GroupDocument, isRepair bool) (starts []change.Reader, err error) {
	if isRepair {
		survey := n.survey(&s.Overlay, s.layers(), d.Group)
		found := survey.Compare()
		s.Add(found.Additions)
		stopped, err := n.stoppedUnits(survey.Layer.Started(n.unitsAfter(nil)))
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(stopped)) {
			starts = append(starts, change.Reader{Unit: name, Verb: change.Start})
		}
	}
	s.Add(n.survey(&s.Overlay, s.layers(), d.Group).Leftovers())
	return starts, nil
}

// HasGroup reports whether the node with some root has the config of a group.
func HasGroup(root, group string) bool {
	groups, _, _ := (&Node{Root: root}).groups() // what cannot be read has none
	return groups[group].Digest != ""
}
