package atomicfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUpdateWritesOnlyWhatDiffers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, Update(file, nil, 0o600))
	require.NoFileExists(t, file)
	update := func(text string) os.FileInfo {
		require.NoError(t, Update(file, []byte(text), 0o600))
		stored, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, text, string(stored))
		info, err := os.Stat(file)
		require.NoError(t, err)
		return info
	}
	first := update("a")
	require.True(t, os.SameFile(first, update("a")))
	require.False(t, os.SameFile(first, update("")))
}
