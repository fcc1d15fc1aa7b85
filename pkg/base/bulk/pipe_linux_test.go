package bulk

import (
	"bytes"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestOnlyALongStreamWidensItsPipe(t *testing.T) {
	pipeAfter := func(length int) int {
		r, w, err := os.Pipe()
		require.NoError(t, err)
		go func() {
			_, _ = Copy(w, bytes.NewReader(make([]byte, length))) // the reader counts
			_ = w.Close()
		}()
		copied, err := io.Copy(io.Discard, r)
		require.NoError(t, err)
		require.EqualValues(t, length, copied)
		size, err := unix.FcntlInt(r.Fd(), unix.F_GETPIPE_SZ, 0)
		require.NoError(t, err)
		require.NoError(t, r.Close())
		return size
	}
	require.Equal(t, 16*os.Getpagesize(), pipeAfter(1000))
	require.Greater(t, pipeAfter(1<<20), MaxPiece)
}
