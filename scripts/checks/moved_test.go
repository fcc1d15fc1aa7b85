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
	all := []movedType{
		{"Labels", "pkg/cluster/registry", "pkg/internal/cluster/labels"},
		{"Selector", "pkg/cluster/rollout", "pkg/internal/cluster/labels"},
		{"Access", "pkg/internal/sealed", "pkg/internal/disk/sealed"},
		{"Cluster", "pkg/internal/sealed", "pkg/internal/disk/sealed"},
		{"Policy", "pkg/internal/tpm", "pkg/internal/disk/tpm"},
		{"Sealed", "pkg/internal/tpm", "pkg/internal/disk/tpm"},
		{"Edit", "pkg/internal/kargs", "pkg/internal/boot/kargs"},
	}
	for _, part := range []struct{ dir, names string }{
		{"catalog", "Outline Plan ServiceReport"},
		{"depot", "Depot"},
		{"facts", "Snapshot"},
		{"follower", "Machine Reply Request Verb"},
		{"plan", "ProxyOptions ServicePlan"},
		{"records", "Proxy UnknownError"},
	} {
		for name := range strings.FieldsSeq(part.names) {
			all = append(all, movedType{name, "pkg/cluster/group", "pkg/cluster/internal/group/" + part.dir})
		}
	}
	return all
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
	var last movedType
	var differences string // between the packages of the last type
	for _, m := range movedTypes() {
		if _, err := os.Stat(filepath.Join(source, m.from)); err != nil {
			continue
		}
		if m.from != last.from {
			run(t, source, tool, "-allow-internal", "-w", export, "./"+m.from)
		}
		if m.from != last.from || m.to != last.to {
			differences = run(t, "../..", tool, "-allow-internal", "-incompatible", export, "./"+m.to)
		}
		last = m
		isMember := regexp.MustCompile(`^- (\(\*)?` + m.name + `\b`)
		for change := range strings.Lines(differences) {
			if isMember.MatchString(change) {
				changes = append(changes, m.from+" "+change)
			}
		}
	}
	return changes
}
