package transfer

import (
	"net/url"
	"slices"
	"strings"
)

// Targets returns where the service had the mounts that a snapshot has, outer mounts first.
func (s Snapshot) Targets() (targets []string) {
	for _, name := range s.Paths {
		if target := targetOf(name); target != "" {
			targets = append(targets, target)
		}
	}
	slices.Sort(targets)
	return targets
}

// WithoutTarget returns a copy whose Paths lack a mount. A Fetch that has it among its Listed leaves that mount alone.
func (s Snapshot) WithoutTarget(target string) Snapshot {
	s.Paths = slices.DeleteFunc(slices.Clone(s.Paths), func(name string) bool { return targetOf(name) == target })
	return s
}

// targetOf returns "" for a path that is of no mount. It is the reverse of locate.StagedName.
func targetOf(name string) string {
	name, isMount := strings.CutPrefix(name, FilesPath)
	target, err := url.PathUnescape(strings.ReplaceAll(name, "-", "/"))
	if !isMount || err != nil {
		return ""
	}
	return "/" + target
}
