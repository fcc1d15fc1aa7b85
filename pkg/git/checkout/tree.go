package checkout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/standin"
)

const (
	maxName = 255
	maxPath = 1024
)

// A writer writes one commit's files. It counts them itself, because a small tree can name one object very often.
type writer struct {
	objects *snapshot
	root    *os.Root
	files   int
	bytes   int64
	links   []string
	// unusable has the submodules, the links that lead out of the repository, and the files that cannot be converted.
	unusable []invalid
	// omitted has the large files that were not fetched, by their paths.
	omitted map[string]file
}

// A file is an entry of a tree, with the rules of the .gitattributes above it.
type file struct {
	object.TreeEntry
	rules []rule
}

func writeTree(ctx context.Context, objects *snapshot, tree plumbing.Hash, dir, applied string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // each file was closed
	w := writer{objects: objects, root: root, omitted: map[string]file{}}
	if err := w.writeDir(ctx, ".", tree, builtInRules); err != nil {
		return err
	}
	for _, name := range w.links { // a link may lead through others, so all of them exist by now
		if _, err := root.Stat(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			w.unusable = append(w.unusable, invalid{name, errors.New("this link leads out of the repository, or to no file")})
		}
	}
	if err := w.blockUnusable(applied); err != nil {
		return err
	}
	if info, err := root.Stat(cmp.Or(applied, ".")); err != nil || !info.IsDir() {
		return invalid{applied, errors.New("the commit has no such directory")}
	}
	if err := w.writeNeeded(ctx, cmp.Or(applied, ".")); err != nil {
		return err
	}
	return w.blockUnusable(applied)
}

// blockUnusable refuses an unusable entry in the directory that is applied. Elsewhere each becomes a link to itself, so that
// only a config that uses it fails.
func (w *writer) blockUnusable(applied string) error {
	for _, entry := range w.unusable {
		if applied == "" || isWithin(entry.file, applied) || isWithin(applied, entry.file) {
			return entry
		}
		if err := w.root.RemoveAll(entry.file); err != nil {
			return err
		}
		if err := w.root.Symlink(path.Base(entry.file), entry.file); err != nil {
			return err
		}
	}
	w.unusable = nil
	return nil
}

func isWithin(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }

func (w *writer) writeDir(ctx context.Context, dir string, id plumbing.Hash, rules []rule) error {
	tree, err := object.GetTree(w.objects, id)
	if err != nil {
		return invalid{dir, fmt.Errorf("cannot read this directory: %w", err)}
	}
	own, err := w.rulesIn(ctx, dir, tree)
	if err != nil {
		return err
	}
	if len(own) > 0 {
		rules = slices.Concat(rules, own)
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
		if err := w.writeEntry(ctx, name, file{entry, rules}); err != nil {
			return err
		}
	}
	return nil
}

// rulesIn reads the .gitattributes of a directory. As in git, a link does not count.
func (w *writer) rulesIn(ctx context.Context, dir string, tree *object.Tree) ([]rule, error) {
	entry, exists := lists.Find(tree.Entries, func(e object.TreeEntry) bool { return e.Name == ".gitattributes" })
	if !exists || !entry.Mode.IsRegular() && entry.Mode != filemode.Executable {
		return nil, nil
	}
	if err := w.objects.fetch(ctx, []plumbing.Hash{entry.Hash}, maxBytes-w.bytes); err != nil {
		return nil, err
	}
	text, err := w.read(path.Join(dir, entry.Name), entry.Hash)
	return parseRules(dir, string(text)), err
}

func isName(name string) bool {
	isSpecial := name == "" || name == "." || name == ".." || strings.EqualFold(name, ".git")
	return !isSpecial && len(name) <= maxName && !strings.Contains(name, "/")
}

// writeEntry sets each mode itself, because a config's digest must not depend on the umask.
func (w *writer) writeEntry(ctx context.Context, name string, entry file) error {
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
		return w.writeDir(ctx, name, entry.Hash, entry.rules)
	}
	if w.objects.lacks(entry.Hash) {
		w.omitted[name] = entry
		return w.root.WriteFile(name, []byte(standin.Omitted), 0o644)
	}
	content, err := w.read(name, entry.Hash)
	if err != nil {
		return err
	}
	if entry.Mode == filemode.Symlink {
		w.links = append(w.links, name)
		return w.root.Symlink(string(content), name)
	}
	size := len(content)
	content, err = convert(content, entry.Hash, attributesOf(name, entry.rules))
	if err != nil {
		w.unusable = append(w.unusable, invalid{name, err})
		return nil
	}
	w.bytes += int64(len(content) - size)
	if w.bytes > maxBytes {
		return errUnpacked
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
