package unitset

import (
	"io/fs"
	"path"
)

// A disk is a node's root, of which each part is read once. Its paths are absolute, and have no link among their parents.
type disk struct {
	root  fs.FS
	dirs  map[string]map[string]fs.DirEntry
	links map[string]string
	files map[string][]byte
}

func newDisk(root fs.FS) disk {
	return disk{root, map[string]map[string]fs.DirEntry{}, map[string]string{}, map[string][]byte{}}
}

// entries returns those of a directory by name. One that cannot be read is empty, as it is for systemd.
func (d disk) entries(dir string) map[string]fs.DirEntry {
	if d.dirs[dir] == nil {
		d.dirs[dir] = map[string]fs.DirEntry{}
		found, _ := fs.ReadDir(d.root, path.Join(".", dir))
		for _, e := range found {
			d.dirs[dir][e.Name()] = e
		}
	}
	return d.dirs[dir]
}

// typeOf returns fs.ModeIrregular for what is absent. It lists no directory for that, because a unit may name a huge one.
func (d disk) typeOf(name string) fs.FileMode {
	if entries, isListed := d.dirs[path.Dir(name)]; !isListed {
		if info, err := fs.Lstat(d.root, name[1:]); err == nil {
			return info.Mode().Type()
		}
	} else if e := entries[path.Base(name)]; e != nil {
		return e.Type()
	}
	return fs.ModeIrregular
}

// readLink returns "" for anything but a link.
func (d disk) readLink(name string) string {
	if _, isKnown := d.links[name]; !isKnown && d.typeOf(name) == fs.ModeSymlink {
		d.links[name], _ = fs.ReadLink(d.root, name[1:])
	}
	return d.links[name]
}

func (d disk) readFile(name string) (text []byte, err error) {
	if text, isKnown := d.files[name]; isKnown {
		return text, nil
	}
	if !d.typeOf(name).IsRegular() { // a FIFO would block
		return nil, fs.ErrNotExist
	}
	if text, err = fs.ReadFile(d.root, name[1:]); err == nil {
		d.files[name] = text
	}
	return text, err
}
