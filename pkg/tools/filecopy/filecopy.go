// Package filecopy copies files and trees with what belongs to them: holes, links, times,
// owners, extended attributes. Blocks are shared or copied inside the kernel where the
// file system can. cp uses it, and mv between file systems.
package filecopy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/realpath"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// Keep says what of a file its copy has too, beside the contents.
type Keep struct {
	Mode, Owner, Times bool
	HardLinks          bool // files that are one file stay one among the copies
	Attributes         bool // extended ones
}

// All is what -a keeps.
var All = Keep{true, true, true, true, true}

// A Copier makes copies. It remembers what it made: use one for all operands.
type Copier struct {
	Recursive bool
	Links     tree.Links // which symlinks are followed; the others are copied as links
	OneDevice bool
	Keep      Keep
	Force     bool                            // remove what cannot be written to, and write anew
	Unlink    bool                            // always do
	Instead   func(target, path string) error // os.Link or os.Symlink: link files, do not copy them

	// Replace is asked before a file that is there is written over.
	Replace func(from, to string, old, new *unix.Stat_t) bool
	Copied  func(from, to string)
	Failed  func(error)

	umask  uint32
	buffer []byte
	links  map[identity]string // the copy of each file with several names
	made   map[identity]bool
}

// bufferSize is the most that an extended attribute or a list of them can have.
const bufferSize = 64 << 10

type identity struct{ device, inode uint64 }

func identityOf(s *unix.Stat_t) identity { return identity{s.Dev, s.Ino} }

// Copy makes to a copy of from. What goes wrong is told to Failed; ok says nothing did.
func (c *Copier) Copy(from, to string) (ok bool) {
	if c.made == nil {
		c.made, c.links, c.umask = map[identity]bool{}, map[identity]string{}, filemode.Umask()
		c.buffer = make([]byte, bufferSize)
	}
	ok = true
	failed := func(err error) {
		ok = false
		c.Failed(err)
	}
	if err := outside(from, to); err != nil {
		failed(err)
		return ok
	}
	at := func(f *tree.File) string {
		below := strings.TrimPrefix(f.Path[len(from):], "/")
		if below == "" {
			return to
		}
		return strings.TrimSuffix(to, "/") + "/" + below
	}
	dirs := map[int]bool{} // by depth: was the directory made here?
	w := tree.Walk{Links: c.Links, OneDevice: c.OneDevice, Failed: func(_ *tree.File, err error) { failed(err) }}
	w.Visit = func(f *tree.File) error {
		stat, err := f.Stat()
		if err != nil {
			failed(fmt.Errorf("cannot access %s: %w", f.Path, err))
			return fs.SkipDir
		}
		if f.Kind() == unix.S_IFLNK && (c.Links == tree.Logical || c.Links == tree.Operands && f.Depth == 0) {
			failed(fmt.Errorf("cannot copy %s: it is a dangling symlink", f.Path))
			return fs.SkipDir
		}
		if f.Kind() == unix.S_IFDIR {
			if !c.Recursive {
				failed(fmt.Errorf("cannot copy %s: it is a directory; use -r", f.Path))
				return fs.SkipDir
			}
			if dirs[f.Depth], err = c.directory(stat, at(f)); err != nil {
				failed(err)
				return fs.SkipDir
			}
			return nil
		}
		if err := c.file(f, stat, at(f), dirs[f.Depth-1]); err != nil {
			failed(err)
		}
		return fs.SkipDir
	}
	w.Leave = func(f *tree.File) error {
		stat, err := f.Stat()
		if err == nil {
			err = c.finish(pairByName(f, at(f)), f, stat, at(f), dirs[f.Depth])
		}
		if err != nil {
			failed(err)
		}
		return nil
	}
	if err := w.From(from); err != nil {
		failed(err)
	}
	return ok
}

// outside refuses to copy a directory into itself, which would never end.
func outside(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil || !info.IsDir() {
		return nil // other errors have their place
	}
	source, err1 := realpath.Resolve(from, realpath.ExistAll)
	target, err2 := realpath.Resolve(to, realpath.ExistNothing)
	if errors.Join(err1, err2) == nil && strings.HasPrefix(target+"/", strings.TrimSuffix(source, "/")+"/") {
		return fmt.Errorf("cannot copy directory %s into itself, %s", from, to)
	}
	return nil
}

func (c *Copier) directory(stat *unix.Stat_t, to string) (made bool, err error) {
	// Until it is whole, nobody else may write into it, and we must be able to.
	err = unix.Mkdir(to, stat.Mode&^c.umask&0o755|0o700)
	if errors.Is(err, unix.EEXIST) {
		if info, err := os.Stat(to); err != nil || !info.IsDir() {
			return false, fmt.Errorf("cannot overwrite non-directory %s with a directory", to)
		}
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot create directory %s: %w", to, err)
	}
	return true, nil
}

// file copies what is not a directory. Nothing can be in the way in a directory that is new.
func (c *Copier) file(f *tree.File, stat *unix.Stat_t, to string, isInNewDirectory bool) (err error) {
	there, proceed := false, true
	if !isInNewDirectory {
		there, proceed, err = c.mayWrite(f, stat, to)
	}
	if err != nil || !proceed {
		return err
	}
	first, linked := c.links[identityOf(stat)]
	var create func() error // makes what can only be made where nothing is
	switch kind := f.Kind(); {
	case linked:
		create = func() error { return unix.Link(first, to) }
	case c.Instead != nil && kind != unix.S_IFLNK:
		linked = true
		create = func() error { return c.Instead(f.Path, to) }
	case kind == unix.S_IFLNK:
		create = func() error { return copyLink(f, to) }
	case kind != unix.S_IFREG && c.Recursive:
		create = func() error { return unix.Mknod(to, stat.Mode&^c.umask, int(stat.Rdev)) }
	}
	if there && (create != nil || c.Unlink) {
		if err := os.Remove(to); err != nil {
			return plain("replace", to, err)
		}
	}
	if create == nil {
		return c.regular(f, stat, to, there && !c.Unlink)
	}
	if err := create(); err != nil {
		return plain("create", to, err)
	}
	if linked {
		c.tell(f, to)
		return nil
	}
	var made unix.Stat_t
	if err := unix.Lstat(to, &made); err != nil {
		return plain("create", to, err)
	}
	c.note(f, stat, to, &made)
	return c.finish(pairByName(f, to), f, stat, to, true)
}

// note remembers a copy that has its contents.
func (c *Copier) note(f *tree.File, stat *unix.Stat_t, to string, made *unix.Stat_t) {
	c.tell(f, to)
	c.made[identityOf(made)] = true
	if c.Keep.HardLinks {
		c.links[identityOf(stat)] = to
	}
}

func (c *Copier) tell(f *tree.File, to string) {
	if c.Copied != nil {
		c.Copied(f.Path, to)
	}
}

// mayWrite looks at what is where the copy shall be.
func (c *Copier) mayWrite(f *tree.File, stat *unix.Stat_t, to string) (there, proceed bool, err error) {
	var link, old, source unix.Stat_t
	if unix.Lstat(to, &link) != nil {
		return false, true, nil // what else is wrong comes out when the file is made
	}
	isLink := link.Mode&unix.S_IFMT == unix.S_IFLNK
	replaces := c.Unlink || c.Instead != nil || f.Kind() == unix.S_IFLNK || f.Kind() != unix.S_IFREG && c.Recursive
	if unix.Stat(to, &old) != nil {
		if !replaces {
			return true, false, fmt.Errorf("cannot write %s: it is a dangling symlink; remove it first", to)
		}
		old = link
	}
	if unix.Fstatat(f.Dir, f.Name, &source, 0) != nil {
		source = *stat
	}
	twoLinks := f.Kind() == unix.S_IFLNK && isLink && identityOf(stat) != identityOf(&link)
	var entry unix.Stat_t
	isDirect := unix.Fstatat(f.Dir, f.Name, &entry, unix.AT_SYMLINK_NOFOLLOW) == nil && entry.Mode&unix.S_IFMT != unix.S_IFLNK
	unlinksOnlyLink := c.Unlink && isLink && isDirect
	switch {
	case old.Mode&unix.S_IFMT == unix.S_IFDIR && !(isLink && replaces):
		return true, false, fmt.Errorf("cannot overwrite directory %s with non-directory %s", to, f.Path)
	case c.Instead != nil && identityOf(&link) == identityOf(&source):
		return true, false, nil // linked already
	case identityOf(&source) == identityOf(&old) && !twoLinks && !unlinksOnlyLink:
		return true, false, fmt.Errorf("cannot copy %s to %s: they are the same file", f.Path, to)
	case c.made[identityOf(&link)], isLink && !replaces && c.made[identityOf(&old)]:
		return true, false, fmt.Errorf("refusing to overwrite just-created %s with %s", to, f.Path)
	}
	return true, c.Replace == nil || c.Replace(f.Path, to, &old, stat), nil
}

func copyLink(f *tree.File, to string) error {
	target := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(f.Dir, f.Name, target)
	if err != nil {
		return err
	}
	return unix.Symlink(string(target[:n]), to)
}

// plain says what failed without what package os says before the reason.
func plain(verb, path string, err error) error {
	var pathErr *os.PathError
	var linkErr *os.LinkError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &pathErr):
		err = pathErr.Err
	case errors.As(err, &linkErr):
		err = linkErr.Err
	}
	return fmt.Errorf("cannot %s %s: %w", verb, path, err)
}
