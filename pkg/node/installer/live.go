package installer

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

// openLiveKernel is openKernel for a live node, whose init has fetched and verified the release's UKI.
func (s *Source) openLiveKernel() error {
	manifest, err := live.ReadManifest(filepath.Join(live.Dir, live.ManifestName))
	if err != nil {
		return err
	}
	kernel, err := os.ReadFile(filepath.Join(live.Dir, live.UKI))
	if err != nil {
		return fmt.Errorf("cannot read the release's kernel: %w", err)
	}
	loader, err := os.ReadFile("/" + arch.Host().Loader())
	if err != nil {
		return fmt.Errorf("cannot read the boot loader: %w", err)
	}
	s.grub, err = os.ReadFile("/" + layout.GRUBPath)
	if err != nil && arch.Host().HasBIOS() {
		return fmt.Errorf("cannot read the boot loader for a BIOS: %w", err)
	}
	s.Version, s.bios = manifest.Version, !HasUEFI()
	s.esp = layout.BootFiles(loader, layout.Kernel(s.Version, kernel))
	if err := s.addCarried(os.DirFS(live.ESPDir)); err != nil {
		return fmt.Errorf("cannot read the settings to install: %w", err)
	}
	s.extensions, err = extension.ReadCatalog(os.DirFS("/"))
	return err
}

// extensionFiles returns the intact images of the ISO, for the ESP, so that the installed node needs
// no network for them. It fetches any other, and says so if it cannot.
func (s *Source) extensionFiles() (files []fat.File) {
	for _, e := range s.extensions {
		data := bytes.NewBuffer(make([]byte, 0, e.Size))
		if extension.FromMedium(e, func(image io.Reader) error { return e.Copy(data, image) }) == nil {
			files = append(files, fat.File{Path: extension.ESPDir + "/" + e.StoredName(), Data: data.Bytes()})
		}
	}
	return files
}

// HasUEFI reports whether this host was started by UEFI firmware.
func HasUEFI() bool {
	_, err := os.Stat(esp.Vars)
	return err == nil
}

// Parts returns the slot as it was released. The readers are valid until Close.
func (s *Source) Parts() (root, tree *io.SectionReader, uki []byte) {
	name := layout.Kernel(s.Version, nil).Path
	kernel := slices.IndexFunc(s.esp, func(f fat.File) bool { return f.Path == name })
	return s.slot.Root, s.slot.Tree, s.esp[kernel].Data
}
