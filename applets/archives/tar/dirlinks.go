package tar

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// extractThroughLinks is --keep-directory-symlink. The archive's own links are made LAST, so that
// every symlink that is followed is one that the user had.
func (t *tool) extractThroughLinks(h *tar.Header, content io.Reader) (err error) {
	if name, _ := archive.Clean(h.Name); name == "." && h.Typeflag != tar.TypeDir {
		return archive.ErrOutside // it would replace the destination
	}
	h.Name, err = t.locate(h.Name)
	if err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeLink:
		h.Linkname, err = t.locate(h.Linkname)
		if err != nil {
			return err
		}
		fallthrough
	case tar.TypeSymlink:
		t.links = append(t.links, h)
		return nil
	case tar.TypeDir:
		if resolve(h.Name) != h.Name && cli.IsDirectory(h.Name) {
			return nil
		}
	}
	t.links = slices.DeleteFunc(t.links, func(earlier *tar.Header) bool { return earlier.Name == h.Name })
	return t.atRoot.Add(h, content)
}

// locate returns a member's absolute path, whose directories are no symlinks.
func (t *tool) locate(member string) (string, error) {
	name, err := archive.Clean(member)
	if err != nil {
		return "", err
	}
	dir := t.dir
	if t.absolute && filepath.IsAbs(member) {
		dir = "/"
	}
	if !filepath.IsAbs(dir) {
		here, err := unix.Getwd() // os.Getwd may have symlinks, which would change the meaning of ".."
		if err != nil {
			return "", err
		}
		dir = filepath.Join(here, dir)
	}
	return filepath.Join(resolve(filepath.Join(dir, filepath.Dir(name))), filepath.Base(name)), nil
}

// resolve follows the symlinks in the part of an absolute path that exists.
func resolve(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		return resolved
	}
	if name == "/" {
		return name
	}
	return filepath.Join(resolve(filepath.Dir(name)), filepath.Base(name))
}

func (t *tool) makeLinks() {
	for _, h := range t.links {
		if isBelowSymlink(h.Name) || h.Typeflag == tar.TypeLink && isBelowSymlink(h.Linkname) {
			t.checkExtracted(h.Name, errors.New("its path leads through a symlink of the archive"))
			continue
		}
		t.checkExtracted(h.Name, t.atRoot.Add(h, nil))
	}
}

func isBelowSymlink(name string) bool {
	for dir := filepath.Dir(name); dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Readlink(dir); err == nil {
			return true
		}
	}
	return false
}
