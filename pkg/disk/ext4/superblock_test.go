package ext4

import (
	"bytes"
	"encoding/binary"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// grown returns a file system of eight groups, with backups as the kernel leaves them.
func grown(t *testing.T) *os.File {
	t.Helper()
	f := partition(t, 1<<30)
	if err := Claim(f); err != nil {
		t.Fatal(err)
	}
	if err := Make(f, id); err != nil {
		t.Fatal(err)
	}
	run(t, "resize2fs", f.Name())
	run(t, "debugfs", "-w", "-R", "mkdir kept", f.Name())
	for _, number := range Backups(f) {
		edit(t, f, number*block, func(s *superblock) {
			s[stateAt] = stateClean
			s[incompatAt] |= needsRecovery
			s[roCompatAt+2] |= orphanPresent >> 16
		})
	}
	return f
}

func edit(t *testing.T, f *os.File, at int64, change func(*superblock)) {
	t.Helper()
	var s superblock
	if _, err := f.ReadAt(s[:], at); err != nil {
		t.Fatal(err)
	}
	change(&s)
	binary.LittleEndian.PutUint32(s[checksumAt:], s.checksum())
	overwrite(t, f, at, s[:])
}

func overwrite(t *testing.T, f *os.File, at int64, data []byte) {
	t.Helper()
	if _, err := f.WriteAt(data, at); err != nil {
		t.Fatal(err)
	}
}

func TestFixBackups(t *testing.T) {
	need.Programs(t, "e2fsck")
	for name, fix := range map[string]bool{"as the kernel left them": false, "fixed": true} {
		t.Run(name, func(t *testing.T) {
			f := grown(t)
			if fix {
				if err := FixBackups(f); err != nil {
					t.Fatal(err)
				}
				if err := FixBackups(&cut{f, 0}); err != nil {
					t.Errorf("usable backups were written again: %v", err)
				}
			}
			overwrite(t, f, 0, make([]byte, 2*block))
			fsck := exec.Command("e2fsck", "-fy", "-b", "98304", "-B", "4096", f.Name())
			output, _ := fsck.CombinedOutput()
			if repaired := fsck.ProcessState.ExitCode() == 1; repaired != fix {
				t.Fatalf("e2fsck: %v\n%s", fsck.ProcessState, output)
			}
			if fix {
				run(t, "e2fsck", "-fn", f.Name())
				if list := run(t, "debugfs", "-R", "ls", f.Name()); !bytes.Contains([]byte(list), []byte("kept")) {
					t.Errorf("a directory is lost:\n%s", list)
				}
			}
		})
	}
}

func TestBackups(t *testing.T) {
	f := grown(t)
	expect := func(when string, want ...int64) {
		t.Helper()
		if got := Backups(f); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", when, got, want)
		}
	}
	expect("intact", 32768, 98304, 163840, 229376)
	edit(t, f, 229376*block, func(s *superblock) { s[uuidAt]++ })
	expect("with one of another file system", 32768, 98304, 163840)
	overwrite(t, f, 32768*block+5, []byte{0xff})
	expect("with a wrong checksum", 98304, 163840)
	overwrite(t, f, 0, make([]byte, block))
	expect("without the primary", 98304, 163840)
}

func TestExamine(t *testing.T) {
	f := grown(t)
	for _, test := range []struct {
		name   string
		change func(*superblock)
		want   Condition
	}{
		{"after a power cut", func(s *superblock) { s[incompatAt] |= needsRecovery }, Clean},
		{"error flag", func(s *superblock) { s[stateAt] = stateClean | stateErrors }, HasErrors},
		{"interrupted check", func(s *superblock) { s[stateAt] = 0 }, HasErrors},
		{"counted error", func(s *superblock) { s[stateAt], s[errorCountAt] = stateClean, 1 }, HasErrors},
		{"no magic number", func(s *superblock) { s[magicAt] = 0 }, NoSuperblock},
	} {
		edit(t, f, primaryAt, test.change)
		if got, err := Examine(f); err != nil || got != test.want {
			t.Errorf("%s: %v, %v, want %v", test.name, got, err, test.want)
		}
	}
}

func FuzzSuperblock(f *testing.F) {
	var seed superblock
	binary.LittleEndian.PutUint16(seed[magicAt:], magic)
	seed[incompatAt] = needsRecovery
	f.Add(seed[:])
	f.Fuzz(func(t *testing.T, data []byte) {
		var s superblock
		copy(s[:], data)
		if !s.valid() {
			return
		}
		s.markUnmounted()
		if !s.valid() || s.markUnmounted() {
			t.Errorf("a valid superblock became %x", s)
		}
	})
}
