package savepoint

import (
	"cmp"
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file decides what a rollback does to the names of a place. It does no I/O.

// A change brings a place from its present files to the earlier ones. Its lists are carried out in this order.
type change struct {
	// Leaving go to the leftover, each with all that is below it.
	Leaving []string
	// Arriving has all directories FIRST, each before those below it.
	Arriving []arrival
	// Finishing get their attributes.
	Finishing []file
}

// hasWork is false for a phase that changes nothing on the disk.
func (c change) hasWork(p phase) bool {
	switch p {
	case preparing:
		return len(c.Arriving) > 0
	case linking:
		return slices.ContainsFunc(c.Arriving, func(a arrival) bool { return a.Present != "" })
	case leaving:
		return len(c.Leaving) > 0
	}
	return len(c.Finishing) > 0
}

// An arrival is an inode that lacks some of its names.
type arrival struct {
	File  file
	Names []string
	// Present is a present name of the inode, if the place still has that with the right content.
	Present string
}

// firstName names an inode.
func (f *file) firstName() string { return cmp.Or(f.First, f.Name) }

// planChange takes the earlier and the present files. intact maps the first name of each earlier file that is no
// directory to the first name of a present file with the same content, if there is one. No two have the same.
// The kept names stay as they are.
func planChange(earlier, present []file, intact map[string]string, kept map[string]bool) (c change) {
	now, stays := byName(present), map[string]bool{}
	maps.Copy(stays, kept)
	if len(earlier) == 0 && len(present) > 0 && present[0].isDir() { // a new volume is only emptied
		stays[top] = true
	}
	arrivals := map[string]int{}
	dirs, others := state.Without(earlier, func(f file) bool { return !f.isDir() }), state.Without(earlier, func(f file) bool { return f.isDir() })
	for _, f := range slices.Concat(dirs, others) {
		there, first := now[f.Name], f.firstName()
		isSameDir := there != nil && there.isDir() && f.isDir()
		isSameFile := there != nil && !f.isDir() && there.firstName() == intact[first]
		stays[f.Name] = isSameDir || isSameFile || kept[f.Name]
		if stays[f.Name] {
			continue
		}
		if _, isKnown := arrivals[first]; !isKnown {
			f.Sums = nil
			arrivals[first] = len(c.Arriving)
			c.Arriving = append(c.Arriving, arrival{File: f, Present: intact[first]})
		}
		a := &c.Arriving[arrivals[first]]
		a.Names = append(a.Names, f.Name)
	}
	isTouched := map[string]bool{} // the directories whose times the renames set
	for _, f := range present {
		if !stays[f.Name] && (f.Name == top || stays[path.Dir(f.Name)]) {
			c.Leaving = append(c.Leaving, f.Name)
			isTouched[path.Dir(f.Name)] = true
		}
	}
	for _, a := range c.Arriving {
		for _, name := range a.Names {
			isTouched[path.Dir(name)] = true
		}
	}
	for _, f := range slices.Backward(earlier) {
		if kept[f.Name] {
			continue
		}
		if !stays[f.Name] || isTouched[f.Name] || !now[f.Name].HasAttributesOf(f.Inode) {
			f.Sums = nil
			c.Finishing = append(c.Finishing, f)
		}
	}
	return c
}
