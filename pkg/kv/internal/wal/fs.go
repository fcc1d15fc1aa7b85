package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/internal/reread"
)

// An FS is the folder of a log. Tests have one that loses power.
type FS interface {
	List() ([]string, error)
	Open(name string) (File, error)
	// Create makes a file of the given size that begins with head. When it returns, the
	// file is on the disk, under its name; when power fails before, it is not there at all.
	Create(name string, size int, head []byte) (File, error)
	// Prepare says that a Create of that size comes soon.
	Prepare(size int)
	// Recycle removes a file, whose blocks a later Create may use.
	Recycle(name string) error
	Close() error
}

// A File is a segment.
type File interface {
	io.WriterAt
	io.Closer
	ReadAll() ([]byte, error)
	Sync() error
}

// Dir is the FS of a real folder. All blocks of its files were written before they are used,
// or every sync would also have to note that they are. It keeps one file in reserve, which a
// goroutine makes while the log fills the second half of the current one.
type Dir struct {
	path string
	size int        // of files that are worth keeping when they are released
	mu   sync.Mutex // held while the spare is made or taken
	wait sync.WaitGroup

	isReadOnly bool
}

const spare = "spare"

// NewDir returns the FS of the folder at path, which it makes when it is missing. Released
// files of the given size are used again.
func NewDir(path string, size int) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the WAL directory: %w", err)
	}
	return &Dir{path: path, size: size}, nil
}

// ReadOnlyDir is NewDir for Salvage, which may be on a file system that takes no writes.
func ReadOnlyDir(path string) *Dir { return &Dir{path: path, isReadOnly: true} }

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// affords reports whether a segment of that size leaves most of the free space to the store.
func (d *Dir) affords(size int) bool {
	var stat unix.Statfs_t
	return unix.Statfs(d.path, &stat) != nil || stat.Bavail*uint64(stat.Bsize) >= 4*uint64(size)
}

// List returns the names of the files.
func (d *Dir) List() ([]string, error) {
	files, err := os.ReadDir(d.path)
	return lists.Map(files, os.DirEntry.Name), err
}

// Open opens a segment that is there.
func (d *Dir) Open(name string) (File, error) {
	flag := os.O_RDWR
	if d.isReadOnly {
		flag = os.O_RDONLY
	}
	f, err := os.OpenFile(d.file(name), flag, 0)
	return segmentFile{f}, err
}

// Create takes the spare.
func (d *Dir) Create(name string, size int, head []byte) (File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.reserve(size)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteAt(head, 0)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(d.file(spare), d.file(name))
	}
	if err == nil {
		err = atomicfile.SyncDir(d.path)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return segmentFile{f}, nil
}

// Prepare makes the spare. Failing is no harm: Create tries again, and says why.
func (d *Dir) Prepare(size int) {
	d.wait.Go(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if f, err := d.reserve(size); err == nil {
			f.Close()
		}
	})
}

// reserve opens the spare, which it writes unless there is one of that size.
func (d *Dir) reserve(size int) (*os.File, error) {
	f, err := os.OpenFile(d.file(spare), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.Size() == int64(size) {
		return f, nil
	}
	err = f.Truncate(0)
	zeros := make([]byte, min(size, 1<<20))
	for left := size; left > 0 && err == nil; left -= len(zeros) {
		_, err = f.Write(zeros[:min(left, len(zeros))])
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		f.Close()
		os.Remove(f.Name()) // it may take the last room that there is
		return nil, err
	}
	return f, nil
}

// Recycle makes the segment the spare, or removes it when there is one or it is small.
func (d *Dir) Recycle(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	info, err := os.Stat(d.file(name))
	if err != nil {
		return err
	}
	if _, err := os.Stat(d.file(spare)); !errors.Is(err, fs.ErrNotExist) || info.Size() != int64(d.size) {
		// Segments must disappear in order: a gap is damage.
		return errors.Join(os.Remove(d.file(name)), atomicfile.SyncDir(d.path))
	}
	if err := os.Rename(d.file(name), d.file(spare)); err != nil {
		return err
	}
	// Create writes into the spare: by then the old name must be gone from the disk.
	return atomicfile.SyncDir(d.path)
}

// DropSpare gives the space of the spare back to the disk. Create makes another when it has to.
func (d *Dir) DropSpare() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return os.RemoveAll(d.file(spare))
}

// Close waits for the spare to be written.
func (d *Dir) Close() error {
	d.wait.Wait()
	return nil
}

type segmentFile struct{ *os.File }

// ReadAll has zeros in place of the pages that the disk cannot read, and then ALSO fails.
func (f segmentFile) ReadAll() (data []byte, unreadable error) {
	const page = 4096
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data = make([]byte, info.Size())
	for at := 0; at < len(data); {
		n, err := reread.At(f, data[at:], int64(at))
		if err == nil {
			break
		}
		at, unreadable = (at+n)/page*page+page, err
	}
	return data, unreadable
}

// Sync leaves out what the data does not need, such as the time of the write.
func (f segmentFile) Sync() error { return unix.Fdatasync(int(f.Fd())) }
