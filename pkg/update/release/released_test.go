//go:build full

package release

import (
	"crypto"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/signertest"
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

func TestRelease020SharesARepository(t *testing.T) {
	r := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "secret"), Guarded: true}
	old := releasedTool(t, "0.2.0", r)
	old(true, "", "init", "--root-keys", "1")
	old(true, "", "add", "--channel", "stable", slot(t, "1"))
	add(t, r, "2", AddOptions{Schedule: on("stable"), Deltas: 1})
	old(true, "", "add", "--channel", "stable", slot(t, "3"))

	require.NoError(t, second(r.Add(t.Context(), metalSlot(t, "9"), AddOptions{Schedule: on("stable")})))
	require.NoError(t, r.Rollback("3", RollbackOptions{}))
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1})))
	old(true, `^VERSION.*\n3 .*withdrawn.*\n2 .*stable\n\n`, "list")
	old(false, "a newer updatectl", "pause", "2")
	old(true, "", "refresh")

	bundle := t.TempDir() + "/metal"
	require.NoError(t, second(r.Bundle("9", bundle)))
	old(false, "0 signed payloads", "verify", "--root", r.besideKeys(RootFile), bundle)

	require.NoError(t, r.RotateWith([]string{"root", "targets"}, Quorum{}, &Ceremony{PublicKeys: map[string][]crypto.PublicKey{
		"root":    {createKey(t, r.Keys, "root", signertest.RSA)},
		"targets": {createKey(t, r.Keys, "targets", signertest.ECDSA)},
	}}))
	old(true, "verified; releases: 2", "verify")
}

func TestRelease030SharesARepository(t *testing.T) {
	r := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "secret"), Guarded: true}
	old := releasedTool(t, "0.3.0", r)
	old(true, "", "init", "--root-keys", "1")
	old(true, "", "add", "--channel", "stable", signedSlot(t, "1", nil))
	old(true, "", "add", "--channel", "stable", signedSlot(t, "2", nil))
	old(true, "", "prune", "--keep", "1")
	require.NoError(t, second(r.Add(t.Context(), signedSlot(t, "2", bootKeys(t)), AddOptions{Schedule: on("stable"), Beside: true})))
	old(true, "paused", "pause", "2")
	require.NoError(t, r.Resume("2"))
	fails(t, second(r.Add(t.Context(), slot(t, "1"), AddOptions{})), "published with different contents") // although it is pruned

	files := t.TempDir()
	require.NoError(t, os.WriteFile(files+"/corebox-3.iso", []byte("3"), 0o644))
	require.NoError(t, second(r.Add(t.Context(), signedSlot(t, "3", nil), AddOptions{Schedule: on("stable"), Deltas: 1, Files: files, Site: "https://example.com"})))
	require.NoError(t, second(r.Prune(PruneOptions{Keep: 1})))
	old(true, `(?m)^3 +x86-64/default .*stable$`, "list")
	old(false, "a newer updatectl", "pause", "3")
	old(true, "", "refresh")
	old(true, "verified; releases: 2", "verify")
	if kept, _ := verified(t, r).Find("3"); len(kept.Files) == 0 {
		t.Error("the release has lost its downloads")
	}
}

func TestRelease040ReadsExtensions(t *testing.T) {
	r := clone(t, template)
	old := releasedTool(t, "0.4.0", r)
	require.NoError(t, second(r.Add(t.Context(), extendedSlot(t, "1"), AddOptions{Schedule: on("stable")})))
	old(true, "verified; releases: 1", "verify")
	old(true, "", "prune", "--keep", "1")
	mirror := t.TempDir() + "/mirror"
	old(true, "", "mirror", r.Dir, mirror)
	require.FileExists(t, mirror+"/"+verified(t, r).Releases[0].Files[0].Path())

	bundle := t.TempDir() + "/bundle"
	require.NoError(t, second(r.Bundle("1", bundle)))
	old(true, "verified", "verify", "--root", r.Dir+"/"+RootFile, bundle)
}
