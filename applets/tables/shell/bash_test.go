package shell

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// TestSameAsBash compares standard output and exit code with those of Debian's bash.
func TestSameAsBash(t *testing.T) {
	clitest.UseLocked(t)
	run := func(shell, script string) string {
		cmd := exec.Command(shell, "-c", script)
		cmd.Dir = t.TempDir()
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "LC_ALL=C.UTF-8"}
		out, err := cmd.Output()
		return fmt.Sprintf("%q, %v", out, err)
	}
	for file, shells := range map[string][]string{"both.lines": {"sh", "bash"}, "bash.lines": {"bash"}} {
		text, err := os.ReadFile(filepath.Join("testdata", file))
		if err != nil {
			t.Fatal(err)
		}
		for script := range strings.Lines(string(text)) {
			want := run("/bin/bash", script)
			for _, shell := range shells {
				if got := run(shell, script); got != want {
					t.Errorf("%s: %s got %s\nwant %s", shell, script, got, want)
				}
			}
		}
	}
}

// bash is no reference here: it reports -1 if it has already reaped the process.
func TestWaitForProcessSubstitution(t *testing.T) {
	for _, script := range []string{`cat <(exit 3); wait $!; echo $?`, `cat <(exit 3); sleep 0.1; wait $!; echo $?`} {
		if out, err := exec.Command("sh", "-c", script).Output(); err != nil || string(out) != "3\n" {
			t.Errorf("%s: got %q, %v, want 3", script, out, err)
		}
	}
}
