package savepoint

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
)

// This file lists the files of a place.

// top is the name of the place itself.
const top = "."

// A file is one name in a place.
type file struct {
	frozen.Entry
	// First is the name that comes first, for a further hard link. Only that name has Sums.
	First string
	// Sums has the sum of each block. It is nil for a file that was never read. The snapshot then has all of it.
	Sums []sum
}

func (f *file) isDir() bool     { return f.Kind() == unix.S_IFDIR }
func (f *file) isRegular() bool { return f.Kind() == unix.S_IFREG }
func (f *file) isSparse() bool  { return f.Usage < f.Size }
func (f *file) hasSums() bool   { return f.Sums != nil || f.Size == 0 }

func (f *file) sizeOfBlock(number int) int64 { return min(blockSize, f.Size-int64(number)*blockSize) }

// unsettled returns the file without the proof that its change time gives.
func (f *file) unsettled() file {
	other := *f
	other.IsSettled = false
	return other
}

// stamp leaves out the file system's number, which a reboot may change.
func (f *file) stamp() filechange.Stamp {
	return filechange.Stamp{Inode: f.Number, Mode: f.Mode, Size: f.Size, Modified: f.Modified, Changed: f.Changed, IsSettled: f.IsSettled}
}

// isUnchangedIn reports whether a later scan proves that nothing has written to a file.
func (f *file) isUnchangedIn(later *file) bool {
	return f != nil && filechange.IsUnchanged(f.stamp(), later.stamp().Version)
}

func byName(files []file) map[string]*file {
	all := make(map[string]*file, len(files))
	for i := range files {
		all[files[i].Name] = &files[i]
	}
	return all
}

// A listing is the result of a scan. Each directory comes BEFORE its entries.
type listing struct {
	files []file
	view  *frozen.View // nil if the place does not exist
	base  string       // the name of a single file in the view, or ""
}

// scan fails if a place changes meanwhile, unless it is in use. Only a scan of a place in use waits for the disk, and
// finds settled files. The caller closes the result.
func scan(ctx context.Context, path string, isInUse bool) (listing, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return listing{}, nil
	}
	if err != nil {
		return listing{}, err
	}
	view, base := frozen.New(path), ""
	if !info.IsDir() {
		view, base = frozen.New(filepath.Dir(path)), filepath.Base(path)
		view.Only(base)
	}
	if err := view.Scan(ctx, !isInUse); err != nil {
		view.Close()
		return listing{}, err
	}
	return list(view, base), nil
}

func list(view *frozen.View, base string) listing {
	entries := view.Entries()
	l := listing{files: make([]file, 0, len(entries)), view: view, base: base}
	first := map[[2]uint64]string{}
	for _, e := range entries {
		if base != "" && e.Name != base {
			continue
		}
		if base != "" {
			e.Name = top
		}
		f, inode := file{Entry: e}, [2]uint64{e.FileSystem, e.Number}
		if !f.isDir() {
			f.First = first[inode]
		}
		if f.First == "" {
			first[inode] = f.Name
		}
		l.files = append(l.files, f)
	}
	return l
}

func (l listing) close() {
	if l.view != nil {
		l.view.Close()
	}
}

// read fails AFTER the read if the file has changed since the scan.
func (l listing) read(name string, read func(content *os.File, size int64) error) error {
	if l.base != "" {
		name = l.base
	}
	return l.view.Read(name, func(section *io.SectionReader) error {
		content, _, size := section.Outer()
		return read(content.(*os.File), size)
	})
}
