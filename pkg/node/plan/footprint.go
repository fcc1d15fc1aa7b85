package plan

import (
	"maps"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// A Footprint has all that the plans of some groups have read and set. It says, without another plan, that two configs have nothing
// in common. It sees each lookup by itself. Code that learns something from Node.Others in any OTHER way has to note it here.
type Footprint struct {
	// The keys are paths, and the results of listingOf, unitKey and userKey.
	read, set map[string]bool
	// parents has the directories that were made only for what is in them.
	parents map[string]change.Entry
	// hasTemplate says that a template writes a file, which no lookup shows.
	hasTemplate bool
}

// NewFootprint returns the footprint of no plan.
func NewFootprint() *Footprint {
	return &Footprint{read: map[string]bool{}, set: map[string]bool{}, parents: map[string]change.Entry{}}
}

func listingOf(dir string) string { return "listing " + dir }
func unitKey(name string) string  { return "unit " + name }
func userKey(name string) string  { return "user " + name }

// Affects reports whether other plans might have other problems on a node that has these configs already.
func (f *Footprint) Affects(other *Footprint) bool {
	if f.hasTemplate || other.hasTemplate {
		return true
	}
	for key := range f.set {
		if other.read[key] {
			return true
		}
	}
	for dir, e := range f.parents {
		theirs, makesItToo := other.parents[dir]
		isSame := makesItToo && theirs.Equal(e)
		if other.read[dir] && !isSame {
			return true
		}
	}
	return false
}

// noteRead does nothing if nobody has asked for a footprint.
func (f *Footprint) noteRead(key string) {
	if f != nil {
		f.read[key] = true
	}
}

// notePlan adds what a plan sets. That counts as read too, because it is compared with the other configs.
func (f *Footprint) notePlan(changes []change.Change, r Record) {
	keys := slices.Concat(slices.Collect(maps.Keys(r.Written)), slices.Collect(maps.Keys(r.Original)), slices.Collect(maps.Keys(r.Appended)))
	for _, c := range changes {
		isParent := c.New.Kind == change.Directory && r.Written[c.Path] == ""
		if isParent {
			f.parents[c.Path] = c.New
		} else {
			keys = append(keys, c.Path)
		}
	}
	for _, name := range keys {
		f.set[listingOf(path.Dir(name))] = true
		f.hasTemplate = f.hasTemplate || path.Dir(name) == nodedconf.TemplatesDir
	}
	for name := range r.Enabled {
		keys = append(keys, unitKey(name))
	}
	for _, setting := range r.Accounts {
		keys = append(keys, userKey(setting.User))
	}
	for _, key := range keys {
		f.read[key], f.set[key] = true, true
	}
}

// A traced is a System whose lookups go into a footprint.
type traced struct {
	System
	footprint *Footprint
}

func (t traced) Lookup(name string) (change.Entry, error) {
	t.footprint.noteRead(name)
	return t.System.Lookup(name)
}
