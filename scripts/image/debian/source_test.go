package debian

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/debiantest"
)

func TestSources(t *testing.T) {
	need.Programs(t, "apt-get")
	mirror := debiantest.New(t)
	// The text follows the field Depends.
	mirror.Add(debiantest.Main, "libc6", "2.41-1+b1", "systemd\nSource: glibc (2.41-1)")
	mirror.Add(debiantest.Security, "linux-image-6", "6.1-2", "systemd\nSource: linux-signed-amd64 (6.1+2)\nBuilt-Using: linux (= 6.1-2)")
	mirror.AddSource(debiantest.Main, "glibc", "2.41-1")
	mirror.AddSource(debiantest.Main, "linux", "6.1-1")
	mirror.AddSource(debiantest.Security, "linux", "6.1-2")
	archive := NewArchive(t.TempDir())

	dirs, err := archive.Sources([]Package{{Name: "linux-image-6", Version: "6.1-2"}, {Name: "libc6", Version: "2.41-1+b1"}})
	if err != nil || len(dirs) != 2 {
		t.Fatal(dirs, err)
	}
	for i, want := range []string{"glibc_2.41-1", "linux_6.1-2"} {
		if text, err := os.ReadFile(filepath.Join(dirs[i], want+".tar.xz")); string(text) != want {
			t.Errorf("%s has %q, %v", dirs[i], text, err)
		}
	}
	if _, err := archive.Sources([]Package{{Name: "systemd", Version: "1"}}); err == nil || !strings.Contains(err.Error(), "systemd=1") {
		t.Errorf("a source that the archive lacks: %v", err)
	}
}
