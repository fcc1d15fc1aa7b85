package transfer

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

func TestAFailureHasItsCodeOnlyForAClientThatTakesOne(t *testing.T) {
	connect := func() net.Conn {
		near, far := net.Pipe()
		var serving sync.WaitGroup
		serving.Go(func() {
			Serve(t.Context(), far, far, func(context.Context, Request, *Stream) (Reply, error) {
				return Reply{}, errcode.NoDisk.Mark(errors.New("no"))
			}, func() {})
		})
		t.Cleanup(func() {
			require.NoError(t, near.Close())
			serving.Wait()
		})
		return near
	}
	client := NewClient(t.Context(), nil)
	defer client.Close()
	_, err := client.Open("n1", connect()).Call(Request{Verb: Fetch})
	require.EqualError(t, err, "n1: no")
	require.ErrorIs(t, err, errcode.NoDisk)

	conn := connect()
	previous := newWire(conn, conn)
	require.NoError(t, previous.send(request, encode(Request{Verb: Fetch})))
	f := frame{kind: alive}
	for f.kind == alive {
		f, err = previous.receive()
		require.NoError(t, err)
	}
	require.Equal(t, frame{kind: failure, payload: []byte("no")}, f)
}
