package plan

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// A Merge brings a node from one version of a platform's config to the next. It is a three-way
// merge: only what differs between the versions changes, and only where the node still has what
// the earlier one left. Wherever the owner has decided otherwise, the owner wins.
type Merge struct {
	System System
	Before Record // of the earlier version
	Owner  Record // of a config that the owner has applied since, or empty
}

// Merged is the result of a Merge.
type Merged struct {
	Changes []change.Change
	Record  Record   // of the whole next version, for the Merge after this one
	Left    []string // the paths and account settings where the owner has won
}

// Config merges the next version. It leaves out the keys of users, which are merged line by line.
func (m Merge) Config(c *config.Config, report *document.Report) Merged {
	reduced := *c
	var left []string
	reduced.Passwd, left = m.changedAccounts(c.Passwd)
	// Files decides about what is in the way, so that one such path does not refuse the rest.
	reduced.Storage.Files, reduced.Storage.Links = slices.Clone(c.Storage.Files), slices.Clone(c.Storage.Links)
	for i := range reduced.Storage.Files {
		reduced.Storage.Files[i].Overwrite = new(true)
	}
	for i := range reduced.Storage.Links {
		reduced.Storage.Links[i].Overwrite = new(true)
	}
	earlier := m.Before
	earlier.Users = nil
	for _, u := range reduced.Passwd.Users {
		earlier.Users = append(earlier.Users, u.Name) // so that an empty list of groups counts
	}
	p := Make(&reduced, Node{System: m.System, Applied: earlier, InService: true}, report)
	p.Record.Accounts = AccountSettings(c)
	users := slices.Concat(m.Before.Users, p.Record.Users)
	isUserKeys := func(c change.Change) bool {
		return path.Dir(c.Path) == KeysDir && slices.Contains(users, path.Base(c.Path))
	}
	merged := m.Files(slices.DeleteFunc(p.Changes, isUserKeys), p.Record)
	merged.Left = append(left, merged.Left...)
	return merged
}

// Files picks from the changes that would make the node match the next version, whose record is after.
func (m Merge) Files(changes []change.Change, after Record) Merged {
	merged := Merged{Record: after}
	var passed []change.Change
	for _, c := range changes {
		switch {
		case isAccountFile(c.Path) && !after.owns(c.Path) && !m.Before.owns(c.Path): // merged by changedAccounts
			merged.Changes = append(merged.Changes, c)
		case !m.Before.sets(c.Path) && !after.sets(c.Path) && c.Old.Kind == change.Absent: // a parent or a home directory
			merged.Changes = append(merged.Changes, c)
		case !m.differs(c, after):
			passed = append(passed, c)
		case m.isOwners(c):
			passed = append(passed, c)
			merged.Left = append(merged.Left, c.Path)
		default:
			merged.Changes = append(merged.Changes, c)
		}
	}
	leadsTo := func(dir string, list []change.Change) bool {
		return slices.ContainsFunc(list, func(c change.Change) bool { return after.sets(c.Path) && strings.HasPrefix(c.Path, dir+"/") })
	}
	taken := slices.Clone(merged.Changes)
	merged.Changes = slices.DeleteFunc(merged.Changes, func(c change.Change) bool {
		return !after.sets(c.Path) && leadsTo(c.Path, passed) && !leadsTo(c.Path, taken)
	})
	// A file has no place in a directory that the owner has deleted.
	merged.Changes = slices.DeleteFunc(merged.Changes, func(c change.Change) bool {
		homeless := slices.ContainsFunc(passed, func(dir change.Change) bool {
			return dir.Old.Kind != change.Directory && strings.HasPrefix(c.Path, dir.Path+"/")
		})
		if homeless {
			merged.Left = append(merged.Left, c.Path)
		}
		return homeless
	})
	return merged
}

func isAccountFile(name string) bool {
	return name == "/etc/passwd" || name == "/etc/group" || name == "/etc/shadow"
}

func (r Record) sets(name string) bool { return r.Written[name] != "" }

func (r Record) owns(name string) bool {
	_, found := r.Original[name]
	return found
}

// differs reports whether the two versions say different things about a path.
func (m Merge) differs(c change.Change, after Record) bool {
	if m.Before.Appended[c.Path] != nil && !after.owns(c.Path) {
		return !bytes.Equal(m.Before.Appended[c.Path], after.Appended[c.Path])
	}
	// A unit that was enabled already has got no link from the earlier version.
	unit := path.Base(c.Path)
	was, decided := m.Before.Enabled[unit]
	sameUnit := decided && was == after.Enabled[unit] && m.Before.Written[unitDir+unit] == after.Written[unitDir+unit]
	if sameUnit && strings.HasPrefix(c.Path, unitDir) && !m.Before.sets(c.Path) {
		return false
	}
	return m.Before.Written[c.Path] != after.Written[c.Path]
}

// isOwners reports whether the owner has applied, edited, created or deleted what a change replaces.
func (m Merge) isOwners(c change.Change) bool {
	onlyAdds := c.Old.Kind == change.File && c.New.Kind == change.File && len(c.Old.Data) < len(c.New.Data) && bytes.HasPrefix(c.New.Data, c.Old.Data)
	standard, _ := Image{}.Lookup(c.Path) // never fails
	isUnset := c.Old.Kind == change.Absent || c.Old.Equal(standard)
	switch {
	case m.Owner.sets(c.Path):
		return true
	case c.Path == "/etc/hostname" && isUnset: // the owner's config has left the name open
		return false
	case m.Before.Appended[c.Path] != nil:
		return !bytes.Contains(c.Old.Data, m.Before.Appended[c.Path])
	case m.Before.sets(c.Path):
		return c.Old.Fingerprint() != m.Before.Written[c.Path]
	}
	return len(c.Old.Data) > 0 && !bytes.Equal(c.Old.Data, standard.Data) && !onlyAdds
}

// With returns the record of a node's config after changes of a merge, whose record is from.
func (r Record) With(changes []change.Change, from Record) Record {
	r.Original, r.Appended, r.Written = cloned(r.Original), cloned(r.Appended), cloned(r.Written)
	for _, c := range changes {
		if !r.owns(c.Path) || !from.owns(c.Path) {
			copyKey(r.Original, from.Original, c.Path)
		}
		copyKey(r.Appended, from.Appended, c.Path)
		copyKey(r.Written, from.Written, c.Path)
	}
	return r
}

func cloned[V change.Entry | []byte | string](m map[string]V) map[string]V {
	clone := map[string]V{}
	maps.Copy(clone, m)
	return clone
}

func copyKey[V change.Entry | []byte | string](to, from map[string]V, key string) {
	delete(to, key)
	if value, found := from[key]; found {
		to[key] = value
	}
}

// Resolve replaces the links among the parents of a path, as a plan does.
func Resolve(system System, name string) (resolved string, ok bool) {
	p := planner{Node: Node{System: system}}
	return p.resolveQuietly(name, false)
}
