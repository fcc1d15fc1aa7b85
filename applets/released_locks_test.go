//go:build full

package applets

import (
	"os/exec"
	"strings"
	"testing"
)

// A node plans a group's config with the same check, so one of 0.3.0 cannot run a lock's units without the lock.
func TestReleaseWithoutLocksRefusesThem(t *testing.T) {
	check := exec.Command(releasedBinary(t, "0.3.0"), "nodectl", "config", "check", "../scripts/e2e/application/testdata/standby.bu")
	output, err := check.CombinedOutput()
	if err == nil || !strings.Contains(string(output), "app.lock: the name does not end in .conf") {
		t.Errorf("got %v: %s", err, output)
	}
}
