package reread

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A flaky file fails so many reads, each after one byte.
type flaky int

func (f *flaky) ReadAt(data []byte, offset int64) (int, error) {
	rest := "abcdef"[offset:]
	if *f == 0 {
		return copy(data, rest), nil
	}
	*f--
	return copy(data, rest[:1]), syscall.EIO
}

func TestOnlyAnErrorThatRepeatsCounts(t *testing.T) {
	data := make([]byte, 4)
	n, err := At(new(flaky(1)), data, 1)
	require.NoError(t, err)
	require.Equal(t, "bcde", string(data[:n]))
	n, err = At(new(flaky(2)), data, 2)
	require.ErrorIs(t, err, syscall.EIO)
	require.Equal(t, "cd", string(data[:n]))
}
