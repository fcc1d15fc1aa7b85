package layer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	securejoin "github.com/cyphar/filepath-securejoin"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"
)

// Changes lists what a layer, in the form of overlayfs, changes of those below it, the
// topmost first.
func Changes(upper string, lower []string) ([]container.FilesystemChange, error) {
	list := []container.FilesystemChange{}
	err := filepath.WalkDir(upper, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it has never run, or has just removed this
		}
		if err != nil || path == upper {
			return err
		}
		name := path[len(upper):]
		kind := container.ChangeAdd
		switch {
		case gone(path):
			kind = container.ChangeDelete
		case Has(lower, name):
			kind = container.ChangeModify
		}
		list = append(list, container.FilesystemChange{Kind: kind, Path: name})
		if kind == container.ChangeModify && entry.IsDir() {
			list = append(list, hidden(upper, lower, name)...)
		}
		return nil
	})
	return list, err
}

// hidden lists what is gone from a folder because it, or one above it, was removed and made again.
func hidden(upper string, lower []string, folder string) (list []container.FilesystemChange) {
	for dir := folder; !isOpaque(upper + dir); dir = filepath.Dir(dir) {
		if dir == "/" {
			return nil
		}
	}
	seen := map[string]bool{}
	for _, dir := range lower {
		if real, _ := securejoin.SecureJoin(dir, folder); real != dir+folder { // a link would lead to the machine's files
			continue
		}
		entries, _ := os.ReadDir(dir + folder) // not every layer has it
		for _, entry := range entries {
			name := filepath.Join(folder, entry.Name())
			if _, err := os.Lstat(upper + name); err != nil && !seen[name] && Has(lower, name) {
				list, seen[name] = append(list, container.FilesystemChange{Kind: container.ChangeDelete, Path: name}), true
			}
		}
	}
	return list
}

// gone says whether a path is the device that hides a file of the layers below.
func gone(path string) bool {
	var info unix.Stat_t
	return unix.Lstat(path, &info) == nil && info.Mode&unix.S_IFMT == unix.S_IFCHR && info.Rdev == 0
}

// Has says whether layers, the topmost first, show a file of this name, which begins with "/".
func Has(lower []string, name string) bool { return Stat(lower, name) != nil }

// Stat returns what they show of it, or nil.
func Stat(lower []string, name string) *unix.Stat_t {
	for _, dir := range lower {
		var info unix.Stat_t
		if unix.Lstat(dir+name, &info) == nil {
			if gone(dir + name) {
				return nil
			}
			return &info
		}
		for parent := filepath.Dir(name); parent != "/"; parent = filepath.Dir(parent) {
			if gone(dir+parent) || isOpaque(dir+parent) {
				return nil
			}
		}
	}
	return nil
}

func isOpaque(dir string) bool {
	value := make([]byte, 1)
	n, err := unix.Lgetxattr(dir, opaqueXattr, value)
	return err == nil && n == 1 && value[0] == 'y'
}
