package hostpath

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestADiskStaysTheSameWhileItsFilesChange(t *testing.T) {
	point := t.TempDir()
	place := filepath.Join(point, "db")
	before := Points{point}.Look(place)
	require.True(t, before.IsBlank)
	if before.Created != 0 { // not every file system records that
		require.WithinDuration(t, time.Now(), time.Unix(before.Created, 0), time.Hour)
	}

	require.NoError(t, os.MkdirAll(filepath.Join(place, "lost+found"), 0o700))
	require.NoError(t, os.Chtimes(point, time.Unix(1, 0), time.Unix(1, 0)))
	require.Equal(t, before, Points{point}.Look(place))
	require.NoError(t, os.WriteFile(filepath.Join(place, "rows"), nil, 0o600))
	require.False(t, Points{point}.Look(place).IsBlank)
}

func TestANewFileSystemDoesNotPassForTheOldOne(t *testing.T) {
	need.Root(t)
	need.Programs(t, "mkfs.ext4", "mount")
	images, point := t.TempDir(), t.TempDir()
	run := func(words ...string) {
		output, err := exec.CommandContext(t.Context(), words[0], words[1:]...).CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	run("env", "E2FSPROGS_FAKE_TIME=1700000000", "mkfs.ext4", "-q", "-I", "256", images+"/old", "4M")
	run("mkfs.ext4", "-q", "-I", "256", images+"/new", "4M")
	unmount := func() { _ = unix.Unmount(point, unix.MNT_DETACH) } // at first nothing is mounted
	t.Cleanup(unmount)
	insert := func(image string) {
		unmount()
		run("mount", "-o", "loop", images+"/"+image, point)
	}
	write := func() { require.NoError(t, os.WriteFile(point+"/rows", []byte("1"), 0o600)) }
	look := Points{point}.Look

	insert("old")
	write()
	record := datarecord.Service{Places: []datarecord.Entry{datarecord.Entry{Path: point}.On(look(point))}}
	insert("new")
	require.Equal(t, datarecord.Replaced, record.Gap(look).Reason)
	write()
	require.Zero(t, record.Gap(look), "the owner has copied the data")
	insert("old")
	require.NoError(t, os.Remove(point+"/rows"))
	require.Zero(t, record.Gap(look), "its own disk may be empty")
}
