package volume

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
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
