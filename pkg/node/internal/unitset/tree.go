package unitset

import (
	"io/fs"
	"maps"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// maxLinks ends a loop of symlinks, as in the kernel.
const maxLinks = 40

// A tree is a node's root with changes that have not been made. Its paths are absolute, and its links stay inside it.
type tree struct {
	disk    disk
	changed map[string]change.Entry
	dirs    map[string]string // remembers resolve
}

func newTree(d disk, changes []change.Change) tree {
	t := tree{disk: d, changed: map[string]change.Entry{}, dirs: map[string]string{"/": "/"}}
	for _, c := range changes {
		t.changed[c.Path] = c.New
		if c.New.Kind == change.Absent && d.typeOf(c.Path).IsDir() {
			delete(t.changed, c.Path) // it stays if it has other files
		}
	}
	return t
}

// readLink returns the absolute target of a link in a directory that is resolved, and "" for anything else.
func (t tree) readLink(name string) string {
	var target string
	if e, isChanged := t.changed[name]; !isChanged {
		target = t.disk.readLink(name)
	} else if e.Kind == change.Symlink {
		target = string(e.Data)
	}
	if target == "" || path.IsAbs(target) {
		return target
	}
	return path.Join(path.Dir(name), target)
}

// resolve follows all links in a path.
func (t tree) resolve(name string) string {
	for range maxLinks {
		name = path.Clean(name)
		if name == "/" {
			break
		}
		dir := path.Dir(name)
		if t.dirs[dir] == "" {
			t.dirs[dir] = dir // for a loop
			t.dirs[dir] = t.resolve(dir)
		}
		name = path.Join(t.dirs[dir], path.Base(name))
		target := t.readLink(name)
		if target == "" {
			break
		}
		name = target
	}
	return name
}

// ReadFile implements quadlet.Tree.
func (t tree) ReadFile(name string) ([]byte, error) {
	name = t.resolve(name)
	e, isChanged := t.changed[name]
	switch {
	case name == "/dev/null":
		return nil, nil
	case e.Kind == change.File:
		return e.Data, nil
	case e.Kind == change.HardLink:
		return t.ReadFile(string(e.Data))
	case isChanged:
		return nil, fs.ErrNotExist
	}
	return t.disk.readFile(name)
}

// ReadDir implements quadlet.Tree. It never fails.
func (t tree) ReadDir(dir string) ([]fs.DirEntry, error) {
	dir = t.resolve(dir)
	entries := maps.Clone(t.disk.entries(dir))
	for name, e := range t.changed {
		rest, isBelow := strings.CutPrefix(name, dir+"/")
		first, _, isDeeper := strings.Cut(rest, "/")
		switch {
		case !isBelow:
		case e.Kind != change.Absent:
			entries[first] = plannedEntry{first, isDeeper || e.Kind == change.Directory}
		case !isDeeper:
			delete(entries, first)
		}
	}
	return lists.InKeyOrder(entries), nil
}

// list returns the paths in a directory.
func (t tree) list(dir string) []string {
	entries, _ := t.ReadDir(dir)
	return lists.Map(entries, func(e fs.DirEntry) string { return path.Join(dir, e.Name()) })
}

// A plannedEntry is an fs.DirEntry of something that is not written yet.
type plannedEntry struct {
	name  string
	isDir bool
}

func (e plannedEntry) Name() string               { return e.name }
func (e plannedEntry) IsDir() bool                { return e.isDir }
func (e plannedEntry) Info() (fs.FileInfo, error) { return nil, fs.ErrNotExist }

func (e plannedEntry) Type() fs.FileMode {
	if e.isDir {
		return fs.ModeDir
	}
	return 0
}
