package wal

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"os"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// A last frame that the disk has damaged looks like one whose write was torn. The file "end" tells
// them apart: it says how far the log was synced. It is mapped into memory, so an append updates it
// without a system call, and the kernel keeps it when the process is killed. After a power cut it
// may be behind, but never ahead.
const endName = "end"

// EndFile returns its path in a log's directory. Whoever moves or removes the segments does the same to it.
func EndFile(dir string) string { return filepath.Join(dir, endName) }

// An end is the content of that file, little endian and followed by its CRC-32C.
type end struct {
	Segment uint64 // the number in its name
	Next    uint64 // the number of the first frame that was not synced
	Index   uint64 // of the last entry; 0 if there is none
	Boot    uint64 // see bootID; closed after Close
	Salt    uint32 // of the segment
}

const (
	endSize = 4*8 + 4 + 4
	closed  = 1
)

// bootID names this run of the kernel. It is 0 if that is unknown.
func bootID() uint64 {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return 0
	}
	hash := fnv.New64a()
	_, _ = hash.Write(id) // a hash never fails
	return hash.Sum64()
}

// isExact reports whether the log cannot have acknowledged anything after this end.
func (e end) isExact() bool { return e.Boot == closed || e.Boot != 0 && e.Boot == bootID() }

// readEnd returns the zero value if there is no valid file.
func readEnd(fs FS) (e end) {
	dir, isReal := fs.(*Dir)
	if !isReal {
		return e
	}
	data, _ := os.ReadFile(dir.file(endName))
	if len(data) == endSize && crc32.Checksum(data[:endSize-4], castagnoli()) == binary.LittleEndian.Uint32(data[endSize-4:]) {
		_, _ = binary.Decode(data, binary.LittleEndian, &e) // the size is right
	}
	return e
}

// An endFile is the mapped file. Without one, its methods do nothing.
type endFile struct{ mapped []byte }

// openEnd returns nil if the file cannot be made. The log works without it.
func openEnd(fs FS, e end) *endFile {
	dir, isReal := fs.(*Dir)
	if !isReal {
		return nil
	}
	f, err := mapEnd(dir.file(endName), e)
	if err != nil {
		_ = os.Remove(dir.file(endName)) // it would pass for exact
	}
	return f
}

func mapEnd(path string, e end) (*endFile, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // the mapping stays
	if _, err := file.Write(e.append(nil)); err != nil {
		return nil, err
	}
	if err := file.Sync(); err != nil { // "closed" must not outlast the next append
		return nil, err
	}
	mapped, err := unix.Mmap(int(file.Fd()), 0, endSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	return &endFile{mapped}, nil
}

func (e end) append(b []byte) []byte {
	for _, number := range [...]uint64{e.Segment, e.Next, e.Index, e.Boot} {
		b = binary.LittleEndian.AppendUint64(b, number)
	}
	b = binary.LittleEndian.AppendUint32(b, e.Salt)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli()))
}

// set is called AFTER a sync.
func (f *endFile) set(e end) {
	if f == nil {
		return
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }() // the disk has lost the page, and the file is invalid then
	e.append(f.mapped[:0:endSize])
}

// sync may fail: the file is then behind, as it may be anyway.
func (f *endFile) sync() {
	if f != nil {
		_ = unix.Msync(f.mapped, unix.MS_SYNC)
	}
}

func (f *endFile) close() error {
	if f == nil {
		return nil
	}
	return unix.Munmap(f.mapped)
}
