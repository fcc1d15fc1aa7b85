package liveimage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/disk/extension"
)

// WriteSlot writes the slot directory that the files were derived from. It verifies the extensions,
// and leaves the root to payload.Describe.
func (f *Files) WriteSlot(dir string) error {
	root, err := erofs.Open(f.root)
	if err != nil {
		return fmt.Errorf("cannot read the root file system: %w", err)
	}
	loader, err := fs.ReadFile(root, f.Arch.Loader())
	if err != nil {
		return fmt.Errorf("cannot read the boot loader: %w", err)
	}
	catalog, err := extension.ReadCatalog(root)
	if err != nil {
		return err
	}
	files := map[string]io.Reader{
		"version": strings.NewReader(f.Version + "\n"), "roothash": strings.NewReader(f.rootHash() + "\n"),
		"root.erofs": reopen(f.root), "root.verity": reopen(f.tree), "corebox.efi": reopen(f.uki), "loader.efi": inMemory(loader),
	}
	for _, e := range catalog {
		image := f.extensions[e.StoredName()]
		if image == nil || !hasSum(image, e.SHA256) {
			return fmt.Errorf("the extension %s is missing or damaged", e.Name)
		}
		files["extensions/"+e.FileName()] = reopen(image)
	}
	for name, content := range files {
		if err := create(filepath.Join(dir, name), content); err != nil {
			return err
		}
	}
	return nil
}

func create(name string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}

func (f *Files) rootHash() string {
	for _, argument := range f.efi.arguments {
		if hash, found := strings.CutPrefix(argument, "roothash="); found {
			return hash
		}
	}
	return ""
}

func hasSum(data *io.SectionReader, want string) bool {
	sum := sha256.New()
	_, err := io.Copy(sum, reopen(data))
	return err == nil && fmt.Sprintf("%x", sum.Sum(nil)) == want
}
