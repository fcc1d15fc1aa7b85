package rpc

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/tasks"
)

var errNotOneMessage = status.Error(codes.Internal, "the request is not one message")

// take takes the data of a frame of the given size, and reports whether the reader has to run
// the handler now. The caller holds mu.
func (c *call) take(data []byte, size int, ended bool) (run bool) {
	c.allowed -= size
	switch {
	case c.gone:
		return false
	case c.ended:
		c.abort(http2.ErrCodeStreamClosed)
		return false
	case c.allowed < 0:
		c.abort(http2.ErrCodeFlowControl)
		return false
	case !c.hold(len(c.arrived) + len(data)):
		if c.method.unary != nil {
			c.abort(http2.ErrCodeRefusedStream) // the service has seen nothing: safe to retry
		} else {
			c.abort(http2.ErrCodeEnhanceYourCalm)
		}
		return false
	}
	run, c.running, c.ended = !c.running, true, ended
	if run && ended && len(data) >= prefix && data[0] == 0 {
		c.message = data // valid as long as nobody reads on
		return true
	}
	if run {
		c.news = make(chan struct{}, 1)
	}
	c.arrived = append(c.arrived, data...)
	tasks.Wake(c.news)
	return run
}

// peek waits until size bytes have arrived, and opens the window far enough for them. The
// error is io.EOF if the client ends the stream with nothing left.
func (c *call) peek(size int) ([]byte, error) {
	n := c.conn
	for {
		n.mu.Lock()
		data, ended, gone := c.arrived, c.ended, c.gone
		window, open := streamWindow, len(data)+c.allowed
		if size > streamWindow {
			window = size + streamWindow/2
		}
		if more := window - open; (more >= streamWindow/2 || open < size) && !ended && !gone {
			c.allowed += more
			n.allow(c.id, more)
			n.flush()
		}
		n.mu.Unlock()
		switch {
		case gone:
			return nil, c.lost()
		case len(data) >= size:
			return data[:size], nil // what arrives meanwhile goes behind it
		case ended && len(data) == 0:
			return nil, io.EOF
		case ended:
			return nil, status.Error(codes.Internal, io.ErrUnexpectedEOF.Error())
		}
		select {
		case <-c.news:
		case <-c.ctx.Done():
			return nil, c.lost()
		}
	}
}

// discard forgets what peek has returned.
func (c *call) discard(size int) {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	switch {
	case size >= len(c.arrived):
		c.arrived = nil
	case size > streamWindow: // do not keep the large array
		c.arrived = bytes.Clone(c.arrived[size:])
	default:
		c.arrived = c.arrived[size:]
	}
}

// receive waits for the next message and decompresses it. The caller calls release.
func (c *call) receive() ([]byte, error) {
	data, err := c.peek(prefix)
	if err != nil {
		return nil, err
	}
	if err := c.checkPrefix(data); err != nil {
		return nil, err
	}
	compressed, size := data[0] == 1, prefix+int(binary.BigEndian.Uint32(data[1:]))
	if size > streamWindow {
		need := size
		if compressed {
			need += c.conn.server.config.MaxReceive
		}
		if err := c.reserve(need); err != nil {
			return nil, err
		}
	}
	if data, err = c.peek(size); err != nil {
		return nil, err
	}
	c.discard(size)
	if compressed {
		return c.decompress(data[prefix:])
	}
	return data[prefix:], nil
}

// receiveOnly is receive for a call that takes exactly one message.
func (c *call) receiveOnly() ([]byte, error) {
	data, err := c.receive()
	if errors.Is(err, io.EOF) {
		return nil, errNotOneMessage
	}
	if err != nil {
		return nil, err
	}
	switch _, err := c.peek(1); {
	case err == nil:
		return nil, errNotOneMessage
	case !errors.Is(err, io.EOF):
		return nil, err
	}
	return data, nil
}

func (c *call) checkPrefix(data []byte) error {
	switch n, most := binary.BigEndian.Uint32(data[1:]), c.conn.server.config.MaxReceive; {
	case int64(n) > int64(most):
		return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", n, most)
	case data[0] > 1:
		return status.Errorf(codes.Internal, "grpc: received unexpected payload format %d", data[0])
	case data[0] == 1 && !c.gzip:
		return status.Error(codes.Internal, "grpc: compressed flag set with identity or empty encoding")
	}
	return nil
}

// decompress reserves for the largest message, and keeps that only if the result is large.
func (c *call) decompress(data []byte) ([]byte, error) {
	most := c.conn.server.config.MaxReceive
	if err := c.reserve(most); err != nil {
		return nil, err
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(r, int64(most)+1))
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "grpc: failed to decompress the message: %v", err)
	}
	if len(data) > most {
		return nil, status.Errorf(codes.ResourceExhausted, "grpc: received message after decompression larger than max %d", most)
	}
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if len(data) <= streamWindow && c.hold(len(data)) {
		c.release()
	}
	return data, nil
}
