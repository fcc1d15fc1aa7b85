package debian

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// IsLibrary goes by Debian's convention for names.
func IsLibrary(name string) bool { return strings.HasPrefix(name, "lib") }

// Libraries returns those that some packages depend on, directly or through other libraries.
func (a *Archive) Libraries(names []string) (libraries []string, err error) {
	if err := a.update(); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for len(names) > 0 {
		found, _ := a.show(append([]string{"--no-all-versions"}, names...)...) // it fails if all are virtual
		names = nil
		for _, s := range found {
			if seen[s.Name] {
				libraries = append(libraries, s.Name)
			}
			for dependency := range strings.SplitSeq(s.depends, ", ") {
				name, _, _ := strings.Cut(dependency, " ") // of alternatives, the first
				if IsLibrary(name) && !seen[name] {
					seen[name] = true
					names = append(names, name)
				}
			}
		}
	}
	slices.Sort(libraries)
	return slices.Compact(libraries), nil
}

// abiMark in a package's name stands for the ABI of the current kernel, such as 6.12.1+deb13.
const abiMark = "ABI"

// withABI returns the names that the archive knows.
func (a *Archive) withABI(names []string) ([]string, error) {
	if !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, abiMark) }) {
		return names, nil
	}
	current, err := a.Current("linux-image-" + a.arch.Go())
	if err != nil {
		return nil, err
	}
	abi := strings.TrimSuffix(strings.TrimPrefix(current[0].Name, "linux-image-"), "-"+a.arch.Go())
	return lists.Map(names, func(name string) string { return strings.Replace(name, abiMark, abi, 1) }), nil
}
