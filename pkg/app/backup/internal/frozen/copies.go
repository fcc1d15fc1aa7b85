package frozen

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/base/clock"
)

// This file chooses and copies the files that may change before they are read, and reads all files.

const blockSize = 128 << 10

// A Choice says which of the settled files are copied. It decides only how likely a file is to be lost.
type Choice struct {
	// Since is when the reader last got the files. It will not open those that have not changed since.
	Since time.Time
	// Budget is the space for the files that have changed since, the latest first.
	Budget int64
	// Limit takes the place of Budget for Lost, and for files that were rewritten within a day, such as databases.
	Limit int64
	// Files, unless it is 0, bounds the number of copies as Limit bounds their size. Each takes an inode.
	Files int64
	// Lost is from earlier views.
	Lost []Lost
	// Last, unless it is 0, is the most that the last Copy copies of files that have no copy yet.
	Last int64
}

// ErrUnprepared says that the last Copy has refused its work because of Choice.Last.
var ErrUnprepared = errors.New("large files have changed just before the pause")

// A fileCopy has only the content of a file. All hard links share it.
type fileCopy struct {
	path   string
	stamp  filechange.Stamp
	size   int64
	seed   maphash.Seed
	blocks []uint64 // their hashes
}

func (v *View) newCopy() *fileCopy {
	v.made++
	return &fileCopy{path: filepath.Join(v.store, strconv.Itoa(v.made)), seed: maphash.MakeSeed()}
}

// Settle follows the first scan. If new files of more than some bytes were written just now, it waits until they need
// no copy, and scans again.
func (v *View) Settle(ctx context.Context, bytes int64) error {
	var unsettled int64
	v.top.walk(func(n *node) bool {
		if n.isRegular() && !n.IsSettled && !n.isRewritten {
			unsettled += n.usage
		}
		return true
	})
	if unsettled <= bytes {
		return nil
	}
	clock.Sleep(ctx, time.Until(v.scanned.Add(v.granularity)))
	return v.Scan(ctx, false)
}

// choose returns a name of each file that needs a copy.
func (v *View) choose(c Choice) map[filechange.ID]*node {
	chosen := map[filechange.ID]*node{}
	var used int64
	take := func(n *node) {
		if chosen[n.ID] == nil {
			chosen[n.ID] = n
			used += n.usage
		}
	}
	var restless, others []*node
	yesterday := v.scanned.Add(-24 * time.Hour).Unix()
	v.top.walk(func(n *node) bool {
		isNew := time.Unix(0, n.Changed).After(c.Since)
		wasLost := slices.ContainsFunc(c.Lost, func(l Lost) bool { return l.files[n.ID] })
		switch {
		case v.isKept(n):
			return false
		case !n.isRegular():
		case !n.IsSettled || v.copies[n.ID] != nil:
			take(n)
		case wasLost, isNew && n.isRewritten && n.Modified.Sec > yesterday:
			restless = append(restless, n)
		case isNew:
			others = append(others, n)
		}
		return true
	})
	fill := func(candidates []*node, space int64) {
		slices.SortFunc(candidates, func(a, b *node) int { return cmp.Compare(b.Changed, a.Changed) })
		for _, n := range candidates {
			hasInode := c.Files == 0 || int64(len(chosen)) < c.Files
			if hasInode && used+n.usage <= space {
				take(n)
			}
		}
	}
	fill(restless, c.Limit)
	fill(others, min(c.Budget, c.Limit))
	return chosen
}

// Copy follows each scan. Only the last one fails if a file changes meanwhile, and it copies no further settled files.
func (v *View) Copy(ctx context.Context, c Choice, isLast bool) error {
	if isLast {
		c = Choice{Limit: -1, Since: v.scanned, Last: c.Last}
	}
	chosen := v.choose(c)
	if isLast && c.Last > 0 && v.uncopied(chosen) > c.Last {
		return ErrUnprepared
	}
	for id, unused := range v.copies {
		if chosen[id] != nil {
			continue
		}
		delete(v.copies, id)
		if err := os.Remove(unused.path); err != nil {
			return err
		}
	}
	buffer, zeros := make([]byte, blockSize), make([]byte, blockSize)
	for _, n := range chosen {
		if have := v.copies[n.ID]; have != nil && filechange.IsUnchanged(have.stamp, n.Version) {
			continue
		}
		err := v.copyFile(ctx, n, buffer, zeros)
		if IsChange(err) && !isLast {
			v.takeAsCopied(n)
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot copy %s: %w", filepath.Join(v.path, n.path()), err)
		}
	}
	v.top.walk(func(n *node) bool {
		if v.isKept(n) {
			return false
		}
		n.copy = v.copies[n.ID]
		return true
	})
	return context.Cause(ctx)
}

func (v *View) uncopied(chosen map[filechange.ID]*node) (bytes int64) {
	for id, n := range chosen {
		if v.copies[id] == nil {
			bytes += n.usage
		}
	}
	return bytes
}

// takeAsCopied makes the manifest agree with the copy of a file that has changed since the scan, in case it is kept.
func (v *View) takeAsCopied(n *node) {
	n.IsSettled = false
	if c := v.copies[n.ID]; c != nil {
		n.Size = c.size
		return
	}
	n.parent.children = slices.DeleteFunc(n.parent.children, func(other *node) bool { return other == n })
}

// copyFile writes the blocks that differ from the file's copy.
func (v *View) copyFile(ctx context.Context, n *node, buffer, zeros []byte) (err error) {
	from, err := v.openInPlace(n)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }() // it was only read
	// A write sets the change time only as it begins, however long it takes. This waits for the lock that it holds.
	_, _ = from.Seek(0, unix.SEEK_DATA) // it fails for a file without data
	if v.copies[n.ID] == nil {
		v.copies[n.ID] = v.newCopy()
	}
	c := v.copies[n.ID]
	to, err := os.OpenFile(c.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(to.Close(), err) }()
	old := c.blocks
	c.stamp, c.blocks = filechange.Stamp{}, nil
	var size int64
	holes, ofZeros := treecopy.Holes{File: from}, sync.OnceValue(func() uint64 { return maphash.Bytes(c.seed, zeros) })
	for size < n.Size && size%blockSize == 0 {
		isInHole := size+blockSize <= n.Size && holes.Has(size, blockSize)
		if isInHole && (len(c.blocks) >= len(old) || old[len(c.blocks)] == ofZeros()) { // and the copy has zeros there
			c.blocks, size = append(c.blocks, ofZeros()), size+blockSize
			continue
		}
		length, err := from.ReadAt(buffer[:min(blockSize, n.Size-size)], size)
		if err != nil && !errors.Is(err, io.EOF) || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if length == 0 {
			break
		}
		block, number := buffer[:length], len(c.blocks)
		c.blocks = append(c.blocks, maphash.Bytes(c.seed, block))
		isThere := number < len(old) && old[number] == c.blocks[number]
		isHole := number >= len(old) && bytes.Equal(block, zeros[:length])
		if !isThere && !isHole {
			if _, err := to.WriteAt(block, size); err != nil {
				return err
			}
		}
		size += int64(length)
	}
	c.size = size
	if err := to.Truncate(size); err != nil {
		return err
	}
	if err := checkVersion(from, n); err != nil {
		return err
	}
	c.stamp = n.Stamp
	return nil
}

// openInPlace follows no link, and opens nothing but the regular file that was scanned.
func (v *View) openInPlace(n *node) (*os.File, error) {
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
	handle, err := unix.Openat2(int(v.dir.Fd()), n.path(), &how)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(handle) }() // it is only a path
	info, err := stat(handle, "")
	if err != nil {
		return nil, err
	}
	if versionOf(&info).ID != n.ID || info.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errChanged
	}
	return os.OpenFile(fmt.Sprint("/proc/self/fd/", handle), os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// checkVersion must come AFTER a read. A writer sets the change time before it touches the content.
func checkVersion(file *os.File, n *node) error {
	info, err := stat(int(file.Fd()), "")
	if err == nil && versionOf(&info) != n.Version {
		return errChanged
	}
	return err
}

// read fills a buffer that ends within the file.
func (v *View) read(n *node, buffer []byte, offset int64) error {
	if n.copy != nil {
		file, err := os.Open(n.copy.path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it was only read
		_, err = file.ReadAt(buffer, offset)
		return err
	}
	err := v.readInPlace(n, buffer, offset)
	if IsChange(err) {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.lost.files == nil {
			v.lost = Lost{Example: n.path(), files: map[filechange.ID]bool{}}
		}
		v.lost.files[n.ID] = true
	}
	return err
}

func (v *View) readInPlace(n *node, buffer []byte, offset int64) error {
	file, err := v.openInPlace(n)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	_, err = file.ReadAt(buffer, offset)
	return cmp.Or(checkVersion(file, n), err)
}
