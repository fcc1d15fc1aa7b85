package populate

import (
	"bytes"
	"io"
	"os"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestAllFilesArriveOrNone(t *testing.T) {
	image, volume := t.TempDir(), t.TempDir()
	fsynctest.Write(t, image, "a b/c d")
	require.NoError(t, os.Chmod(image, 0o751))
	var packed bytes.Buffer
	require.NoError(t, archive.Pack(&packed, image+"/.", ".", nil))
	for length := 0; length < len(bytes.TrimRight(packed.Bytes(), "\x00")); length += 256 {
		require.Error(t, From(volume, io.MultiReader(bytes.NewReader(packed.Bytes()[:length]), iotest.ErrReader(syscall.EIO))))
		left, err := os.ReadDir(volume)
		require.NoError(t, err)
		require.Empty(t, left, "after %d bytes", length)
	}
	require.NoError(t, From(volume, &packed))
	require.Equal(t, "a b/c d", fsynctest.Files(t, volume))
	info, err := os.Stat(volume)
	require.NoError(t, err)
	require.EqualValues(t, 0o751, info.Mode().Perm())
}

func TestResumeKeepsWhatAContainerHasWritten(t *testing.T) {
	for before, after := range map[string]string{
		incomplete + "/x/half own":                         "own",
		complete + "/rest moved":                           "moved rest",
		complete + "/rest " + complete + "/db/seed db/own": "db/own rest",
	} {
		volume := t.TempDir()
		fsynctest.Write(t, volume, before)
		require.NoError(t, Resume(volume))
		require.Equal(t, after, fsynctest.Files(t, volume))
	}
}
