package checkout

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/storer"
)

const (
	maxName = 255
	maxPath = 1024
)

// A writer writes one commit's files. It counts them itself, because a small tree can name one object very often.
type writer struct {
	objects storer.EncodedObjectStorer
	root    *os.Root
	files   int
	bytes   int64
	links   []string
	// unusable has the submodules, and the links that lead out of the repository.
	unusable []invalid
}

// writeTree refuses a submodule or a link that leaves the repository, if it is in the directory that is applied. Elsewhere each
// becomes a link to itself, so that only a config that uses it fails.
func writeTree(objects storer.EncodedObjectStorer, tree plumbing.Hash, dir, applied string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // each file was closed
	w := writer{objects: objects, root: root}
	if err := w.writeDir(".", tree); err != nil {
		return err
	}
	for _, name := range w.links { // a link may lead through others, so all of them exist by now
		if _, err := root.Stat(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			w.unusable = append(w.unusable, invalid{name, errors.New("this link leads out of the repository, or to no file")})
		}
	}
	for _, entry := range w.unusable {
		if applied == "" || isWithin(entry.file, applied) || isWithin(applied, entry.file) {
			return entry
		}
		if err := root.RemoveAll(entry.file); err != nil {
			return err
		}
		if err := root.Symlink(path.Base(entry.file), entry.file); err != nil {
			return err
		}
	}
	if info, err := root.Stat(cmp.Or(applied, ".")); err != nil || !info.IsDir() {
		return invalid{applied, errors.New("the commit has no such directory")}
	}
	return nil
}

func isWithin(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }

func (w *writer) writeDir(dir string, id plumbing.Hash) error {
	tree, err := object.GetTree(w.objects, id)
	if err != nil {
		return invalid{dir, fmt.Errorf("cannot read this directory: %w", err)}
	}
	seen := map[string]bool{}
	for _, entry := range tree.Entries {
		name := path.Join(dir, entry.Name)
		if !isName(entry.Name) || seen[entry.Name] || len(name) > maxPath {
			return invalid{dir, fmt.Errorf("the name %.80q is invalid, too long, or there twice", entry.Name)}
		}
		seen[entry.Name] = true
		w.files++
		if w.files > maxFiles {
			return errTooMany
		}
		if err := w.writeEntry(name, entry); err != nil {
			return err
		}
	}
	return nil
}

func isName(name string) bool {
	isSpecial := name == "" || name == "." || name == ".." || strings.EqualFold(name, ".git")
	return !isSpecial && len(name) <= maxName && !strings.Contains(name, "/")
}

// writeEntry sets each mode itself, because a config's digest must not depend on the umask.
func (w *writer) writeEntry(name string, entry object.TreeEntry) error {
	switch entry.Mode {
	case filemode.Submodule:
		w.unusable = append(w.unusable, invalid{name, errors.New("submodules are not fetched; commit its files instead")})
		return nil
	case filemode.Dir:
		if err := w.root.Mkdir(name, 0o755); err != nil {
			return err
		}
		if err := w.root.Chmod(name, 0o755); err != nil {
			return err
		}
		return w.writeDir(name, entry.Hash)
	}
	content, err := w.read(name, entry.Hash)
	if err != nil {
		return err
	}
	if entry.Mode == filemode.Symlink {
		w.links = append(w.links, name)
		return w.root.Symlink(string(content), name)
	}
	mode := fs.FileMode(0o644)
	if entry.Mode == filemode.Executable {
		mode = 0o755
	}
	if err := w.root.WriteFile(name, content, mode); err != nil {
		return err
	}
	return w.root.Chmod(name, mode)
}

func (w *writer) read(name string, id plumbing.Hash) ([]byte, error) {
	blob, err := object.GetBlob(w.objects, id)
	if err != nil {
		return nil, invalid{name, fmt.Errorf("cannot read this file: %w", err)}
	}
	w.bytes += blob.Size
	if w.bytes > maxBytes {
		return nil, errUnpacked
	}
	content, err := blob.Reader()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(content)
}
