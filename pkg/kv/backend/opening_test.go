package backend

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// readsAtRandom reports whether the mapping of a file has MADV_RANDOM.
func readsAtRandom(t *testing.T, path string) bool {
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, mapping, found := strings.Cut(string(maps), filepath.Base(path)+"\n")
	if !found {
		t.Fatal("the file is not mapped")
	}
	_, flags, _ := strings.Cut(mapping, "VmFlags:")
	flags, _, _ = strings.Cut(flags, "\n")
	return strings.Contains(flags, " rr")
}

func TestSlowOpeningReadsAround(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(t.TempDir(), link); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(link, "slow to open")
	b := openCached(t, path)
	defer func() { b.check(b.Close()) }()
	done := readAroundWhileOpening(path)
	for start := time.Now(); readsAtRandom(t, path); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > 20*time.Second {
			t.Fatal("the kernel still fetches single pages")
		}
	}
	done()
	if !readsAtRandom(t, path) {
		t.Error("the kernel still reads around")
	}
}
