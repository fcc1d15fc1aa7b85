package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// StandIns returns a change for each file of a unit that the layers give up, and that somebody has deleted, broken or masked by hand.
// Its unit may still run. The change writes just enough for a switch to know that unit, and is never made.
// usable has the files that define units now.
func StandIns(system System, before, after []Layer, usable func() UnitsByFile) (standIns []change.Change) {
	for _, l := range before {
		for _, name := range slices.Sorted(maps.Keys(l.Record.Original)) {
			stays := slices.ContainsFunc(after, func(next Layer) bool { return next.Record.sets(name) })
			if stays || !definesUnits(name) {
				continue
			}
			e, err := system.Lookup(name)
			isQuadlet := slices.Contains(quadlet.Extensions, path.Ext(name))
			isBroken := isQuadlet && e.Kind == change.File && usable()[name] == nil
			if err != nil || e.Kind != change.Absent && !isBroken {
				continue
			}
			if next := standIn(name, l.Record.Written[name]); next.Kind != change.Absent {
				standIns = append(standIns, change.Change{Path: name, New: next})
			}
		}
	}
	return standIns
}

// standIn takes the fingerprint of what was written. It has nothing for a mask or an alias, which run nothing.
func standIn(name, written string) change.Entry {
	quadlets := map[string]string{
		".container": "[Container]\nImage=unknown", ".volume": "[Volume]", ".network": "[Network]",
		".image": "[Image]\nImage=unknown", ".build": "[Build]\nImageTag=unknown\nFile=/unknown",
	}
	switch text, isQuadlet := quadlets[path.Ext(name)]; {
	case written == "", strings.HasPrefix(written, "absent"):
	case isQuadlet:
		return change.NewFile(0o644, text)
	case isInstallLink(name):
		return change.NewSymlink("../" + path.Base(name))
	case strings.HasPrefix(written, "file"):
		return change.NewFile(0o644, "[Service]\nX-Unknown=yes")
	}
	return change.Entry{}
}
