package savepoint

import (
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/writers"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file decides which files of a place a rollback leaves to their other writers. It does no I/O.

// An authorship says whose the changes in a place are.
type authorship struct {
	place            *place
	log              writers.Log
	earlier, present map[string]*file
	// kept are the names that stay as they are, whether they exist or not.
	kept map[string]bool
}

// findAuthors also keeps what is at or below some paths.
func findAuthors(p *place, present []file, log writers.Log, except []string) authorship {
	a := authorship{place: p, log: log, kept: map[string]bool{}}
	if !p.IsShared && len(except) == 0 {
		return a
	}
	a.earlier, a.present = byName(p.Files), byName(present)
	for _, files := range [][]file{p.Files, present} {
		for _, f := range files {
			if a.writersOf(f.Name) == writers.Others || isBelowAny(except, a.pathOf(f.Name)) {
				a.kept[f.Name] = true
			}
		}
	}
	for _, f := range p.Files {
		a.clearWayFor(f.Name)
	}
	for _, f := range present {
		a.keepWayTo(f.Name)
	}
	return a
}

func isBelowAny(dirs []string, name string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return spec.IsBelow(dir, name) })
}

func (a authorship) pathOf(name string) string { return filepath.Join(a.place.Path, name) }

func (a authorship) writersOf(name string) writers.Set {
	if !a.place.IsShared {
		return writers.Application
	}
	return a.log.Of(a.pathOf(name), a.earlier[name] == nil && a.present[name] != nil)
}

// isOwn reports whether nobody but the application has written to a present file, so that it may be deleted.
func (a authorship) isOwn(name string) bool {
	return !a.kept[name] && a.writersOf(name) == writers.Application
}

// clearWayFor brings back the directories above an earlier file that comes back, whoever has removed them.
func (a authorship) clearWayFor(name string) {
	if a.kept[name] {
		return
	}
	for _, dir := range dirsAbove(name) {
		if now := a.present[dir]; now == nil || !now.isDir() {
			delete(a.kept, dir)
		}
	}
}

// keepWayTo keeps the new directories above a kept file. The file has to go if one of them is in the way of an earlier file.
func (a authorship) keepWayTo(name string) {
	if !a.kept[name] {
		return
	}
	dirs := dirsAbove(name)
	if slices.ContainsFunc(dirs, func(dir string) bool { return !a.kept[dir] && a.earlier[dir] != nil && !a.earlier[dir].isDir() }) {
		delete(a.kept, name)
		return
	}
	for _, dir := range dirs {
		if a.earlier[dir] == nil {
			a.kept[dir] = true
		}
	}
}

func dirsAbove(name string) (dirs []string) {
	for name != top {
		name = path.Dir(name)
		dirs = append(dirs, name)
	}
	return dirs
}

// A foreign has the paths for the lists of a state.WayBack.
type foreign struct{ kept, mixed, unknown []string }

// addTo names the files of a place that others have written, or may have. It leaves out directories.
func (a authorship) addTo(all *foreign, c change) {
	if !a.place.IsShared {
		return
	}
	isFile := func(name string) bool {
		return slices.ContainsFunc([]*file{a.earlier[name], a.present[name]}, func(f *file) bool { return f != nil && !f.isDir() })
	}
	for name := range a.kept {
		if isFile(name) && a.writersOf(name) == writers.Others {
			all.kept = append(all.kept, a.pathOf(name))
		}
	}
	for _, name := range a.undoneBy(c) {
		switch by := a.writersOf(name); {
		case !isFile(name):
		case by&writers.Others != 0 && by&writers.Unknown == 0:
			all.mixed = append(all.mixed, a.pathOf(name))
		case by != writers.Application:
			all.unknown = append(all.unknown, a.pathOf(name))
		}
	}
	for written, writes := range a.log { // the failed version may have consumed a file that others had delivered
		name, isInside := spec.Below(a.place.Path, written)
		isGone := isInside && name != "" && a.earlier[name] == nil && a.present[name] == nil
		if isGone && (writes.Content|writes.Entry)&writers.Others != 0 && a.writersOf(name)&writers.Application != 0 {
			all.mixed = append(all.mixed, written)
		}
	}
}

// undoneBy returns the names that a change removes or brings back.
func (a authorship) undoneBy(c change) (names []string) {
	leaves := map[string]bool{}
	for _, name := range c.Leaving {
		leaves[name] = true
	}
	for name := range a.present {
		if leaves[name] || slices.ContainsFunc(dirsAbove(name), func(dir string) bool { return leaves[dir] }) {
			names = append(names, name)
		}
	}
	return append(names, lists.FlatMap(c.Arriving, func(one arrival) []string { return one.Names })...)
}
