//go:build full

package checks

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

func run(t *testing.T, dir string, argv ...string) string {
	t.Helper()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%s", argv, err, out)
	}
	return strings.TrimSpace(string(out))
}

// A Go program that compiles against a release compiles against this version.
func TestReleasedAPI(t *testing.T) {
	for _, version := range Releases() {
		t.Run(version, func(t *testing.T) { checkAPI(t, version) })
	}
}

func checkAPI(t *testing.T, version string) {
	work := t.TempDir()
	t.Setenv("GOBIN", work)
	run(t, work, "go", "install", apidiff)
	tool, export := filepath.Join(work, "apidiff"), filepath.Join(work, "released.export")
	source := filepath.Dir(run(t, "../..", "scripts/released", "binary", version))
	run(t, source, tool, "-m", "-w", export, module)
	if info, err := os.Stat(export); err != nil || info.Size() == 0 {
		t.Fatalf("apidiff found no API in the release: %v", err)
	}
	// These changes break no program: nothing can import a command or tests, and the search path only gained a directory.
	harmless := []string{`./pkg/session.Path: value changed`}
	harmless = append(harmless, `./pkg/box/api.Oldest: value changed`) // more versions are served
	for command := range strings.FieldsSeq(run(t, source, "go", "list", "-f", `{{if or (eq .Name "main") (not .GoFiles)}}{{.ImportPath}}{{end}}`, "./...")) {
		harmless = append(harmless, "package "+command+": removed")
	}
	changes := slices.Collect(strings.Lines(run(t, "../..", tool, "-m", "-incompatible", export, module)))
	for _, change := range append(changes, movedMemberChanges(t, tool, source)...) {
		if isOnlyMoved(change) || slices.ContainsFunc(harmless, func(text string) bool { return strings.Contains(change, text) }) {
			continue
		}
		t.Errorf("restore this part of the released API, if need be as a wrapper around the new code: %s", change)
	}
}

func releasedFile(t *testing.T, version, name string) string {
	commit := run(t, "../..", "scripts/released", "commit", version)
	return run(t, "../..", "git", "show", commit+":"+name)
}

func TestReleasedMakeTargets(t *testing.T) {
	targets := regexp.MustCompile(`(?m)^[a-z-]+:`)
	for _, version := range Releases() {
		for _, target := range targets.FindAllString(releasedFile(t, version, "Makefile"), -1) {
			if !strings.Contains(read(t, "Makefile"), "\n"+target) {
				t.Errorf("the Makefile has lost the target %s of %s: keep it as an alias", strings.TrimSuffix(target, ":"), version)
			}
		}
	}
}

// A node refuses an update to the version that it runs.
func TestVersionIsNew(t *testing.T) {
	if version := strings.TrimSpace(read(t, "VERSION")); slices.Contains(Releases(), version) {
		t.Errorf("version %s is released: raise the one in VERSION", version)
	}
}
