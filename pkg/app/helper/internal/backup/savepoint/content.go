package savepoint

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file writes the content of a staged file.

// fill gives a staged file each block that it lacks and that the node has. It may create the file.
func (s *stager) fill(ctx context.Context, f file) (isComplete bool, err error) {
	if !f.hasSums() {
		return false, nil
	}
	staged, err := os.OpenFile(filepath.Join(s.dir, stagedName(f)), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return false, err
	}
	defer func() { _ = staged.Close() }() // the file system is synced later
	if err := staged.Truncate(f.Size); err != nil {
		return false, err
	}
	if origin := s.origins[f.Name]; origin != "" {
		err = s.now.read(origin, func(present *io.SectionReader) (err error) {
			isComplete, err = s.fillBlocks(ctx, f, staged, present)
			return err
		})
	} else {
		isComplete, err = s.fillBlocks(ctx, f, staged, bytes.NewReader(nil))
	}
	if err != nil || !isComplete {
		return false, err
	}
	return true, allocate(staged, f)
}

// fillBlocks accepts no block without its sum, wherever it is from.
func (s *stager) fillBlocks(ctx context.Context, f file, staged *os.File, present io.ReaderAt) (isComplete bool, err error) {
	isComplete = true
	buffer := make([]byte, min(blockSize, f.Size))
	for number, wanted := range f.Sums {
		if err := context.Cause(ctx); err != nil {
			return false, err
		}
		offset := int64(number) * blockSize
		block := buffer[:min(blockSize, f.Size-offset)]
		has := func(from io.ReaderAt, at int64) bool {
			size, _ := from.ReadAt(block, at) // the next source may have it
			return size == len(block) && s.summer.sum(block) == wanted
		}
		if has(staged, offset) {
			continue
		}
		kept, isKept := s.blocks.index[wanted]
		isFound := isKept && has(s.blocks.file, kept.Offset) || has(present, offset)
		if !isFound {
			isComplete = false
			continue
		}
		if _, err := staged.WriteAt(block, offset); err != nil {
			return false, err
		}
	}
	return isComplete, nil
}

// allocate gives a file that had no holes all its blocks, and turns the zeros of any other file into holes.
func allocate(staged *os.File, f file) error {
	var err error
	switch {
	case f.isSparse():
		err = punchHoles(staged)
	case f.Size > 0:
		err = unix.Fallocate(int(staged.Fd()), 0, 0, f.Size)
	}
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil
	}
	return err
}

func punchHoles(file *os.File) error {
	const pageSize = 4 << 10
	buffer, zeros := make([]byte, blockSize), make([]byte, pageSize)
	for next := int64(0); ; {
		offset, err := file.Seek(next, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return nil
		}
		if err != nil {
			return err
		}
		size, err := file.ReadAt(buffer, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		for at := 0; at < size; at += pageSize {
			if page := buffer[at:min(at+pageSize, size)]; !bytes.Equal(page, zeros[:len(page)]) {
				continue
			}
			if err := unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset+int64(at), pageSize); err != nil {
				return err
			}
		}
		next = offset + int64(size)
	}
}

// detach renames a regular file. It copies one with further links, which may have been different files at the stop.
func detach(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("the snapshot has another type of file")
	}
	if info.Sys().(*syscall.Stat_t).Nlink == 1 {
		return os.Rename(from, to)
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
