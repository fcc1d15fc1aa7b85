package bootdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// maxCopiedFile is far more than a bootloader or a config takes.
const maxCopiedFile = 32 << 20

// isCopied is false for what a commit writes, for what belongs to one disk, and for files in
// the root directory, which package fat cannot write.
func isCopied(dir string, e fat.Entry) bool {
	name := strings.ToLower(path.Join(dir, e.Name))
	own := []string{esp.Folder, esp.LastResortFile, generationFile, "loader/random-seed"}
	switch {
	case slices.ContainsFunc(own, func(other string) bool { return strings.EqualFold(name, other) }):
		return false
	case strings.HasPrefix(name, entriesDir+"/"+proposalPrefix):
		return false
	case e.IsDir():
		return true
	}
	return dir != "" && e.Size() <= maxCopiedFile
}

// copyFiles copies the bootloaders, their settings and the installer's config, each atomically.
func (c copier) copyFiles(dir string) error {
	entries, err := c.from.files.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name)
		switch {
		case !isCopied(dir, e):
		case e.IsDir() && c.canHold(name):
			err = c.copyFiles(name)
		case e.IsDir():
		default:
			err = c.copyFile(name)
		}
		if err != nil {
			return err
		}
	}
	if top, _, _ := strings.Cut(dir, "/"); strings.EqualFold(top, "loader") {
		return c.removeOthers(dir, entries)
	}
	return nil
}

// canHold reports whether the target has a directory, or package fat can make it.
func (c copier) canHold(dir string) bool {
	_, err := c.to.files.Stat(dir)
	name := path.Base(dir)
	isShort := len(name) <= 8 && !strings.ContainsAny(name, " .+")
	return err == nil || isShort
}

func (c copier) copyFile(name string) error {
	data, err := c.from.files.ReadFile(name, maxCopiedFile)
	if err == nil {
		err = c.to.files.WriteFile(name, data)
	}
	if err != nil {
		return fmt.Errorf("cannot copy %s: %w", name, err)
	}
	return nil
}

// removeOthers removes the entries and keys that were withdrawn from the source.
func (c copier) removeOthers(dir string, wanted []fat.Entry) error {
	return c.to.removeFiles(dir, func(e fat.Entry) bool {
		isWanted := slices.ContainsFunc(wanted, func(w fat.Entry) bool { return w.Is(e.Name) })
		return isCopied(dir, e) && !isWanted
	})
}

// removeFiles writes a directory only if it exists, and has something to remove.
func (v *view) removeFiles(dir string, obsolete func(fat.Entry) bool) error {
	entries, err := v.files.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(slices.Clone(entries), obsolete)
	if len(kept) == len(entries) {
		return nil
	}
	return v.files.WriteDir(dir, kept)
}
