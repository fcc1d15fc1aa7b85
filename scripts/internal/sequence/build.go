package sequence

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// Release returns the release that COREBOX_TEST_RELEASE names, or "" to test this checkout.
func Release() string { return os.Getenv("COREBOX_TEST_RELEASE") }

// Build returns the build directory of the product under test, which has corebox, init, slot/ and corebox.raw.
// That is build/, which `make disk` fills, or the same directory of Release.
func Build(t testing.TB) string {
	t.Helper()
	if Release() == "" {
		return need.Build(t)
	}
	root := filepath.Dir(output(t, "go", "env", "GOMOD"))
	return output(t, filepath.Join(root, "scripts", "released"), "disk", Release())
}

func output(t testing.TB, program string, args ...string) string {
	t.Helper()
	command := exec.Command(program, args...)
	command.Stderr = os.Stderr
	text, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return strings.TrimSpace(string(text))
}
