//go:build !client

package blob

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// A Partial is content that is on its way. Closed before it is whole, it stays for the next
// try.
type Partial struct {
	store  Store
	file   *os.File
	digest v1.Hash
	hash   hash.Hash
	have   int64
	sent   int64 // of that, bytes that the kernel is writing to the disk
	size   int64
}

// early is after how many bytes the kernel begins to write them to the disk, so that Commit does
// not have to wait for all.
const early = 4 << 20

// Resume begins or continues the transfer of size bytes. Only one caller at a time can have
// a digest; others wait, and find the content there afterwards: they get os.ErrExist.
func (s Store) Resume(digest v1.Hash, size int64) (*Partial, error) {
	return s.ResumeContext(context.Background(), digest, size)
}

// ResumeContext is Resume for a caller that stops waiting when ctx ends.
func (s Store) ResumeContext(ctx context.Context, digest v1.Hash, size int64) (*Partial, error) {
	if digest.Algorithm != "sha256" || len(digest.Hex) != sha256.Size*2 {
		return nil, fmt.Errorf("cannot store %s: only sha256 digests are supported", digest)
	}
	file, err := os.OpenFile(filepath.Join(s.dir, "partial", digest.Hex), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	p := &Partial{store: s, file: file, digest: digest, hash: sha256.New(), size: size}
	if err := p.begin(ctx); err != nil {
		file.Close()
		return nil, err
	}
	return p, nil
}

func (p *Partial) begin(ctx context.Context) error {
	if err := flock(ctx, p.file); err != nil {
		return err
	}
	if _, err := p.store.Size(p.digest); err == nil {
		os.Remove(p.file.Name()) // made anew by this call, while somebody else finished
		return os.ErrExist
	}
	var err error
	p.have, err = io.Copy(p.hash, p.file)
	if err == nil && p.have > p.size {
		err = p.Restart()
	}
	if err != nil {
		return err
	}
	return room.Check(p.store.dir, p.size-p.have)
}

// flock waits for the lock of a file. It polls, since nothing could cancel a blocking call.
func flock(ctx context.Context, file *os.File) error {
	for {
		if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.EWOULDBLOCK) {
			return err
		}
		if !clock.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// Have returns how many bytes are there already: the transfer goes on behind them.
func (p *Partial) Have() int64 { return p.have }

// Restart forgets what is there, when the other side cannot continue.
func (p *Partial) Restart() error {
	p.hash.Reset()
	p.have, p.sent = 0, 0
	if _, err := p.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return p.file.Truncate(0)
}

// Write adds bytes, but no more than were promised.
func (p *Partial) Write(b []byte) (int, error) {
	if p.have+int64(len(b)) > p.size {
		return 0, fmt.Errorf("%w: it is longer than the %d bytes declared", ErrDigest, p.size)
	}
	n, err := p.file.Write(b)
	p.hash.Write(b[:n])
	if p.have += int64(n); p.have-p.sent >= early {
		_ = unix.SyncFileRange(int(p.file.Fd()), p.sent, p.have-p.sent, unix.SYNC_FILE_RANGE_WRITE) // not all file systems can
		p.sent = p.have
	}
	return n, err
}

// Commit checks what came and puts it into the store. Wrong content is thrown away.
func (p *Partial) Commit() error {
	if p.have < p.size {
		return fmt.Errorf("%s ended after %d of %d bytes: %w", p.digest, p.have, p.size, io.ErrUnexpectedEOF)
	}
	if got := hex.EncodeToString(p.hash.Sum(nil)); got != p.digest.Hex {
		return errors.Join(fmt.Errorf("%w: got sha256:%s, expected %s", ErrDigest, got, p.digest), p.Restart())
	}
	return p.store.keep(p.file, p.digest)
}

// Close lets go of the file.
func (p *Partial) Close() error { return p.file.Close() }
