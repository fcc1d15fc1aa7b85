package debian

import (
	"slices"
	"strings"
)

// WithLibraries returns the sorted names of packages, and of the shared libraries that their current
// versions need. Other dependencies, such as those of maintainer scripts, are left out.
func (a *Archive) WithLibraries(names []string) ([]string, error) {
	if err := a.update(); err != nil {
		return nil, err
	}
	added, err := a.newest(names...)
	if err != nil {
		return nil, err
	}
	all := slices.Clone(names)
	for len(added) > 0 {
		// A known name among them keeps apt-cache from failing if the others are virtual.
		needed := []string{added[0].Name}
		for _, s := range added {
			needed = append(needed, s.dependencies()...)
		}
		found, err := a.show(append([]string{"--no-all-versions"}, needed...)...)
		if err != nil {
			return nil, err
		}
		added = nil
		for _, s := range found {
			if s.section == "libs" && !slices.Contains(all, s.Name) {
				added, all = append(added, s), append(all, s.Name)
			}
		}
	}
	slices.Sort(all)
	return all, nil
}

// dependencies returns the first alternative of each.
func (s stanza) dependencies() (names []string) {
	for dependency := range strings.SplitSeq(s.preDepends+","+s.depends, ",") {
		if words := strings.Fields(dependency); len(words) > 0 {
			names = append(names, words[0])
		}
	}
	return names
}
