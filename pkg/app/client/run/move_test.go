package run

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

func TestAMoveWhoseLastCopyFailsInstallsNothing(t *testing.T) {
	var nodes sync.WaitGroup
	defer nodes.Wait()
	var isHeld, isInstalled atomic.Bool
	handle := func(_ context.Context, r transfer.Request, _ *transfer.Stream) (transfer.Reply, error) {
		switch {
		case r.Verb == transfer.Hold:
			isHeld.Store(true)
		case r.Verb == transfer.Install:
			isInstalled.Store(true)
		case r.Verb == transfer.Send && isHeld.Load():
			return transfer.Reply{}, errors.New("input/output error")
		}
		return transfer.Reply{}, nil
	}
	// With one client the first failure would also close the other connection, and so hide what the move does next.
	from, to := transfer.NewClient(t.Context(), nil), transfer.NewClient(t.Context(), nil)
	defer from.Close()
	defer to.Close()
	open := func(client *transfer.Client) *transfer.Session {
		near, far := net.Pipe()
		nodes.Go(func() { transfer.Serve(t.Context(), far, far, handle, func() {}) })
		return client.Open("node", near)
	}
	m := move{Runner: Runner{Say: func(string) {}}, source: open(from), target: open(to)}
	require.ErrorContains(t, m.copy(), "input/output error")
	require.False(t, isInstalled.Load())
}
