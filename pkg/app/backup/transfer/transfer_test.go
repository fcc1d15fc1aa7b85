package transfer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// open returns a session, and a channel that is closed when its node has cleaned up and seen the client leave.
func open(t *testing.T, c *Client, name string, handle Handler) (*Session, <-chan struct{}) {
	ours, theirs := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		hasEnded := false
		Serve(t.Context(), theirs, theirs, handle, func() { hasEnded = true })
		if !hasEnded {
			t.Error(name, "has not cleaned up")
		}
	}()
	return c.Open(name, ours), done
}

func TestAPassIsRelayed(t *testing.T) {
	var notes []string
	c := NewClient(t.Context(), func(node, text string) { notes = append(notes, node+": "+text) })
	content := bytes.Repeat([]byte("row "), 1000)
	received := make([]byte, len(content))
	from, fromDone := open(t, c, "a", func(_ context.Context, _ Request, s *Stream) (Reply, error) {
		s.Notef("sending")
		_, err := s.Write(content)
		return Reply{}, err
	})
	to, toDone := open(t, c, "b", func(_ context.Context, _ Request, s *Stream) (Reply, error) {
		_, err := io.ReadFull(s, received)
		return Reply{}, err
	})
	for range 2 {
		size, err := from.CopyTo(to, func(int64) {})
		require.NoError(t, err)
		require.EqualValues(t, len(content), size)
	}
	c.Close()
	<-fromDone
	<-toDone
	require.Equal(t, content, received)
	require.Equal(t, []string{"a: sending", "a: sending"}, notes)
}

func TestOneFailureEndsAllSessions(t *testing.T) {
	c := NewClient(t.Context(), func(string, string) {})
	from, fromDone := open(t, c, "a", func(_ context.Context, _ Request, s *Stream) (Reply, error) {
		for {
			if _, err := s.Write([]byte("more")); err != nil {
				return Reply{}, err
			}
		}
	})
	to, toDone := open(t, c, "b", func(context.Context, Request, *Stream) (Reply, error) { return Reply{}, errors.New("the disk is full") })
	_, err := from.CopyTo(to, func(int64) {})
	require.EqualError(t, err, "b: the disk is full")
	<-fromDone
	<-toDone
	c.Close()
}

func FuzzServe(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x02{}\x05\x00\x00\x00\x01x"))
	f.Add([]byte("\x01\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, input []byte) {
		ends := 0
		Serve(t.Context(), bytes.NewReader(input), io.Discard, func(_ context.Context, _ Request, s *Stream) (Reply, error) {
			_, err := s.Read(make([]byte, 1))
			return Reply{}, err
		}, func() { ends++ })
		require.Equal(t, 1, ends)
	})
}
