package session

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is the source of a move from a host that is no node. Package oldsite runs it there.

func sendProgram(stream io.Writer) error {
	out := bufio.NewWriterSize(stream, chunk)
	if err := oldsite.WriteProgram(out); err != nil {
		return fmt.Errorf("cannot send the node's program: %w", err)
	}
	return out.Flush()
}

// ServeSource offers some paths to one client. It sends as many of them as the Offer has Mounts, and only describes the rest.
// The client stops their writers BEFORE it sends transfer.Hold.
func ServeSource(ctx context.Context, paths []string, in io.Reader, out io.Writer) {
	s := &session{}
	handle := func(ctx context.Context, r transfer.Request, stream *transfer.Stream) (reply transfer.Reply, err error) {
		switch r.Verb {
		case transfer.Offer:
			for n, name := range paths {
				switch {
				case n < len(s.sources): // the site is down during a later Offer
					reply.Mounts = append(reply.Mounts, r.Mounts[n])
				case n < len(r.Mounts):
					s.sources = append(s.sources, treecopy.NewSource(name))
					reply.Mounts = append(reply.Mounts, transfer.Mount{Bytes: treecopy.Usage(name)})
				default:
					reply.Mounts = append(reply.Mounts, transfer.Mount{Sum: hex.EncodeToString(sumOf(name)), IsCopied: leadsInto(paths[:len(r.Mounts)], name)})
				}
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

// leadsInto reports whether a path is in any of the given directories, also if its symbolic links are followed.
func leadsInto(dirs []string, name string) bool {
	resolved, err := filepath.EvalSymlinks(name)
	return err == nil && slices.ContainsFunc(dirs, func(dir string) bool { return spec.IsBelow(dir, resolved) })
}

// sumOf returns nil for anything but a file that can be read.
func sumOf(name string) []byte {
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() || info.Size() > project.MaxFileBytes {
		return nil
	}
	content, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	return project.File{Data: content}.Sum()
}
