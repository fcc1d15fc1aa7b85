//go:build !client

package backend

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// forget takes the file's pages out of the process' memory, as long as tx keeps them where they
// are: they are not looked at again. It may fail without harm.
func forget(tx *bbolt.Tx) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), unix.MADV_DONTNEED)
}

// scanning has the kernel read around each page fault, until done is called. Otherwise it fetches
// one page at a time, which suits the reads of single values. It may fail without harm.
func (b *Backend) scanning() (done func()) {
	advise := func(advice uintptr) {
		_ = b.view(func(tx *bbolt.Tx) error {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), advice)
			return nil
		})
	}
	b.scans.Add(1)
	advise(unix.MADV_NORMAL)
	return func() {
		if b.scans.Add(-1) == 0 {
			advise(unix.MADV_RANDOM)
		}
	}
}

type mapped struct {
	*bytes.Reader
	data []byte
}

func (m mapped) Close() error { return unix.Munmap(m.data) }

// mapStart maps the first bytes of a file.
func mapStart(file *os.File, size int) (mappedFile, error) {
	data, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("cannot map %s: %w", file.Name(), err)
	}
	_ = unix.Madvise(data, unix.MADV_RANDOM) // it only saves reading ahead
	return mapped{Reader: bytes.NewReader(data), data: data}, nil
}

// nearlyFull reports whether a commit of so many bytes may not fit on the file's disk.
func nearlyFull(file *os.File, bytes int) bool {
	var stat unix.Statfs_t
	return unix.Fstatfs(int(file.Fd()), &stat) == nil && stat.Bavail*uint64(stat.Bsize) < uint64(2*bytes+1<<20)
}

// lockFile opens a file under the lock that bbolt takes to write.
func lockFile(path string, flag int) (*os.File, error) {
	file, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return nil, err
	}
	if unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return nil, errors.Join(errInUse(path), file.Close())
	}
	return file, nil
}

// openMapped reserves address space for the file to grow into. To enlarge its mapping, bbolt
// waits for all readers, so a stalled snapshot download would stop every commit.
func openMapped(path string) (*bbolt.DB, error) {
	o := options()
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_AS, &limit) == nil && limit.Cur == unix.RLIM_INFINITY {
		o.InitialMmapSize = min(16<<30, math.MaxInt/8)
	}
	db, err := bbolt.Open(path, 0o600, o)
	if errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EAGAIN) { // as under a limit on locked memory
		return bbolt.Open(path, 0o600, options())
	}
	return db, err
}
