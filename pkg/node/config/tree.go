package config

import (
	"errors"
	"io/fs"
	"path"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
)

// A localTree is one entry of Butane's storage.trees.
type localTree struct {
	*loader
	storage, spec *node
	dir           string // below the files directory
	files         fs.FS  // of dir
}

// expandTree adds the files and links of a local directory. An entry that the config lists
// as well keeps its own attributes.
func (l *loader) expandTree(storage, spec *node) {
	if spec.Get("local") == nil {
		l.Errorf(spec.At, "local is missing")
		return
	}
	l.onlyKeys(spec, "local", "path", "user", "group", "file_mode", "dir_mode")
	dir, ok := l.localPath(spec.Get("local"))
	if !ok {
		return
	}
	files, err := fs.Sub(l.Files, dir)
	if err == nil {
		err = fs.WalkDir(files, ".", localTree{l, storage, spec, dir, files}.add)
	}
	if err != nil {
		l.Errorf(spec.At, "cannot read %s: %v", dir, err)
	}
}

func (t localTree) add(name string, entry fs.DirEntry, err error) error {
	if err != nil {
		return err
	}
	destination := path.Join("/", t.Text(t.spec.Get("path")), name)
	switch {
	case entry.IsDir():
		t.addDirectory(destination)
		return nil
	case name == ".":
		return errors.New("not a directory")
	case entry.Type() == fs.ModeSymlink:
		target, err := fs.ReadLink(t.files, name)
		t.setContent(t.entry("links", destination), "target", t.spec.NewScalar(filepath.ToSlash(target)))
		return err
	}
	info, err := entry.Info()
	if err != nil {
		return err
	}
	file := t.entry("files", destination)
	t.setContent(file, "contents", t.spec.NewMap().Set("local", t.spec.NewScalar(path.Join(t.dir, name))))
	setDefault(file, "mode", t.spec.Get("file_mode"))
	if hostfile.Mode(t.files, name, info)&0o111 != 0 {
		setDefault(file, "mode", t.spec.NewScalar("0755"))
	}
	return nil
}

// addDirectory lists a directory only if the tree sets an attribute of it.
func (t localTree) addDirectory(destination string) {
	mode := t.spec.Get("dir_mode")
	if mode == nil && t.spec.Get("user").Empty() && t.spec.Get("group").Empty() {
		return
	}
	if destination == "/" || destination == "/usr" { // on the way to /etc and /usr/local
		t.Warnf(t.spec.At, "%s is read-only, and keeps its owner and mode", destination)
		return
	}
	setDefault(t.entry("directories", destination), "mode", mode)
}

// entry returns the config's own entry for a path, or else a new one with the tree's owner.
func (t localTree) entry(list, destination string) *node {
	before := len(t.Items(t.storage.Get(list)))
	entry := findOrAdd(t.storage, list, "path", t.spec.NewScalar(destination))
	if len(t.Items(t.storage.Get(list))) > before {
		entry.Set("user", t.spec.Get("user")).Set("group", t.spec.Get("group"))
	}
	return entry
}

func (t localTree) setContent(entry *node, key string, content *node) {
	if own := entry.Get(key); !own.Empty() {
		t.Errorf(own.At, "%s also comes from %s", entry.Get("path").Text, t.spec.At.Key)
	}
	entry.Set(key, content)
}

func setDefault(n *node, key string, value *node) {
	if n.Get(key) == nil {
		n.Set(key, value)
	}
}
