package debian

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestReplaced pins versions that the archive has no more, as happens with every update of
// Debian: the current ones are taken, and that is said.
func TestReplaced(t *testing.T) {
	need.Long(t)
	need.Programs(t, "apt-get")
	a := NewArchive(t.TempDir())
	current, err := a.Current("libdeflate0", "linux-image-amd64")
	if err != nil {
		t.Fatal(err)
	}
	// A kernel is large: this one seems to be there already.
	if err := os.MkdirAll(a.Dir(current[1]), 0o777); err != nil {
		t.Fatal(err)
	}
	sum := strings.Repeat("0", 64)
	old := []Package{
		{Name: "libdeflate0", Version: "1.0-1", SHA256: sum},
		{Name: "linux-image-6.12.1+deb13-amd64", Version: "6.12.1-1", SHA256: sum, Via: "linux-image-amd64"},
	}
	var said []string
	used, err := a.Fetch(old, func(text string) { said = append(said, text) })
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(used, current) {
		t.Errorf("took %v, want %v", used, current)
	}
	if len(said) != 2 || !strings.HasPrefix(said[0], "libdeflate0 1.0-1 is no longer in the archive; using libdeflate0 "+current[0].Version) {
		t.Errorf("said %q", said)
	}
	if _, err := os.Stat(filepath.Join(a.Dir(used[0]), "usr/lib/x86_64-linux-gnu/libdeflate.so.0")); err != nil {
		t.Error(err)
	}
}
