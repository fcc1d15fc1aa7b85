package plan

import (
	"io/fs"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

// This file says which units belong to a config.

// Started returns those of some units that the layer enables, and that a boot starts.
func (l Layer) Started(units *unitset.Set) (names []string) {
	for name := range units.Wanted() {
		isEnabled := slices.ContainsFunc(units.EnabledBy(name), l.Record.owns)
		if isEnabled && units.Unit(name) != nil && path.Ext(name) != ".target" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// UnitsByFile has the units that each file of a node defines, extends or enables. A template is a pattern for its instances.
type UnitsByFile map[string][]string

// ReadUnitsByFile takes a node's root. It leaves out targets and slices, in which nothing runs.
func ReadUnitsByFile(root fs.FS) UnitsByFile {
	byFile, units := UnitsByFile{}, unitset.Load(root, nil)
	for _, name := range units.Names() {
		if kind := path.Ext(name); kind == ".target" || kind == ".slice" {
			continue
		}
		for _, file := range slices.Concat(units.Unit(name).Files, units.EnabledBy(name)) {
			byFile[file] = append(byFile[file], unitset.Pattern(name))
		}
	}
	return byFile
}

// Of returns the units of a Record's Written, sorted.
func (byFile UnitsByFile) Of(written map[string]string) (names []string) {
	for file := range written {
		names = append(names, byFile[file]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
