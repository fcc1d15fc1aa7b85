//go:build full && soak

package vm_test

import (
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestTour runs what `make cluster` runs, and types the tour that it prints into a shell.
func TestTour(t *testing.T) {
	dir := t.TempDir()
	newVMs(t, filepath.Join(dir, "vm"))
	// Three emulated nodes can saturate two cores, and each then takes 20 minutes to reboot into the update.
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Hour)
	defer cancel()
	run := func(input string, args ...string) string {
		var output strings.Builder
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Dir, cmd.Env = "../../..", append(cmd.Environ(), "CLUSTER_DIR="+dir, "TMPDIR="+dir)
		cmd.Stdin, cmd.Stdout = strings.NewReader(input), io.MultiWriter(&output, t.Output())
		cmd.Stderr, cmd.SysProcAttr, cmd.WaitDelay = cmd.Stdout, &syscall.SysProcAttr{Setpgid: true}, 10*time.Second
		err := cmd.Run()
		if cmd.Process != nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the writer, after a failure
		}
		if err != nil {
			t.Fatalf("%s: %v", args[0], err)
		}
		return output.String()
	}
	printed := run("", "scripts/cluster/up")
	start := strings.Index(printed, "# A tour.")
	if start < 0 {
		t.Fatal("no tour was printed")
	}
	healthy := func(version string) string {
		return `(node[123] +10\.0\.2\.1[123] +healthy +(voter|learner) +` + version + `\b.*\n){3}`
	}
	expectAll(t, run(printed[start:], "bash", "-e"),
		healthy(`1\.0\.0`),
		`(?m)^OK\n/greeting\nhello$`,
		`web: revision 1 is on . of 3 nodes.*\nnode1\s*node2\s*node3`,
		`(Name:\s+web\.service\.corebox\nAddress: 10\.0\.2\.1[123]\s+){3}node[123]`,
		`(?m)^[1-9]\d+ writes acknowledged, 0 of them lost$`,
		`(?s)node3: destroyed.*node3: joined.*node3\s*/greeting\nhello\n`,
		healthy(`1\.1\.0`))
}
