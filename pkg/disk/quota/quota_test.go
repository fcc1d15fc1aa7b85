package quota

import (
	"errors"
	"testing"
)

// Limits need a file system that counts: scripts/e2e/vm/testdata/probe tries that of a node.
func TestNone(t *testing.T) {
	if err := Check("/proc"); !errors.Is(err, ErrNone) {
		t.Errorf("quotas of /proc: %v", err)
	}
	if err := Limit(1, 1<<20, "/proc"); !errors.Is(err, ErrNone) {
		t.Errorf("a limit for /proc: %v", err)
	}
}
