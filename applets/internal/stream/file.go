package stream

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
)

const blockSize = 64 << 10

// Rest returns the unread part of r for reading in any order, and leaves the position of r as it is.
// It returns nil if nothing is left, or if the size is not known: for a pipe, and for the files of /proc and /sys.
func Rest(r io.Reader) *io.SectionReader {
	file, isFile := r.(*os.File)
	if !isFile {
		return nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	end, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil
	}
	if _, err := file.Seek(start, io.SeekStart); err != nil || end <= start {
		return nil
	}
	if _, err := file.ReadAt(make([]byte, 1), end-1); err != nil { // the files of /sys are shorter than they say
		return nil
	}
	return io.NewSectionReader(file, start, end-start)
}

// LastLines returns the offset at which the last n lines of text begin. It reads only those lines.
func LastLines(text *io.SectionReader, n uint64, end byte) (int64, error) {
	if n == 0 {
		return text.Size(), nil
	}
	buffer := make([]byte, blockSize)
	for at := text.Size() - 1; at > 0; { // no line begins behind the last byte
		block := buffer[:min(at, blockSize)]
		at -= int64(len(block))
		if _, err := text.ReadAt(block, at); err != nil {
			return 0, err
		}
		count := uint64(bytes.Count(block, []byte{end}))
		if count < n {
			n -= count
			continue
		}
		for range n {
			block = block[:bytes.LastIndexByte(block, end)]
		}
		return at + int64(len(block)) + 1, nil
	}
	return 0, nil
}

// TempFile creates a file without a name, which the kernel frees however the process ends.
// An empty dir stands for $TMPDIR, or else for /var/tmp, because a node's /tmp is in memory.
// It also returns the directory that it has tried last.
func TempFile(dir string) (*os.File, string, error) {
	if dir == "" {
		dir = os.Getenv("TMPDIR")
	}
	isDefault := dir == ""
	if isDefault {
		dir = "/var/tmp"
	}
	file, err := os.CreateTemp(dir, "corebox")
	isUnusable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
	if isDefault && isUnusable {
		return TempFile("/tmp")
	}
	if err != nil {
		return nil, dir, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, dir, errors.Join(err, file.Close())
	}
	return file, dir, nil
}
