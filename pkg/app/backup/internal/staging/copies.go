package staging

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/tarcopy"
)

// A LocalCopy is made on one node.
type LocalCopy struct {
	*treecopy.Source
	To string
}

// Pass takes treecopy.Receive, or treecopy.Apply for a copy that need not outlast a power cut.
func (c LocalCopy) Pass(ctx context.Context, isLast bool, receive func(*bufio.Reader, string) error) error {
	return tarcopy.Pipe(
		func(out io.Writer) error { return c.Send(ctx, out, isLast) },
		func(in io.Reader) error { return receive(bufio.NewReaderSize(in, treecopy.BufferSize), c.To) },
	)
}

// Relocate renames a tree, or copies it to another file system.
func Relocate(ctx context.Context, from, to string) error {
	if observe.RealPath(from) == to {
		return nil
	}
	err := unix.Rename(from, to) // which replaces an empty directory
	if errors.Is(err, unix.EXDEV) {
		return LocalCopy{treecopy.NewSource(observe.RealPath(from)), to}.Pass(ctx, true, treecopy.Receive)
	}
	return err
}

// MakeLike makes an empty directory with the owner and the mode of another, if that exists.
func MakeLike(dir, model string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	var info unix.Stat_t
	if unix.Stat(model, &info) != nil {
		return nil
	}
	if err := os.Chown(dir, int(info.Uid), int(info.Gid)); err != nil {
		return err
	}
	return unix.Chmod(dir, info.Mode&^unix.S_IFMT)
}
