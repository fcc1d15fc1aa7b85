package pipes

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestABacklogLetsTheWriterEndBeforeTheReaderBegins(t *testing.T) {
	for seed := range uint64(5) {
		random := rand.NewChaCha8([32]byte{byte(seed)})
		data := make([]byte, rand.New(random).IntN(3*smallBacklog))
		_, _ = random.Read(data) // it never fails
		reader, to := io.Pipe()
		got := make(chan []byte)
		err := ThroughBacklog(t.Context(), t.TempDir(), false, to, func(_ context.Context, w io.Writer) error {
			for rest := data; len(rest) > 0; {
				count, err := w.Write(rest[:min(len(rest), 1+rand.New(random).IntN(2*BacklogChunk))])
				require.NoError(t, err)
				rest = rest[count:]
			}
			go func() {
				all, _ := io.ReadAll(reader) // the comparison fails too
				got <- all
			}()
			return nil
		})
		require.NoError(t, err)
		require.NoError(t, to.Close())
		require.True(t, bytes.Equal(data, <-got), "seed %d", seed)
	}
}

func TestABacklogOnAFullDiskWaitsOnlyIfItMay(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=8m"))
	defer func() { require.NoError(t, unix.Unmount(dir, 0)) }()
	const total = 8 * smallBacklog
	write := func(_ context.Context, w io.Writer) error {
		_, err := io.Copy(w, io.LimitReader(rand.NewChaCha8([32]byte{}), total))
		return err
	}
	out := &CountingWriter{Writer: io.Discard}
	require.NoError(t, ThroughBacklog(t.Context(), dir, true, out, write))
	require.EqualValues(t, total, out.Bytes)

	reader, stalled := io.Pipe()
	err := ThroughBacklog(t.Context(), dir, false, stalled, func(ctx context.Context, w io.Writer) error {
		defer func() { _ = reader.Close() }() // it does not fail
		return write(ctx, w)
	})
	require.ErrorIs(t, err, diskspace.ErrNoSpace)
}
