package release

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestAFileAndItsDirectoriesAreSynced(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		return func() error {
			if err := makeDir(dir+"/a/b", 0o700); err != nil {
				return err
			}
			f, err := os.Create(dir + "/a/b/part")
			if err != nil {
				return err
			}
			return commitFile(f, dir+"/a/b/file", nil)
		}
	},
		fsynctest.Step{Call: "fsync .", Files: "none"},
		fsynctest.Step{Call: "fsync a", Files: "none"},
		fsynctest.Step{Call: "fsync a/b/part", Files: "a/b/part", Failed: "none"},
		fsynctest.Step{Call: "fsync a/b", Files: "a/b/file"},
	)
}

func TestAFileThatWasNotWrittenWholeIsNotCommitted(t *testing.T) {
	dir := t.TempDir()
	f, err := os.Create(dir + "/part")
	require.NoError(t, err)
	require.ErrorIs(t, commitFile(f, dir+"/file", unix.ENOSPC), unix.ENOSPC)
	require.Equal(t, "none", fsynctest.Files(t, dir))
}

func TestACommittedFileIsPublic(t *testing.T) {
	dir := t.TempDir()
	f, err := os.CreateTemp(dir, "")
	require.NoError(t, err)
	require.NoError(t, commitFile(f, dir+"/file", nil))
	info, err := os.Stat(dir + "/file")
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o644), info.Mode())
}

func TestADirectoryThatCannotBeMadeIsReported(t *testing.T) {
	require.ErrorContains(t, makeDir("/proc/self/absent", 0o700), "cannot create a directory")
}
