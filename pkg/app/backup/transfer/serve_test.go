package transfer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

func TestAFailureHasItsCode(t *testing.T) {
	near, far := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() {
		Serve(t.Context(), far, far, func(_ context.Context, r Request, _ *Stream) (Reply, error) {
			assert.True(t, r.TakesCodes, "a node of the previous release needs it")
			return Reply{}, errcode.NoDisk.Mark(errors.New("no"))
		}, func() {})
	})
	client := NewClient(t.Context(), nil)
	defer client.Close()
	_, err := client.Open("n1", near).Call(Request{Verb: Fetch})
	require.EqualError(t, err, "n1: no")
	require.ErrorIs(t, err, errcode.NoDisk)
}

func TestWatchSeesEachRequestAndChangesNoByte(t *testing.T) {
	var sent bytes.Buffer
	w := newWire(nil, &sent)
	require.NoError(t, w.send(request, encode(Request{Verb: Receive})))
	require.NoError(t, w.send(data, encode(Request{Verb: Hold})))
	require.NoError(t, w.send(data, nil))
	require.NoError(t, w.send(request, []byte(`{"verb": "offer", "VERB": "send"}`)))
	want := sent.String()
	var seen []Verb
	got, err := io.ReadAll(iotest.OneByteReader(Watch(&sent, func(v Verb) { seen = append(seen, v) })))
	require.NoError(t, err)
	require.Equal(t, want, string(got))
	require.Equal(t, []Verb{Receive, Send}, seen)
}
