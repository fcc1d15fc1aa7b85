package manifest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
)

// maxChangeText limits a name or version in a Change, in bytes.
const maxChangeText = 256

// Changes says how the components of a release differ from those of an older one.
type Changes struct {
	Since    string   `json:"since"`              // the older release
	Packages []Change `json:"packages,omitempty"` // Debian's, by name
	Modules  []Change `json:"modules,omitempty"`  // Go's, by path; "stdlib" is Go itself
}

// A Change is one component in two versions. Its text is printable ASCII without spaces.
type Change struct {
	Name string `json:"name"`
	From string `json:"from,omitempty"` // "" if the component is new
	To   string `json:"to,omitempty"`   // "" if it was removed
}

func (c Change) String() string {
	switch {
	case c.From == "":
		return fmt.Sprintf("%s %s (added)", c.Name, c.To)
	case c.To == "":
		return fmt.Sprintf("%s %s (removed)", c.Name, c.From)
	}
	return fmt.Sprintf("%s %s -> %s", c.Name, c.From, c.To)
}

// Summary counts the changes, as in "3 packages and 1 Go module".
func (c Changes) Summary() string {
	return count(len(c.Packages), "package") + " and " + count(len(c.Modules), "Go module")
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Diff compares two sets of versions by name. The result is sorted by name.
func Diff(from, to map[string]string) []Change {
	names := slices.AppendSeq(slices.Collect(maps.Keys(from)), maps.Keys(to))
	slices.Sort(names)
	var changes []Change
	for _, name := range slices.Compact(names) {
		if from[name] != to[name] {
			changes = append(changes, Change{Name: name, From: from[name], To: to[name]})
		}
	}
	return changes
}

// ChangesBetween returns what changes for a node that goes from one version to another, newer
// or older. ok is false if the records of the releases do not connect the two. m must be the
// node's view, from For.
func (m Manifest) ChangesBetween(from, to string) (changes Changes, ok bool) {
	// Each record leads to an older release, so the two paths meet at a common base.
	fromSide, toSide := history{version: from}, history{version: to}
	for fromSide.version != toSide.version {
		newer := &toSide
		if esp.CompareVersions(fromSide.version, toSide.version) > 0 {
			newer = &fromSide
		}
		r, _ := m.Find(newer.version)
		if r.Changes == nil || esp.CompareVersions(r.Changes.Since, newer.version) >= 0 {
			return Changes{}, false
		}
		newer.version = r.Changes.Since
		newer.packages = slices.Concat(r.Changes.Packages, newer.packages)
		newer.modules = slices.Concat(r.Changes.Modules, newer.modules)
	}
	return Changes{
		Since:    from,
		Packages: diffFromBase(fromSide.packages, toSide.packages),
		Modules:  diffFromBase(fromSide.modules, toSide.modules),
	}, true
}

// A history holds the changes made since a version, oldest first.
type history struct {
	version           string
	packages, modules []Change
}

// diffFromBase compares the results of two sequences of changes that begin at the same release.
func diffFromBase(first, second []Change) []Change {
	base := map[string]string{}
	for _, c := range slices.Backward(slices.Concat(first, second)) {
		base[c.Name] = c.From
	}
	after := func(changes []Change) map[string]string {
		versions := maps.Clone(base)
		for _, c := range changes {
			versions[c.Name] = c.To
		}
		return versions
	}
	return Diff(after(first), after(second))
}

func (r Release) validateChanges() error {
	if r.Changes == nil {
		return nil
	}
	if err := ValidVersion(r.Changes.Since); err != nil {
		return err
	}
	for _, c := range slices.Concat(r.Changes.Packages, r.Changes.Modules) {
		if c.Name == "" || !isChangeText(c.Name) || !isChangeText(c.From) || !isChangeText(c.To) {
			return fmt.Errorf("the change of %.100q has an invalid name or version", c.Name)
		}
	}
	return nil
}

func isChangeText(text string) bool {
	unprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	return len(text) <= maxChangeText && !strings.ContainsFunc(text, unprintable)
}
