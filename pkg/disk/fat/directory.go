package fat

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const maxDirectory = 65536 * entry // bytes; the format's own limit

// A directory is one as it is on the device.
type directory struct {
	contents
	raw     []byte
	entries []Entry // with "." and ".."
}

func (f *FS) load(first uint32) (directory, error) {
	d := directory{contents: contents{f, f.chain(first, maxDirectory)}}
	d.raw = make([]byte, d.size())
	if _, err := d.ReadAt(d.raw, 0); err != nil {
		return d, fmt.Errorf("cannot read a directory: %w", err)
	}
	for i := 0; i < len(d.raw) && d.raw[i] != 0; i += entry {
		e := Entry{raw: [entry]byte(d.raw[i:]), at: d.locate(int64(i))}
		if e.raw[0] == deleted || e.raw[11]&isLabel != 0 { // parts of long names have that bit too
			continue
		}
		e.Name = e.longName(d.raw[:i])
		e.stored = e.Name
		d.entries = append(d.entries, e)
	}
	return d, nil
}

func (f *FS) openDir(name string) (Entry, directory, error) {
	e, err := f.Stat(name)
	if err != nil {
		return e, directory{}, err
	}
	if !e.IsDir() || len(f.chain(e.first(), 1)) == 0 {
		return e, directory{}, fmt.Errorf("cannot open %s: it is not a directory, or it is damaged", name)
	}
	d, err := f.load(e.first())
	return e, d, err
}

// Stat looks up a path with slashes, ignoring case. The error wraps fs.ErrNotExist when
// there is no such file.
func (f *FS) Stat(name string) (Entry, error) {
	if name = path.Clean("/" + name); name == "/" {
		return newEntry("", isFolder, f.root, 0), nil
	}
	entries, err := f.ReadDir(path.Dir(name))
	if err != nil {
		return Entry{}, err
	}
	if e, found := lists.Find(entries, func(e Entry) bool { return e.Is(path.Base(name)) }); found {
		return e, nil
	}
	return Entry{}, fmt.Errorf("cannot open %s: %w", name, fs.ErrNotExist)
}

// ReadDir lists a directory in its stored order, without "." and "..".
func (f *FS) ReadDir(name string) ([]Entry, error) {
	_, d, err := f.openDir(name)
	return slices.DeleteFunc(d.entries, Entry.isDot), err
}

// WriteDir replaces the whole listing of a directory other than the root: any number of
// files are added, renamed and removed in one atomic step. Repair frees removed files.
//
// A change within one sector is written in place. For any other the directory is written
// to new clusters, and the one sector that points to it is switched.
//
// The LAST entry gets space in its sector for three more of its size. Firmware renames a
// file by deleting its entry and appending one, which a power cut then cannot tear.
func (f *FS) WriteDir(name string, entries []Entry) error {
	self, old, err := f.openDir(name)
	if err != nil {
		return err
	}
	if self.first() == f.root {
		return errors.New("cannot replace the root directory")
	}
	parent, err := f.Stat(name + "/..")
	if err != nil {
		return err
	}
	b, err := encodeDir(entries, f.dotDot(parent.first()))
	if err != nil {
		return err
	}
	if len(b) > maxDirectory {
		return fmt.Errorf("cannot store %d files in %s", len(entries), name)
	}
	if err := f.replace(self, old, f.placed(b, self.first())); err != nil {
		return fmt.Errorf("cannot write the directory %s: %w", name, err)
	}
	f.unlisted = slices.DeleteFunc(f.unlisted, func(stored Entry) bool {
		return slices.ContainsFunc(entries, func(e Entry) bool { return e.first() == stored.first() })
	})
	return nil
}

func (f *FS) replace(self Entry, old directory, b []byte) error {
	if len(b) == len(old.raw) {
		switch changed := differing(old.raw, b); len(changed) {
		case 0:
			return nil
		case 1:
			if err := f.flush(); err != nil { // new files get their clusters BEFORE their names
				return err
			}
			if _, err := old.WriteAt(b[changed[0]:][:atomicUnit], int64(changed[0])); err != nil {
				return err
			}
			return f.dev.Sync()
		}
	}
	if err := f.attach(self, b); err != nil {
		return err
	}
	u, err := f.relink()
	if err != nil {
		return err
	}
	for _, c := range old.clusters {
		if !u.reached[c] {
			f.link(c, 0)
		}
	}
	return f.flush()
}

// attach writes a directory to new clusters and THEN points its entry at them.
func (f *FS) attach(self Entry, b []byte) error {
	clusters, err := f.allocate(int64(len(b)))
	if err != nil {
		return err
	}
	c, b := contents{f, clusters}, f.placed(b, clusters[0])
	if _, err := c.WriteAt(b, 0); err != nil {
		return err
	}
	if err := f.flush(); err != nil {
		return err
	}
	back := make([]byte, len(b))
	if _, err := c.ReadAt(back, 0); err != nil {
		return err
	}
	if !slices.Equal(b, back) {
		return errors.New("the disk does not return what was written")
	}
	return f.point(self, clusters[0])
}

// placed pads a directory to whole clusters and points its "." at the first.
func (f *FS) placed(b []byte, first uint32) []byte {
	self := newEntry(".", isFolder, first, 0)
	return slices.Concat(self.raw[:], b[entry:], make([]byte, int(roundUp(int64(len(b)), f.clusterSize))-len(b)))
}

// dotDot is what ".." holds in the children of the directory at cluster c.
func (f *FS) dotDot(c uint32) uint32 {
	if c == f.root {
		return 0
	}
	return c
}

// mkdirAll makes directories with short names only: a single entry is added atomically.
func (f *FS) mkdirAll(name string) error {
	if _, err := f.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	e := newEntry(path.Base(name), isFolder, 0, 0)
	if copy(e.raw[:], new(node).alias(strings.ToUpper(e.Name))); !e.Is(e.shortName()) {
		return fmt.Errorf("cannot create the directory %s: its name does not fit 8.3", name)
	}
	if e.Name == strings.ToLower(e.Name) {
		e.raw[12] = lowerBase | lowerExt
	}
	if err := f.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	parent, d, err := f.openDir(path.Dir(name))
	if err != nil {
		return err
	}
	b, err := encodeDir(nil, f.dotDot(parent.first()))
	if err != nil {
		return err
	}
	for i := 0; i < len(d.raw); i += entry {
		if d.raw[i] == 0 || d.raw[i] == deleted {
			e.at = d.locate(int64(i))
			return f.attach(e, b)
		}
	}
	return fmt.Errorf("cannot create the directory %s: its parent has no free entry", name)
}
