//go:build full

package checks

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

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

// The examples that the previous release has for the packages of its page on Go compile and run with this version.
// The path of that page is the one of version.Previous.
func TestReleasedExamples(t *testing.T) {
	previous := Releases()[len(Releases())-1]
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	var dirs []string
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for _, cell := range regexp.MustCompile("(?m)^\\| (`[^|]*)").FindAllStringSubmatch(releasedFile(t, previous, "docs/development/go-library.md"), -1) {
		for _, name := range spans(cell[1]) {
			file, copied := "pkg/"+name+"/example_test.go", filepath.Join(t.TempDir(), "example_test.go")
			require.NoError(t, os.WriteFile(copied, []byte(releasedFile(t, previous, file)), 0o644))
			overlay.Replace[filepath.Join(root, file)] = copied
			dirs = append(dirs, "./pkg/"+name)
		}
	}
	require.NotEmpty(t, dirs)
	text, err := json.Marshal(overlay)
	require.NoError(t, err)
	overlayFile := filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(overlayFile, text, 0o644))
	run(t, root, append([]string{"go", "test", "-vet=off", "-overlay", overlayFile, "-run", "^Example"}, dirs...)...)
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
