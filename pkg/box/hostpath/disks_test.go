package hostpath

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
