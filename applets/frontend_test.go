//go:build full

package applets

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// TestExternalFrontend builds with "# syntax=" and the program that is in docker/dockerfile.
func TestExternalFrontend(t *testing.T) {
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w -linkmode=external -extldflags=-static", "-o", filepath.Join(dir, "dockerfile-frontend"),
		"github.com/moby/buildkit/frontend/dockerfile/cmd/dockerfile-frontend")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	script, err := os.ReadFile("testdata/frontend.txtar")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "frontend.txtar")
	if err := os.WriteFile(file, append([]byte("env FRONTEND="+dir+"\n"), script...), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.Scripts(t, []string{file})
}
