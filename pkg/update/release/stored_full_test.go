//go:build full

package release

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// releasedTool runs `updatectl release` of an earlier release, which verifies a repository with the
// code of that release's nodes.
func releasedTool(t *testing.T, version string, r *Repository) func(succeeds bool, pattern string, args ...string) {
	built, err := exec.Command("../../../scripts/released", "binary", version).Output()
	require.NoError(t, err)
	return func(succeeds bool, pattern string, args ...string) {
		t.Helper()
		cmd := exec.Command(strings.TrimSpace(string(built))+"/corebox", append([]string{"updatectl", "release"}, args...)...)
		cmd.Env = []string{"COREBOX_RELEASE_REPO=" + r.Dir, "COREBOX_RELEASE_KEYS=" + r.Keys.Dirs[0], "COREBOX_RELEASE_PASSPHRASE=secret"}
		output, err := cmd.CombinedOutput()
		if (err == nil) != succeeds || !regexp.MustCompile(pattern).Match(output) {
			t.Fatalf("%s: got %v, want %q:\n%s", args, err, pattern, output)
		}
	}
}

func TestARepositoryOfRelease020GoesOn(t *testing.T) {
	r := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "secret"), Guarded: true}
	old := releasedTool(t, "0.2.0", r)
	old(true, "", "init", "--root-keys", "1")
	old(true, "", "add", "--channel", "stable", slot(t, "1"))
	add(t, r, "2", AddOptions{Schedule: on("stable"), Deltas: 1})
	require.Len(t, verified(t, r).Releases, 2)
}

func TestARepositoryOfRelease030GoesOn(t *testing.T) {
	r := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "secret"), Guarded: true}
	old := releasedTool(t, "0.3.0", r)
	old(true, "", "init", "--root-keys", "1")
	old(true, "", "add", "--channel", "stable", signedSlot(t, "1", nil))
	old(true, "", "add", "--channel", "stable", signedSlot(t, "2", nil))
	old(true, "", "prune", "--keep", "1")
	require.NoError(t, second(r.Add(t.Context(), signedSlot(t, "2", bootKeys(t)), AddOptions{Schedule: on("stable"), Beside: true})))
	fails(t, second(r.Add(t.Context(), slot(t, "1"), AddOptions{})), "published with different contents") // although it is pruned

	files := t.TempDir()
	require.NoError(t, os.WriteFile(files+"/corebox-3.iso", []byte("3"), 0o644))
	require.NoError(t, second(r.Add(t.Context(), signedSlot(t, "3", nil), AddOptions{Schedule: on("stable"), Deltas: 1, Files: files, Site: "https://example.com"})))
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1})))
	if kept, _ := verified(t, r).Find("3"); len(kept.Files) == 0 {
		t.Error("the release has lost its downloads")
	}
}
