package engine

import (
	"bytes"
	"io"
	"os"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestAnArchiveArrivesInBatches(t *testing.T) {
	archive := bytes.Repeat([]byte("0123456789"), copyBatch/8)
	batches := inBatches(io.MultiReader(iotest.OneByteReader(bytes.NewReader(archive)), iotest.ErrReader(os.ErrClosed)))
	first := make([]byte, len(archive))
	n, err := batches.Read(first)
	require.NoError(t, err)
	require.Equal(t, copyBatch, n)
	rest, err := io.ReadAll(batches)
	require.ErrorIs(t, err, os.ErrClosed)
	require.True(t, bytes.Equal(archive, append(first[:n], rest...)))
}
