package nodectl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

func TestMayRearm(t *testing.T) {
	for _, test := range []struct {
		name    string
		running bootdisk.Status
		next    string
		want    bool
	}{
		{"the default", bootdisk.Good, "1", true},
		{"the fallback, or before an update", bootdisk.Good, "2", false},
		{"on trial", bootdisk.Trial, "1", false},
		{"failed", bootdisk.Failed, "1", false},
	} {
		state := bootdisk.State{Running: bootdisk.Slot{Version: "1", Status: test.running}, Next: test.next}
		if got := mayRearm(state); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
}

func TestAppendKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "absent/core")
	for _, key := range []string{"first", "second"} {
		if err := appendKeys(path, []string{key}); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if got := strings.Join(strings.Fields(string(text)), " "); err != nil || got != "first second" {
		t.Errorf("%q, %v", text, err)
	}
}
