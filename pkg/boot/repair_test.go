package boot

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestResultOfStatus(t *testing.T) {
	for status, want := range map[int]checkResult{
		0: checkClean, 1: checkCorrected, 2: checkCorrected, 3: checkCorrected, 4: checkUncorrected, 5: checkUncorrected,
		12: checkUncorrected, 8: checkFailed, 9: checkFailed, 16: checkFailed, 32: checkFailed, -1: checkFailed,
	} {
		if got := resultOfStatus(status); got != want {
			t.Errorf("status %d: %v, want %v", status, got, want)
		}
	}
}

// stateImage returns a STATE with the directory "kept".
func stateImage(t *testing.T) *os.File {
	t.Helper()
	need.Programs(t, "debugfs", "resize2fs")
	f, err := os.Create(filepath.Join(t.TempDir(), "state"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	require.NoError(t, f.Truncate(1<<30))
	require.NoError(t, ext4.Claim(f))
	require.NoError(t, ext4.Make(f, ext4.Identity{UUID: [16]byte{1}, HashSeed: [16]byte{2}}))
	require.NoError(t, exec.Command("resize2fs", f.Name()).Run())
	require.NoError(t, exec.Command("debugfs", "-w", "-R", "mkdir kept", f.Name()).Run())
	return f
}

func TestRepair(t *testing.T) {
	need.Programs(t, "debugfs", "e2fsck")
	zeros := strings.Repeat("\x00", 8192)
	for name, test := range map[string]struct {
		writes  map[int64]string
		debugfs string
		before  ext4.Condition
		refusal string
	}{
		"intact":                  {},
		"wrong link count":        {debugfs: "set_inode_field kept links_count 9"},
		"error flag":              {debugfs: "set_super_value state 3", before: ext4.HasErrors},
		"wrong checksum":          {writes: map[int64]string{1030: "x"}, before: ext4.NoSuperblock},
		"superblock, descriptors": {writes: map[int64]string{0: zeros}, before: ext4.NoSuperblock},
		"and the first backup":    {writes: map[int64]string{0: zeros, 128 << 20: zeros}, before: ext4.NoSuperblock},
		"another file system":     {writes: map[int64]string{0: "XFSB\x00\x00\x10\x00" + zeros}, refusal: "holds xfs"},
		"no superblock at all": {
			writes:  map[int64]string{0: zeros, 128 << 20: zeros, 384 << 20: zeros, 640 << 20: zeros, 896 << 20: zeros},
			refusal: "holds unrecognised data",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := stateImage(t)
			for at, text := range test.writes {
				_, err := f.WriteAt([]byte(text), at)
				require.NoError(t, err)
			}
			if test.debugfs != "" {
				require.NoError(t, exec.Command("debugfs", "-w", "-R", test.debugfs, f.Name()).Run())
			}
			before, _ := examine(f)
			runs := 0
			err := repair(f.Name(), func(args ...string) (checkResult, error) {
				runs++
				output, err := exec.Command("e2fsck", args...).CombinedOutput()
				t.Logf("e2fsck %q: %v\n%.500s", args, err, output)
				return resultOf(err), err
			})
			if test.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), test.refusal) || runs > 0 {
					t.Fatalf("%v after %d runs, want %q", err, runs, test.refusal)
				}
				return
			}
			require.NoError(t, err)
			after, err := examine(f)
			if err != nil || before != test.before || after != ext4.Clean {
				t.Errorf("the condition went from %v to %v: %v", before, after, err)
			}
			require.NoError(t, exec.Command("e2fsck", "-fn", f.Name()).Run())
			list, err := exec.Command("debugfs", "-R", "ls", f.Name()).Output()
			if err != nil || !strings.Contains(string(list), "kept") {
				t.Errorf("a directory is lost: %v\n%s", err, list)
			}
		})
	}
}

func TestRepairGivesUp(t *testing.T) {
	err := repair(stateImage(t).Name(), func(...string) (checkResult, error) { return checkUncorrected, nil })
	if err == nil || !strings.Contains(err.Error(), "still has errors") {
		t.Errorf("a repair that never ends: %v", err)
	}
}
