package pipes

import (
	"cmp"
	"context"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
)

const (
	BacklogChunk = 256 << 10
	// smallBacklog is how much a backlog may hold on a disk that has no space to spare.
	smallBacklog = 4 << 20
)

// A backlog is a file with what a writer has written and a reader has not yet taken.
type backlog struct {
	file    *os.File
	dir     string
	mayWait bool

	changed       sync.Cond
	written, read int64
	hasEnded      bool  // the writer has
	failure       error // of the reader
}

// ThroughBacklog passes on what a function writes. What the destination cannot take yet waits in a file in a directory. If the
// disk has no space for that, the function waits if it may, and fails otherwise.
func ThroughBacklog(ctx context.Context, dir string, mayWait bool, to io.Writer, write func(context.Context, io.Writer) error) error {
	file, err := os.CreateTemp(dir, "backlog")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // nothing in it has to last
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	b := &backlog{file: file, dir: dir, mayWait: mayWait}
	b.changed.L = new(sync.Mutex)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	drained := make(chan error, 1)
	go func() {
		err := b.drain(ctx, to)
		b.update(func() { b.failure = err })
		drained <- err
	}()
	err = write(ctx, b)
	if err != nil {
		cancel() // the rest of a failed dump is of no use
	}
	b.update(func() { b.hasEnded = true })
	return cmp.Or(err, <-drained)
}

func (b *backlog) update(change func()) {
	b.changed.L.Lock()
	defer b.changed.L.Unlock()
	change()
	b.changed.Broadcast()
}

func (b *backlog) Write(p []byte) (int, error) {
	if err := b.awaitSpace(); err != nil {
		return 0, err
	}
	count, err := b.file.Write(p)
	b.update(func() { b.written += int64(count) })
	return count, err
}

func (b *backlog) awaitSpace() error {
	b.changed.L.Lock()
	defer b.changed.L.Unlock()
	for b.failure == nil && b.written-b.read > smallBacklog {
		err := diskspace.Check(b.dir, 0)
		if err == nil || !b.mayWait {
			return err
		}
		b.changed.Wait()
	}
	return b.failure
}

// drain frees the space of what it has passed on.
func (b *backlog) drain(ctx context.Context, to io.Writer) error {
	buffer := make([]byte, BacklogChunk)
	for ctx.Err() == nil {
		at, count := b.awaitData()
		if count == 0 {
			return nil
		}
		chunk := buffer[:min(count, BacklogChunk)]
		if _, err := b.file.ReadAt(chunk, at); err != nil {
			return err
		}
		if _, err := to.Write(chunk); err != nil {
			return err
		}
		end := at + int64(len(chunk))
		from := at - at%BacklogChunk // only a whole block is freed
		// Without holes, the space comes back when the file is closed.
		_ = unix.Fallocate(int(b.file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, end-from)
		b.update(func() { b.read = end })
	}
	return context.Cause(ctx)
}

// awaitData returns where the unread data begins, and how much there is. That is 0 only at the end.
func (b *backlog) awaitData() (at, count int64) {
	b.changed.L.Lock()
	defer b.changed.L.Unlock()
	for b.read == b.written && !b.hasEnded {
		b.changed.Wait()
	}
	return b.read, b.written - b.read
}
