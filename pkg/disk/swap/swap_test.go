package swap

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

func TestFlags(t *testing.T) {
	for options, want := range map[string]uintptr{"sw": 0, "pri=0": 0x8000, "pri=3,pri=-1": 0, "discard=once,pri=5": 0x38005} {
		if got, err := flags(options); got != want || err != nil {
			t.Errorf("%s: %#x, %v", options, got, err)
		}
	}
	for _, options := range []string{"pri=x", "pri=32768", "discard=all"} {
		if _, err := flags(options); err == nil {
			t.Errorf("%s is accepted", options)
		}
	}
}

func TestParseAreas(t *testing.T) {
	got := parseAreas("Filename Type Size Used Priority\n/a\\040b file 8 4 -2\n")
	if !slices.Equal(got, []Area{{"/a b", "file", 8192, 4096, -2}}) {
		t.Error(got)
	}
}

func TestFixPageSize(t *testing.T) {
	clitest.UseLocked(t)
	path := filepath.Join(t.TempDir(), "swap")
	made := func(page int) []byte {
		if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		err := exec.Command("/sbin/mkswap", "-p", strconv.Itoa(page), "-L", "old", "-U", "01234567-89ab-4def-8123-456789abcdef", path).Run()
		err = errors.Join(err, FixPageSize(path))
		content, readErr := os.ReadFile(path)
		if err != nil || readErr != nil {
			t.Fatal(err, readErr)
		}
		return content
	}
	if !bytes.Equal(made(8192), made(os.Getpagesize())) {
		t.Error("the area differs from the one that mkswap makes for this page size")
	}
}
