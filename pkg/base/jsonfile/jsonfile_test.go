package jsonfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingWrittenAndDamagedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "numbers.json")
	require.ErrorIs(t, Read(path, new([]int)), fs.ErrNotExist)
	numbers, err := ReadOptional[[]int](path)
	require.NoError(t, err)
	require.Nil(t, numbers)

	require.NoError(t, Write(path, []int{1, 2}, 0o600))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "[1,2]", string(text))
	numbers, err = ReadOptional[[]int](path)
	require.NoError(t, err)
	require.Equal(t, []int{1, 2}, numbers)

	require.NoError(t, os.WriteFile(path, []byte(`[1,"two"]`), 0o600))
	numbers, err = ReadOptional[[]int](path)
	require.ErrorContains(t, err, "cannot read "+path+": ")
	require.Nil(t, numbers)
}
