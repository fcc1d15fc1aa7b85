package volume

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/containerd/errdefs"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestVolumes(t *testing.T) {
	need.Root(t)
	s, err := Open(filepath.Join(t.TempDir(), "volumes"))
	if err != nil {
		t.Fatal(err)
	}
	made, err := s.Create("data", nil, map[string]string{"a": "b"})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(made.Mountpoint, "kept"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	again, err := s.Create("data", nil, nil)
	if err != nil || again.Labels["a"] != "b" {
		t.Errorf("made twice: %+v, %v", again, err)
	}
	if list, err := s.List(); err != nil || len(list) != 1 {
		t.Errorf("list: %v, %v", list, err)
	}
	if err := s.Remove("data"); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(made.Mountpoint); !os.IsNotExist(err) {
		t.Error("the folder stayed")
	}
	for _, name := range []string{"data", "..", "a/b", ""} {
		if err := s.Remove(name); !errdefs.IsNotFound(err) {
			t.Errorf("removing %q: %v", name, err)
		}
		if _, err := s.Create(name, nil, nil); name != "data" && !errdefs.IsInvalidArgument(err) {
			t.Errorf("making %q: %v", name, err)
		}
	}
}

func TestFileSystem(t *testing.T) {
	need.Root(t)
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create("fast", map[string]string{"type": "tmpfs", "device": "tmpfs", "o": "size=1m,noexec"}, nil); err != nil {
		t.Fatal(err)
	}
	dir, err := s.Mount("fast", false)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "large"), make([]byte, 2<<20), 0o600); err == nil {
		t.Error("2 MiB fit into 1")
	}
	if err := s.Remove("fast"); err != nil {
		t.Error(err)
	}
}
