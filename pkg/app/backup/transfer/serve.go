package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// heartbeat is how often a node says that it is still there. That also tells it when the client is not.
const heartbeat = time.Second

// A Stream is the node's end. It reads and writes the data of the passes.
type Stream struct {
	wire   *wire
	unread []byte
}

// Notef shows the operator a line.
func (s *Stream) Notef(format string, args ...any) {
	_ = s.wire.send(note, fmt.Appendf(nil, format, args...)) // the heartbeat notices a client that has gone
}

func (s *Stream) Write(p []byte) (int, error) {
	if err := s.wire.send(data, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (s *Stream) Read(p []byte) (int, error) {
	for len(s.unread) == 0 {
		f, err := s.wire.receive()
		if err != nil {
			return 0, err
		}
		if f.kind != data {
			return 0, errors.New("the data has ended early")
		}
		s.unread = f.payload
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// A Handler carries out a request. The operator sees its error.
type Handler func(context.Context, Request, *Stream) (Reply, error)

// Serve handles requests until one fails or the client leaves. Then it calls end, and waits for the client to leave.
func Serve(ctx context.Context, in io.Reader, out io.Writer, handle Handler, end func()) {
	w := newWire(in, out)
	var beating sync.WaitGroup
	defer beating.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	beating.Go(func() {
		defer cancel()
		for ctx.Err() == nil && w.send(alive, nil) == nil {
			clock.Sleep(ctx, heartbeat)
		}
	})
	err := serve(ctx, &Stream{wire: w}, handle)
	_ = w.send(failureCode, []byte(errcode.Of(err))) // the client may have left
	_ = w.send(failure, []byte(err.Error()))         // likewise
	end()
	_, _ = io.Copy(io.Discard, in) // closing with unread data could take the error with it
}

func serve(ctx context.Context, s *Stream, handle Handler) error {
	for {
		f, err := s.wire.receive()
		if err != nil {
			return err
		}
		var r Request
		if f.kind != request || json.Unmarshal(f.payload, &r) != nil {
			return errors.New("expected a request")
		}
		result, err := handle(ctx, r, s)
		if err != nil {
			return err
		}
		if err := s.wire.send(reply, encode(result)); err != nil {
			return err
		}
	}
}
