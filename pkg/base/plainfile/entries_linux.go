package plainfile

import (
	"bytes"
	"encoding/binary"
	"iter"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// OpenAt opens a file of a directory for reading, with further flags such as O_NOFOLLOW.
func OpenAt(dir int, name string, flags int) (*os.File, error) {
	return opened(name, func() (int, error) { return syscall.Openat(dir, name, flags|syscall.O_RDONLY|syscall.O_CLOEXEC, 0) })
}

// An Entry is a name in a directory.
type Entry struct {
	Name []byte // valid until the next entry
	Kind uint32 // as in st_mode, S_IFDIR for instance; 0 if the file system does not say
}

var buffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// Entries lists an open directory in its own order, without "." and "..". An error ends the list. Unlike package os,
// it allocates nothing for an entry.
func Entries(dir int) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		buffer := buffers.Get().(*[32 << 10]byte)
		defer buffers.Put(buffer)
		for {
			n, err := syscall.ReadDirent(dir, buffer[:])
			switch {
			case err == syscall.EINTR:
				continue
			case err == syscall.ENOENT: // the directory has been removed, so it is empty, as for readdir(3)
				return
			case err != nil:
				yield(Entry{}, err)
				return
			case n == 0:
				return
			}
			for records := buffer[:n]; len(records) > 0; {
				var entry Entry
				entry, records = cutRecord(records)
				isDots := string(entry.Name) == "." || string(entry.Name) == ".."
				if !isDots && !yield(entry, nil) {
					return
				}
			}
		}
	}
}

// cutRecord reads a linux_dirent64 of getdents(2).
func cutRecord(records []byte) (first Entry, rest []byte) {
	const kindShift = 12 // DTTOIF of dirent.h
	var layout syscall.Dirent
	size := binary.NativeEndian.Uint16(records[unsafe.Offsetof(layout.Reclen):])
	name := records[unsafe.Offsetof(layout.Name):size]
	kind := uint32(records[unsafe.Offsetof(layout.Type)]) << kindShift
	return Entry{Name: name[:bytes.IndexByte(name, 0)], Kind: kind}, records[size:]
}
