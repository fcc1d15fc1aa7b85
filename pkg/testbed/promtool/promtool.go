// Package promtool checks alert rules and metrics with Prometheus's own tool. Only tests import it.
package promtool

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// find returns the installed one, or unpacks Debian's. Before Debian 13 it is a part of the
// package prometheus, whose installation would start a server.
func find(t *testing.T) string {
	need.Long(t)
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

// Check lints a page of metrics and the rules in NAME.yml, and runs their tests in NAME-test.yml.
func Check(t *testing.T, rules, page string) {
	program := find(t)
	for _, args := range [][]string{
		{"check", "rules", rules},
		{"test", "rules", strings.TrimSuffix(rules, ".yml") + "-test.yml"},
		{"check", "metrics"},
	} {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Stdin = strings.NewReader(page)
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, output)
		}
	}
}
