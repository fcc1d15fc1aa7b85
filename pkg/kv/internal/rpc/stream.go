package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// A stream is a call as handlers of streams see it.
type stream struct{ *call }

// Context is that of the call.
func (s stream) Context() context.Context { return s.ctx }

func (c *call) serveStream() error {
	desc, around := c.method.stream, c.conn.server.config.Stream
	s := stream{c}
	if around == nil {
		return desc.Handler(c.method.service, s)
	}
	info := &grpc.StreamServerInfo{FullMethod: c.method.name, IsClientStream: desc.ClientStreams, IsServerStream: desc.ServerStreams}
	return around(c.method.service, s, info, desc.Handler)
}

// RecvMsg waits for the next message. The error is io.EOF when the client has sent all.
func (s stream) RecvMsg(to any) error {
	defer s.release()
	data, err := s.receive()
	if err != nil {
		return err
	}
	return s.unmarshal(data, to)
}

// SendMsg sends a message. It waits while the client has no room.
func (s stream) SendMsg(message any) error {
	if err := s.reply(message); err != nil || s.together {
		return err
	}
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.conn.flush()
	return nil
}

// SetTrailer is as in a call, but without an error.
func (s stream) SetTrailer(md metadata.MD) { s.call.SetTrailer(md) }
