package backend

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestManifestReturnsWithoutACommit(t *testing.T) {
	b, err := Open(filepath.Join(t.TempDir(), "db"))
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	require.NoError(t, b.Commit(&Batch{}, 7, 1))
	b.KeepManifest("owner")
	b.keeper.writing.Wait()
	require.NoError(t, b.dropManifest())
	_, err = b.SyncManifest("owner")
	require.ErrorIs(t, err, ErrDamaged)

	b.keeper.failed = time.Now().Add(-time.Minute)
	b.EnsureManifest()
	b.keeper.writing.Wait()
	index, err := b.SyncManifest("owner")
	require.NoError(t, err)
	require.EqualValues(t, 7, index)
}
