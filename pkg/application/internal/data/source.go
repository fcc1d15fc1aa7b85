package data

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	"github.com/corebox-os/corebox/pkg/internal/cluster/oldsite"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file is the source of a move from a host that is no node. Package oldsite runs it there.

func sendProgram(stream io.Writer) error {
	out := bufio.NewWriterSize(stream, chunk)
	if err := oldsite.WriteProgram(out); err != nil {
		return fmt.Errorf("cannot send the node's program: %w", err)
	}
	return out.Flush()
}

// ServeSource offers and sends some paths to one client. That client stops their writers BEFORE it sends transfer.Hold.
func ServeSource(ctx context.Context, paths []string, in io.Reader, out io.Writer) {
	s := &session{}
	for _, name := range paths {
		s.sources = append(s.sources, treecopy.NewSource(name))
	}
	handle := func(ctx context.Context, r transfer.Request, stream *transfer.Stream) (reply transfer.Reply, err error) {
		switch r.Verb {
		case transfer.Offer:
			for _, name := range paths {
				reply.Mounts = append(reply.Mounts, transfer.Mount{Bytes: treecopy.Usage(name)})
			}
		case transfer.Send:
			err = s.send(ctx, stream)
		case transfer.Hold:
			s.isHeld = true
		default:
			err = fmt.Errorf("this host cannot %s", r.Verb)
		}
		return reply, err
	}
	transfer.Serve(ctx, in, out, handle, func() {})
}
