//go:build full

package release

import (
	"crypto"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/internal/testing/signertest"
)

// The updatectl of 0.2.0 verifies a repository with the code of that release's nodes.
func TestRelease020SharesARepository(t *testing.T) {
	built, err := exec.Command("../../../scripts/released", "binary", "0.2.0").Output()
	must(t, err)
	r := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "secret"), Guarded: true}
	old := func(succeeds bool, pattern string, args ...string) {
		t.Helper()
		cmd := exec.Command(strings.TrimSpace(string(built))+"/corebox", append([]string{"updatectl", "release"}, args...)...)
		cmd.Env = []string{"COREBOX_RELEASE_REPO=" + r.Dir, "COREBOX_RELEASE_KEYS=" + r.Keys.Dirs[0], "COREBOX_RELEASE_PASSPHRASE=secret"}
		output, err := cmd.CombinedOutput()
		if (err == nil) != succeeds || !regexp.MustCompile(pattern).Match(output) {
			t.Fatalf("%s: got %v, want %q:\n%s", args, err, pattern, output)
		}
	}
	old(true, "", "init", "--root-keys", "1")
	old(true, "", "add", "--channel", "stable", slot(t, "1"))
	add(t, r, "2", AddOptions{Schedule: on("stable"), Deltas: 1})
	old(true, "", "add", "--channel", "stable", slot(t, "3"))

	must(t, second(r.Add(t.Context(), metalSlot(t, "9"), AddOptions{Schedule: on("stable")})))
	must(t, r.Rollback("3", RollbackOptions{}))
	must(t, second(r.Prune(PruneOptions{Keep: 1})))
	old(true, `^VERSION.*\n3 .*withdrawn.*\n2 .*stable\n\n`, "list")
	old(false, "a newer updatectl", "pause", "2")
	old(true, "", "refresh")

	bundle := t.TempDir() + "/metal"
	must(t, second(r.Bundle("9", bundle)))
	old(false, "0 signed payloads", "verify", "--root", r.besideKeys(RootFile), bundle)

	must(t, r.RotateWith([]string{"root", "targets"}, Quorum{}, &Ceremony{PublicKeys: map[string][]crypto.PublicKey{
		"root":    {createKey(t, r.Keys, "root", signertest.RSA)},
		"targets": {createKey(t, r.Keys, "targets", signertest.ECDSA)},
	}}))
	old(true, "verified; releases: 2", "verify")
}
