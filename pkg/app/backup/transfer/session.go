package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// silence is how long a node may miss its heartbeat.
const silence = 20 * heartbeat

// A Client has sessions that fail together, so that no call waits for one node when another has gone.
type Client struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	note    func(node, text string)
	noting  sync.Mutex
	readers sync.WaitGroup
}

// NewClient passes the nodes' notes on, one at a time. The caller closes it.
func NewClient(ctx context.Context, note func(node, text string)) *Client {
	c := &Client{note: note}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	return c
}

// Close ends all sessions.
func (c *Client) Close() {
	c.fail(nil)
	c.readers.Wait()
}

// A Session is with one node.
type Session struct {
	client *Client
	node   string
	wire   *wire
	frames chan frame // replies and data
}

// Open takes a connection that was upgraded to Protocol, and closes it in the end.
func (c *Client) Open(node string, conn io.ReadWriteCloser) *Session {
	s := &Session{c, node, newWire(conn, conn), make(chan frame, 4)}
	c.readers.Go(func() { s.failWith(s.read()) })
	c.readers.Go(func() {
		<-c.ctx.Done()
		_ = conn.Close() // every request that counts has had its reply
	})
	return s
}

func (s *Session) failWith(err error) { s.client.fail(fmt.Errorf("%s: %w", s.node, err)) }

func (s *Session) read() error {
	var code errcode.Code
	for {
		limit := time.AfterFunc(silence, func() { s.failWith(fmt.Errorf("no response for %v", silence)) })
		f, err := s.wire.receive()
		limit.Stop()
		switch {
		case err != nil:
			return fmt.Errorf("lost the connection: %w", err)
		case f.kind == failureCode:
			code = errcode.Code(f.payload)
		case f.kind == failure:
			return code.Received(cmp.Or(string(f.payload), "it has failed"))
		case f.kind == note:
			s.client.noting.Lock()
			s.client.note(s.node, string(f.payload))
			s.client.noting.Unlock()
		case f.kind != alive:
			select {
			case s.frames <- f:
			case <-s.client.ctx.Done():
				return s.client.ctx.Err()
			}
		}
	}
}

// send leaves an error to read, which knows the cause.
func (s *Session) send(k kind, payload []byte) { _ = s.wire.send(k, payload) }

func (s *Session) request(r Request) {
	r.TakesCodes = true
	s.send(request, encode(r))
}

// await returns the next reply, and passes on the data that comes before it.
func (s *Session) await(forward func([]byte)) (r Reply, err error) {
	for {
		select {
		case <-s.client.ctx.Done():
			return r, context.Cause(s.client.ctx)
		case f := <-s.frames:
			if f.kind == data && forward != nil {
				forward(f.payload)
				continue
			}
			if f.kind != reply || json.Unmarshal(f.payload, &r) != nil {
				return r, fmt.Errorf("%s: expected a reply", s.node)
			}
			return r, nil
		}
	}
}

// Call makes a request that has no stream.
func (s *Session) Call(r Request) (Reply, error) {
	return s.Download(r, nil)
}

// Download makes a request, and passes on its stream.
func (s *Session) Download(r Request, each func([]byte)) (Reply, error) {
	s.request(r)
	return s.await(each)
}

// CopyTo relays one pass, and returns when the other node has it on its disk. progress gets the bytes so far.
func (s *Session) CopyTo(to *Session, progress func(bytes int64)) (bytes int64, err error) {
	defer context.AfterFunc(to.client.ctx, func() { s.client.fail(context.Cause(to.client.ctx)) })() // it may have another client
	to.request(Request{Verb: Receive})
	s.request(Request{Verb: Send})
	_, err = s.await(func(payload []byte) {
		to.send(data, payload)
		bytes += int64(len(payload))
		s.client.noting.Lock()
		defer s.client.noting.Unlock()
		progress(bytes)
	})
	if err == nil {
		_, err = to.await(nil)
	}
	return bytes, err
}
