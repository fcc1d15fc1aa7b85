package savepoint

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// This file writes the content of a staged file.

// fill gives a staged file each block that it lacks and that the node has. It may create the file.
func (s *stager) fill(ctx context.Context, f file) (isComplete bool, err error) {
	staged, err := os.OpenFile(s.stagedPath(f), os.O_RDWR|os.O_CREATE|unix.O_NONBLOCK, 0o600) // which saves Go four calls of fcntl
	if err != nil {
		return false, err
	}
	defer func() { _ = staged.Close() }() // the file system is synced later
	info, err := staged.Stat()
	if err == nil && info.Size() != f.Size {
		err = staged.Truncate(f.Size)
	}
	if err != nil {
		return false, err
	}
	lacking, err := s.fillFromKept(ctx, f, staged)
	if err != nil {
		return false, err
	}
	if origin := s.originOf(f); origin != nil && len(lacking) > 0 {
		err = s.now.read(origin.Name, func(present *os.File, _ int64) (err error) {
			lacking, err = s.fillFrom(ctx, f, staged, present, lacking)
			return err
		})
	}
	if err != nil && !frozen.IsChange(err) { // a change does no harm, because each block has had its sum
		return false, err
	}
	if len(lacking) > 0 {
		return false, nil
	}
	return true, allocate(staged, f)
}

// fillFromKept returns the numbers of the blocks that are still lacking.
func (s *stager) fillFromKept(ctx context.Context, f file, staged *os.File) (lacking []int, err error) {
	content := &treecopy.Holes{File: staged}
	for number, wanted := range f.Sums {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		offset, size := int64(number)*blockSize, f.sizeOfBlock(number)
		_, its, err := s.summer.readBlock(content, offset, size)
		if err != nil {
			return nil, err
		}
		if its == wanted {
			continue
		}
		block := s.summer.buffer[:size]
		if !s.readKept(block, wanted) {
			lacking = append(lacking, number)
			continue
		}
		if _, err := staged.WriteAt(block, offset); err != nil {
			return nil, err
		}
	}
	return lacking, nil
}

// readKept reports whether the node has kept a block, and has it undamaged.
func (s *stager) readKept(block []byte, wanted sum) bool {
	kept, isKept := s.blocks.index[wanted]
	if !isKept {
		return false
	}
	size, _ := s.blocks.file.ReadAt(block, kept.Offset) // another source may have it
	return size == len(block) && s.summer.sum(block) == wanted
}

// fillFrom copies those of some blocks that a present file still has, and returns the others.
func (s *stager) fillFrom(ctx context.Context, f file, staged, present *os.File, numbers []int) (lacking []int, err error) {
	content := &treecopy.Holes{File: present}
	for _, number := range numbers {
		if err := context.Cause(ctx); err != nil {
			return numbers, err
		}
		offset := int64(number) * blockSize
		block, its, err := s.summer.readBlock(content, offset, f.sizeOfBlock(number))
		if err != nil || its != f.Sums[number] { // the snapshot has it
			lacking = append(lacking, number)
			continue
		}
		if _, err := staged.WriteAt(block, offset); err != nil {
			return numbers, err
		}
	}
	return lacking, nil
}

// allocate gives a file that had no holes all its blocks, and turns the zeros of any other file into holes.
func allocate(staged *os.File, f file) error {
	var err error
	if f.isSparse() {
		err = punchHoles(staged)
	} else {
		err = fillHoles(staged, f.Size)
	}
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil
	}
	return err
}

// fillHoles asks only for the holes, because XFS wants free space for all of a range.
func fillHoles(file *os.File, size int64) error {
	for end := int64(0); end < size; {
		start, err := file.Seek(end, unix.SEEK_HOLE)
		if err != nil || start >= size {
			return err
		}
		end, err = file.Seek(start, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			end, err = size, nil
		}
		if err != nil {
			return err
		}
		if err := unix.Fallocate(int(file.Fd()), 0, start, end-start); err != nil {
			return err
		}
	}
	return nil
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
		return unix.Rename(from, to)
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
