//go:build full

package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// TestFaultsAreFound compiles the package with one safeguard reverted at a time, and expects
// the simulation to report the resulting fault.
func TestFaultsAreFound(t *testing.T) {
	for _, fault := range []struct {
		name, file string
		edits      []string // old, new, ...
		want       string
	}{
		{"commit index not persisted", "round.go", []string{
			"|| slices.ContainsFunc", "|| false && slices.ContainsFunc", "Append(r.hard,", "Append(ready.HardState,",
		}, "split brain"},
		{"advance before apply", "round.go", []string{"r.applying = ready", "r.applying = ready; r.advance()"}, "idle in a joint configuration"},
		{"read before the first commit", "replica.go", []string{"&& r.newLeader()", "&& false"}, "stale read"},
		{"failed transfer in a joint configuration", "replica.go", []string{"if !r.transferring", "if true"}, "idle in a joint configuration"},
	} {
		t.Run(fault.name, func(t *testing.T) {
			source, err := os.ReadFile(fault.file)
			if err != nil {
				t.Fatal(err)
			}
			for edit := range slices.Chunk(fault.edits, 2) {
				if bytes.Count(source, []byte(edit[0])) != 1 {
					t.Fatalf("%s does not contain %q once", fault.file, edit[0])
				}
				source = bytes.Replace(source, []byte(edit[0]), []byte(edit[1]), 1)
			}
			mutant, overlay := filepath.Join(t.TempDir(), fault.file), filepath.Join(t.TempDir(), "overlay.json")
			err = errors.Join(os.WriteFile(mutant, source, 0o600), os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace":{%q:%q}}`, fault.file, mutant), 0o600))
			if err != nil {
				t.Fatal(err)
			}
			out, err := exec.CommandContext(t.Context(), "env", "COREBOX_TEST_SEED=1", "go", "test", "-vet=off", "-overlay", overlay, "-run", "TestSimulation", ".", "-seeds", "5000").CombinedOutput()
			if err == nil || !bytes.Contains(out, []byte(fault.want)) {
				t.Errorf("the simulation did not report %q", fault.want)
			}
			t.Logf("%s", out)
		})
	}
}
