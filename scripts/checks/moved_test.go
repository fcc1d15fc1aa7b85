//go:build full

package checks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A movedType is part of the released API, and now defined in another package. Programs still compile,
// because its old name is an alias or was internal, but apidiff takes it for another type.
type movedType struct{ name, from, to string }

func movedTypes() []movedType {
	return []movedType{
		{"Labels", "pkg/cluster/registry", "pkg/internal/cluster/labels"},
		{"Selector", "pkg/cluster/rollout", "pkg/internal/cluster/labels"},
		{"Access", "pkg/internal/sealed", "pkg/internal/disk/sealed"},
		{"Cluster", "pkg/internal/sealed", "pkg/internal/disk/sealed"},
		{"Policy", "pkg/internal/tpm", "pkg/internal/disk/tpm"},
		{"Sealed", "pkg/internal/tpm", "pkg/internal/disk/tpm"},
		{"Edit", "pkg/internal/kargs", "pkg/internal/boot/kargs"},
	}
}

// isOnlyMoved reports whether a line of apidiff has no other difference than the package of a movedType.
func isOnlyMoved(change string) bool {
	var names []string
	for _, m := range movedTypes() {
		change = strings.ReplaceAll(change, module+"/"+m.from+"."+m.name, m.name)
		change = strings.ReplaceAll(change, module+"/"+m.to+"."+m.name, m.name)
		names = append(names, m.name)
	}
	sides := regexp.MustCompile(`: changed from (.*) to (.*)`).FindStringSubmatch(change)
	return sides != nil && sides[1] == sides[2] && regexp.MustCompile(strings.Join(names, "|")).MatchString(sides[1])
}

// movedMemberChanges compares the fields and methods of each movedType that a release has.
func movedMemberChanges(t *testing.T, tool, source string) (changes []string) {
	export := filepath.Join(t.TempDir(), "package.export")
	for _, m := range movedTypes() {
		if _, err := os.Stat(filepath.Join(source, m.from)); err != nil {
			continue
		}
		run(t, source, tool, "-allow-internal", "-w", export, "./"+m.from)
		isMember := regexp.MustCompile(`^- (\(\*)?` + m.name + `\b`)
		for change := range strings.Lines(run(t, "../..", tool, "-allow-internal", "-incompatible", export, "./"+m.to)) {
			if isMember.MatchString(change) {
				changes = append(changes, m.from+" "+change)
			}
		}
	}
	return changes
}
