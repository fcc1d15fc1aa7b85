//go:build full || node

package same

import (
	"os"
	"path/filepath"
	"testing"
)

// TestBox runs the lines, and more, with box under the name of docker and with the newest
// docker, each on a boxd of its own.
func TestBox(t *testing.T) {
	compare(t, startBoxd(t, "box", boxAsDocker(t)), startBoxd(t, "docker", filepath.Join(peers(t), "new")),
		"testdata/box/differences.txt", "testdata/*.sh", "testdata/box/*.sh")
}

// boxAsDocker returns a folder in which docker is box.
func boxAsDocker(t *testing.T) string {
	t.Helper()
	corebox, err := filepath.Abs("../../../build/corebox")
	if err != nil {
		t.Fatal(err)
	}
	box := t.TempDir()
	if err := os.Symlink(corebox, filepath.Join(box, "docker")); err != nil {
		t.Fatal(err)
	}
	return box
}
