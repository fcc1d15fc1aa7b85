package installer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// FromRepository downloads a release into temporary files, and verifies it as a node does.
func FromRepository(ctx context.Context, location string, o release.DownloadOptions) (*Source, error) {
	dir, err := os.MkdirTemp("", "corebox-release")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the files that are needed stay open
	chosen, err := release.Download(ctx, location, dir, o)
	if err != nil {
		return nil, err
	}
	s := &Source{Version: chosen.Image.Version}
	s.slot.Hash, err = verity.ParseHash(chosen.Image.RootHash)
	if err == nil {
		err = s.openSlotDir(dir)
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("cannot use release %s: %w", s.Version, err)
	}
	return s, nil
}

func (s *Source) openSlotDir(dir string) error {
	root, err := s.file(filepath.Join(dir, "root.erofs"))
	if err != nil {
		return err
	}
	tree, err := s.file(filepath.Join(dir, "root.verity"))
	if err != nil {
		return err
	}
	if err := s.setSlot(root, tree); err != nil {
		return err
	}
	kernel, err := os.ReadFile(filepath.Join(dir, "corebox.efi"))
	if err != nil {
		return err
	}
	loader, err := os.ReadFile(filepath.Join(dir, "loader.efi"))
	if err != nil {
		return err
	}
	s.esp = layout.BootFiles(loader, layout.Kernel(s.Version, kernel))
	return s.readGRUB()
}

// readGRUB takes the bootloader for a BIOS from the root, if that has one.
func (s *Source) readGRUB() error {
	root, err := erofs.Open(s.slot.Root)
	if err == nil {
		s.grub, err = fs.ReadFile(root, layout.GRUBPath)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read the boot loader for a BIOS: %w", err)
	}
	s.bios = s.grub != nil && !HasUEFI()
	return nil
}

// OfferedExtensions returns the names of the extensions that the version to install has.
func (s *Source) OfferedExtensions() ([]string, error) {
	root, err := erofs.Open(s.slot.Root)
	if err != nil {
		return nil, fmt.Errorf("cannot read the image's extensions: %w", err)
	}
	catalog, err := extension.ReadCatalog(root)
	return catalog.Names(), err
}
