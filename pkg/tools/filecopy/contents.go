package filecopy

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/plainfile"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// regular copies the contents of anything that can be read into a regular file, or into
// what stands there already: a device, a pipe. It finishes the copy.
func (c *Copier) regular(f *tree.File, stat *unix.Stat_t, to string, there bool) error {
	flags := unix.O_RDONLY | unix.O_CLOEXEC
	if c.Links == tree.Physical {
		flags |= unix.O_NOFOLLOW
	}
	fd, err := unix.Openat(f.Dir, f.Name, flags, 0)
	if err != nil {
		return fmt.Errorf("cannot open %s: %w", f.Path, err)
	}
	source := os.NewFile(uintptr(fd), f.Path)
	defer source.Close()

	mode := os.FileMode(stat.Mode & 0o777)
	if c.Keep.Owner {
		mode &= 0o700 // until it belongs to whom it shall
	}
	if c.Keep.Attributes {
		mode |= 0o200 // setting an attribute needs it
	}
	create := os.O_WRONLY | os.O_CREATE
	if there {
		create |= os.O_TRUNC
	} else {
		create |= os.O_EXCL
	}
	target, err := plainfile.OpenFile(to, create, mode)
	if err != nil && there && c.Force {
		if err := os.Remove(to); err != nil {
			return plain("replace", to, err)
		}
		target, err = plainfile.OpenFile(to, create|os.O_EXCL, mode)
	}
	if err != nil {
		return plain("create", to, err)
	}
	err = c.fill(target, source, f, stat, !there)
	closing := plain("write", to, target.Close())
	return cmp.Or(err, closing)
}

// fill gives an open copy its contents and attributes.
func (c *Copier) fill(target, source *os.File, f *tree.File, stat *unix.Stat_t, isNew bool) error {
	to := target.Name()
	if err := c.contents(target, source, stat); err != nil {
		return fmt.Errorf("cannot copy %s to %s: %w", f.Path, to, err)
	}
	p := &openPair{source: int(source.Fd()), target: int(target.Fd())}
	if err := unix.Fstat(p.target, &p.stat); err != nil {
		return plain("write", to, err)
	}
	c.note(f, stat, to, &p.stat)
	return c.finish(p, f, stat, to, isNew)
}

// contents reads and writes a small file, which takes fewer system calls than looking for a cheaper way.
func (c *Copier) contents(target, source *os.File, stat *unix.Stat_t) error {
	isSmall := stat.Mode&unix.S_IFMT == unix.S_IFREG && stat.Size <= bufferSize/4
	if !isSmall || stat.Blocks*512 < stat.Size {
		return Contents(target, source)
	}
	_, err := io.CopyBuffer(struct{ io.Writer }{target}, struct{ io.Reader }{source}, c.buffer)
	return err
}

// Contents fills an empty file with what source has, in the cheapest way there is: shared
// blocks, then a copy inside the kernel that leaves holes as holes, then reading and writing.
func Contents(target, source *os.File) error {
	info, err := source.Stat()
	if err != nil {
		return err
	}
	into, err := target.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || !into.Mode().IsRegular() {
		_, err := io.Copy(target, source)
		return err
	}
	if unix.IoctlFileClone(int(target.Fd()), int(source.Fd())) == nil {
		return nil
	}
	return sparse(target, source, info.Size())
}

// sparse copies the stretches of source that hold data.
func sparse(target, source *os.File, size int64) error {
	offset := int64(0)
	for offset < size {
		data, err := source.Seek(offset, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) { // nothing but a hole
			return target.Truncate(size)
		}
		if err != nil { // the file system does not say where holes are
			break
		}
		hole, err := source.Seek(data, unix.SEEK_HOLE)
		if err != nil {
			return err
		}
		if _, err := source.Seek(data, io.SeekStart); err != nil {
			return err
		}
		if _, err := target.Seek(data, io.SeekStart); err != nil {
			return err
		}
		if n, err := io.CopyN(target, source, hole-data); err != nil && err != io.EOF {
			return err
		} else if offset = data + n; n < hole-data {
			return nil // it became shorter meanwhile
		}
	}
	// What was appended meanwhile, and files such as those in /proc, whose size is 0.
	if _, err := source.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	if _, err := target.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	_, err := io.Copy(target, source)
	return err
}
