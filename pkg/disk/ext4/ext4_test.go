package ext4

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var id = Identity{UUID: [16]byte{0xab, 1}, HashSeed: [16]byte{0xcd, 2}, Created: time.Unix(1_800_000_000, 0)}

// cut is a disk whose power goes after so many writes and syncs.
type cut struct {
	*os.File
	left int
}

var errPower = errors.New("power is gone")

func (c *cut) WriteAt(b []byte, at int64) (int, error) {
	if c.left--; c.left < 0 {
		c.File.WriteAt(b[:len(b)/2], at)
		return 0, errPower
	}
	return c.File.WriteAt(b, at)
}

func (c *cut) Sync() error {
	if c.left--; c.left < 0 {
		return errPower
	}
	return nil
}

func partition(t *testing.T, size int64) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "partition"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	return f
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	need.Programs(t, name)
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, output)
	}
	return string(output)
}

func isEmpty(t *testing.T, f *os.File) bool {
	t.Helper()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	empty, err := Empty(f, info.Size())
	if err != nil {
		t.Fatal(err)
	}
	return empty
}

func TestReservedBlocks(t *testing.T) {
	for percent, want := range map[uint8]string{0: "0", 1: "656", 50: "32768"} {
		f := partition(t, Size)
		if err := Claim(f); err != nil {
			t.Fatal(err)
		}
		if err := Make(f, Identity{UUID: id.UUID, HashSeed: id.HashSeed, Created: id.Created, Reserved: &percent}); err != nil {
			t.Fatal(err)
		}
		run(t, "e2fsck", "-fn", f.Name())
		if info := run(t, "dumpe2fs", "-h", f.Name()); !strings.Contains(info, "Reserved block count:     "+want+"\n") {
			t.Errorf("%d%% is not %s blocks:\n%s", percent, want, info)
		}
	}
}

func TestMake(t *testing.T) {
	f := partition(t, Size)
	if !isEmpty(t, f) {
		t.Fatal("a new partition is not empty")
	}
	if err := Make(f, id); err == nil {
		t.Fatal("Make wrote to a partition that was not claimed")
	}
	if err := Claim(f); err != nil {
		t.Fatal(err)
	}
	if err := Make(f, id); err != nil {
		t.Fatal(err)
	}
	if isEmpty(t, f) {
		t.Error("a file system counts as empty")
	}
	run(t, "e2fsck", "-fn", f.Name())
	info := run(t, "dumpe2fs", "-h", f.Name())
	for _, want := range []string{"ab010000-0000-0000-0000-000000000000", "cd020000-0000-0000-0000-000000000000", "Total journal size:       64M", "Filesystem volume name:   STATE"} {
		if !strings.Contains(info, want) {
			t.Errorf("dumpe2fs does not print %q:\n%s", want, info)
		}
	}
	groups := run(t, "dumpe2fs", f.Name())
	for _, want := range []string{fmt.Sprintf("Free blocks: %d-%d\n", freeFrom, freeTo-1), fmt.Sprintf("Free blocks: %d-%d\n", freeRest, Size/block-1)} {
		if !strings.Contains(groups, want) {
			t.Errorf("dumpe2fs does not print %q:\n%s", want, groups)
		}
	}
	// The copy of the superblock serves when the first one is lost.
	run(t, "dumpe2fs", "-h", "-o", "superblock=32768", "-o", "blocksize=4096", f.Name())
	// It can grow.
	if err := f.Truncate(100 << 30); err != nil {
		t.Fatal(err)
	}
	run(t, "resize2fs", f.Name())
	run(t, "e2fsck", "-fn", f.Name())
}

// Whenever power goes, what is left is empty or whole, and a second try succeeds. What
// the disk held before the claim does not matter.
func TestPowerCut(t *testing.T) {
	f := partition(t, Size)
	if _, err := f.WriteAt(bytes.Repeat([]byte("old"), 1<<20), 140<<20); err != nil {
		t.Fatal(err)
	}
	if isEmpty(t, f) {
		t.Fatal("a partition with something in it counts as empty")
	}
	if err := Claim(f); err != nil {
		t.Fatal(err)
	}
	for writes := 0; ; writes++ {
		err := Make(&cut{f, writes}, id)
		if err == nil {
			break
		}
		if !errors.Is(err, errPower) {
			t.Fatal(err)
		}
		if !isEmpty(t, f) {
			run(t, "e2fsck", "-fn", f.Name())
			if err := Claim(f); err != nil {
				t.Fatal(err)
			}
		}
	}
	run(t, "e2fsck", "-fn", f.Name())
}

func TestEmpty(t *testing.T) {
	for _, at := range []int64{0, 1024, 65536, 4<<20 - 1, 64 << 20, 128 << 20} {
		f := partition(t, Size)
		if _, err := f.WriteAt([]byte{1}, at); err != nil {
			t.Fatal(err)
		}
		if isEmpty(t, f) {
			t.Errorf("a partition with a byte at %d counts as empty", at)
		}
	}
	if _, err := Empty(partition(t, 4096), 8192); err == nil {
		t.Error("a short partition has no error")
	}
}
