//go:build full

package agent

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// promtool returns the installed one, or unpacks Debian's. Before Debian 13 it is a part of the
// package prometheus, whose installation would start a server.
func promtool(t *testing.T) string {
	installed, err := exec.LookPath("promtool")
	if err == nil {
		return installed
	}
	dir := t.TempDir()
	unpack := exec.CommandContext(t.Context(), "sh", "-ec", "apt-get download promtool || apt-get download prometheus; dpkg -x ./*.deb .")
	unpack.Dir = dir
	if output, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("cannot get promtool: %v\n%s", err, output)
	}
	return filepath.Join(dir, "usr/bin/promtool")
}

func TestPromtool(t *testing.T) {
	program := promtool(t)
	for _, args := range [][]string{
		{"check", "rules", alertsDir + "update-alerts.yml"},
		{"test", "rules", alertsDir + "update-alerts-test.yml"},
		{"check", "metrics"},
	} {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Stdin = strings.NewReader(allMetrics())
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, output)
		}
	}
}
