//go:build full

package sshd

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestSettingsOfRelease holds that each configuration that 0.3.0 accepted still means the same, and
// that a node that rolls back and updates again keeps its host keys and logins.
func TestSettingsOfRelease(t *testing.T) {
	build := exec.Command("../../../scripts/released", "binary", "0.3.0")
	build.Stderr = t.Output()
	dir, err := build.Output()
	if err != nil {
		t.Fatal(err)
	}
	released := strings.TrimSpace(string(dir)) + "/corebox"
	n := startNode(t)
	n.write("etc/ssh/empty", "")
	n.write("etc/ssh/banner", "banner")
	dump := func(program string) ([]string, error) {
		args := []string{"sshd", "-T", "--root=" + n.dir, "-f", n.dir + "/candidate", "-C", testedLogin}
		out, err := (&exec.Cmd{Path: program, Args: args}).Output()
		return strings.Split(string(out), "\n"), err
	}
	cases, err := os.ReadFile("testdata/check.cases")
	n.try(err)
	accepted := 0
	for line := range strings.Lines(string(cases)) {
		_, text, _ := strings.Cut(line, " ")
		n.write("candidate", strings.ReplaceAll(text, "; ", "\n"))
		before, err := dump(released)
		if err != nil {
			continue
		}
		accepted++
		now, err := dump("/proc/self/exe")
		for _, setting := range before {
			// The default list of MACs has grown at its end.
			hasGrown := func(s string) bool { return strings.HasPrefix(s, "macs ") && strings.HasPrefix(s, setting+",") }
			if !slices.Contains(now, setting) && !slices.ContainsFunc(now, hasGrown) {
				t.Errorf("%slost %q: %v", text, setting, err)
				break
			}
		}
	}
	if accepted < 10 {
		t.Errorf("0.3.0 accepted only %d configurations", accepted)
	}

	// The client knows the host keys of the first start, and accepts no others.
	for _, program := range []string{released, "/proc/self/exe"} {
		n.stop()
		n.program = program
		n.start()
		expect(t, program, n.output("echo in"), "in")
	}
}
