package volume

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestOnlyWhatIsGoneAlreadyIsNoFailureOfARemoval(t *testing.T) {
	parent, err := os.Open(t.TempDir())
	require.NoError(t, err)
	defer func() { require.NoError(t, parent.Close()) }()
	require.NoError(t, removeEntry(parent, "gone"))
	require.NoError(t, emptyDirectory(parent, "gone"))

	var failure *os.PathError
	require.ErrorAs(t, removeEntry(parent, strings.Repeat("x", unix.NAME_MAX+1)), &failure)
	require.Equal(t, "remove", failure.Op)
	require.NoError(t, os.WriteFile(parent.Name()+"/file", nil, 0o600))
	require.ErrorIs(t, emptyDirectory(parent, "file"), unix.ENOTDIR)

	require.NoError(t, os.RemoveAll(parent.Name()))
	require.NoError(t, emptyDirectory(parent, "."), "it has gone while it was open")
}

func TestSweepingErasesOnlyWhatWasRemoved(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, removing+"a/_data/rows empty/"+recordFile+" restored/_data/rows")
	require.NoError(t, os.MkdirAll(dir+"/empty/_data", 0o700))
	require.NoError(t, os.MkdirAll(dir+"/bound/_data", 0o700))
	require.NoError(t, sweep(dir))
	const kept = "empty/" + recordFile + " restored/_data/rows"
	require.Equal(t, kept, fsynctest.Files(t, dir))
	require.DirExists(t, dir+"/empty/_data")
	require.DirExists(t, dir+"/bound/_data")

	fsynctest.Write(t, dir, removing+"b/_data/rows")
	require.NoError(t, (&Store{dir: dir}).Sweep())
	require.Equal(t, kept, fsynctest.Files(t, dir))
}
