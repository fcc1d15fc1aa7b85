package payload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// verify builds the hash tree from the root as the device holds it, and compares the synced
// files with job.Want. The root hash covers every byte of the root, and header.Target ties
// it to Want.Root.SHA256, so the root is hashed only once.
func (job Job) verify(ctx context.Context) error {
	head := make([]byte, verity.Block)
	if _, err := readBack(ctx, job.Verity).ReadAt(head, 0); err != nil {
		return fmt.Errorf("cannot read back %s: %w", verityFile, err)
	}
	super, err := verity.ReadSuperblock(bytes.NewReader(head))
	if err != nil {
		return corrupt("%v", err)
	}
	if super.Size != job.Want.Root.Size {
		return corrupt("the hash tree covers %d bytes, not %d", super.Size, job.Want.Root.Size)
	}
	hash, err := verity.Format(readBack(ctx, job.Root), super, job.Verity)
	if err != nil {
		return fmt.Errorf("cannot build the hash tree: %w", err)
	}
	if hash.String() != job.Want.RootHash {
		return corrupt("the written root has root hash %s, not %s", hash, job.Want.RootHash)
	}
	if err := job.Verity.Sync(); err != nil {
		return fmt.Errorf("cannot sync %s: %w", verityFile, err)
	}
	if err := compare(ctx, verityFile, job.Verity, job.Want.Verity); err != nil {
		return err
	}
	if err := compare(ctx, ukiFile, job.UKI, job.Want.UKI); err != nil {
		return err
	}
	return compare(ctx, loaderFile, job.Loader, job.Want.Loader)
}

func compare(ctx context.Context, name string, f File, want Blob) error {
	if want == (Blob{}) {
		return nil
	}
	got, err := hashBlob(io.NewSectionReader(readBack(ctx, f), 0, want.Size))
	if err != nil {
		return fmt.Errorf("cannot read back %s: %w", name, err)
	}
	if got != want {
		return corrupt("the written %s has SHA-256 %s, not %s", name, got.SHA256, want.SHA256)
	}
	return nil
}

// readBack returns a reader for what was written to f and synced.
func readBack(ctx context.Context, f File) io.ReaderAt {
	if conn, ok := f.(syscall.Conn); ok {
		if raw, err := conn.SyscallConn(); err == nil {
			// Only advice: where it fails, the comparison still covers the cached copy.
			_ = raw.Control(dropCache)
		}
	}
	return writtenReader{ctx, f}
}

type writtenReader struct {
	ctx context.Context
	f   File
}

func (r writtenReader) ReadAt(p []byte, off int64) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.f.ReadAt(p, off)
	switch {
	case n == len(p):
		return n, nil
	case errors.Is(err, io.EOF): // a Checkpoint has outlived its file
		return n, corrupt("the file is shorter than what was written")
	}
	return n, err
}
