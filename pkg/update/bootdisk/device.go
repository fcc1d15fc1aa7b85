package bootdisk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A medium is a whole disk. Tests substitute one that loses power.
type medium interface {
	File
	io.Closer
	// Exclusive calls use while nobody else works on the disk.
	Exclusive(write bool, use func() error) error
}

// A device is a block device or an image file.
type device struct {
	reader *os.File
	esp    string // the ESP's device node; "" for an image

	operation sync.Mutex // flock does not exclude users of the same descriptor

	mu     sync.Mutex
	writer *os.File // opened by the first write: udev probes the disk again when it is closed
	closed bool
}

func (d *device) ReadAt(b []byte, at int64) (int, error) { return d.reader.ReadAt(b, at) }

func (d *device) WriteAt(b []byte, at int64) (n int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return 0, os.ErrClosed
	}
	if d.writer == nil {
		d.writer, err = os.OpenFile(d.reader.Name(), os.O_WRONLY, 0)
		if err != nil {
			return 0, err
		}
	}
	return d.writer.WriteAt(b, at)
}

// Sync flushes all writes and makes the next reads come from the medium.
func (d *device) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	// A writeback error is reported once to each descriptor. Exclusive syncs the reader,
	// so that it cannot consume an error meant for whoever wrote.
	if d.writer != nil {
		if err := d.writer.Sync(); err != nil {
			return err
		}
	}
	return d.dropCache()
}

func (d *device) dropCache() error {
	if err := unix.Fadvise(int(d.reader.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return fmt.Errorf("cannot drop the page cache of %s: %w", d.reader.Name(), err)
	}
	return nil
}

func (d *device) Close() error {
	d.operation.Lock()
	defer d.operation.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	if d.writer == nil {
		return d.reader.Close()
	}
	return errors.Join(d.writer.Close(), d.reader.Close())
}

// Exclusive takes the lock that udev and partitioning tools respect
// (https://systemd.io/BLOCK_DEVICE_LOCKING). udev postpones its events meanwhile, so the
// lock is never held between operations.
func (d *device) Exclusive(write bool, use func() error) (err error) {
	d.operation.Lock()
	defer d.operation.Unlock()
	if err := d.flock(unix.LOCK_EX); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.flock(unix.LOCK_UN)) }()
	if write && d.esp != "" {
		held, claimErr := claim(d.esp)
		if claimErr != nil {
			return claimErr
		}
		defer func() { err = errors.Join(err, held.Close()) }()
	}
	// Do not build on what a killed process wrote but never flushed.
	if write {
		if err := d.reader.Sync(); err != nil {
			return err
		}
	}
	// A disk and its partitions have separate caches: ours misses what a mount wrote.
	if err := d.dropCache(); err != nil {
		return err
	}
	return use()
}

func (d *device) flock(how int) error {
	for {
		err := unix.Flock(int(d.reader.Fd()), how)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("cannot lock %s: %w", d.reader.Name(), err)
		}
	}
}

// claim opens a partition exclusively. That fails while it is mounted in any namespace, and
// keeps it from being mounted. It waits out brief mounts.
func claim(partition string) (*os.File, error) {
	for range 50 {
		f, err := os.OpenFile(partition, os.O_RDONLY|unix.O_EXCL, 0)
		if !errors.Is(err, unix.EBUSY) {
			return f, err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil, fmt.Errorf("%s: %w", partition, ErrMounted)
}
