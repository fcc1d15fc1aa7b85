// Package liveimage derives the live image of a release from that release's own parts, and makes
// the ISO and the network boot files of it. The image builder, `corebox live` and a boot server use
// it; none of it needs root, except Running. See docs/adr/0058-live-boot.md.
package liveimage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

// The files that firmware and iPXE fetch.
const (
	EFI    = "live.efi"
	Script = "boot.ipxe"
	kernel = "vmlinuz"
	initrd = "initrd"
)

// Names lists what a boot server serves, all in one directory.
func Names() []string { return []string{EFI, Script, kernel, initrd, live.Root, live.Tree, live.UKI} }

// Files are the live image of one release, and the release itself.
type Files struct {
	Version string
	Arch    arch.Arch

	efi             image
	root, tree, uki *io.SectionReader
	grub            []byte                       // see Release.GRUB
	extensions      map[string]*io.SectionReader // by their names on the ISO
	release         []func()
}

// Open opens a release's ISO, or its directory of network boot files.
func Open(path string) (*Files, error) {
	f := new(Files)
	if err := f.open(path); err != nil {
		f.Close()
		return nil, fmt.Errorf("cannot use %s: %w", path, err)
	}
	return f, nil
}

func (f *Files) open(path string) error {
	parts, err := f.openParts(path)
	if err != nil {
		return err
	}
	for _, name := range []string{EFI, live.Root, live.Tree, live.UKI} {
		if parts[name] == nil {
			return fmt.Errorf("it has no file %s", name)
		}
		if _, err := parts[name].ReadAt(make([]byte, 1), parts[name].Size()-1); err != nil {
			return fmt.Errorf("its file %s is truncated", name)
		}
	}
	if err := checkSizes(parts); err != nil {
		return err
	}
	f.root, f.tree, f.uki = parts[live.Root], parts[live.Tree], parts[live.UKI]
	if err := f.setImage(parts[EFI]); err != nil {
		return err
	}
	for name, part := range parts {
		if filepath.Ext(name) == ".raw" {
			f.AddExtension(name, part)
		}
	}
	f.grub, err = readGRUB(parts)
	return err
}

func (f *Files) openParts(path string) (map[string]*io.SectionReader, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	if !info.IsDir() {
		whole, err := f.openFile(path)
		if err != nil {
			return nil, err
		}
		return live.ReadISO(whole)
	}
	parts := map[string]*io.SectionReader{}
	for _, name := range Names() {
		parts[name], err = f.openFile(filepath.Join(path, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return parts, nil
}

func (f *Files) openFile(path string) (*io.SectionReader, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	f.release = append(f.release, func() { _ = file.Close() })
	size, err := file.Seek(0, io.SeekEnd) // also of a CD drive
	return io.NewSectionReader(file, 0, size), err
}

// setImage takes the version and the architecture from the live image.
func (f *Files) setImage(efi *io.SectionReader) (err error) {
	f.efi, err = parseImage(efi)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", EFI, err)
	}
	var known bool
	f.Arch, known = arch.OfEFI(efi)
	if !known {
		return fmt.Errorf("%s is for an unknown architecture", EFI)
	}
	for line := range strings.Lines(f.efi.osRelease) {
		if value, ok := strings.CutPrefix(line, "VERSION_ID="); ok {
			f.Version = strings.Trim(value, "\"\n")
		}
	}
	return nil
}

// AddExtension puts an extension's image on the ISO, as the first 16 digits of its SHA-256 and ".raw".
func (f *Files) AddExtension(name string, image *io.SectionReader) {
	if f.extensions == nil {
		f.extensions = map[string]*io.SectionReader{}
	}
	f.extensions[name] = image
}

// Close releases the files. Their readers end with it.
func (f *Files) Close() {
	for _, release := range f.release {
		release()
	}
}

// Open returns one of Names, made for a boot. Calls may run concurrently, and copy nothing large.
func (f *Files) Open(name string, b Boot) (*io.SectionReader, error) {
	switch name {
	case EFI:
		arguments, err := b.arguments(live.FromDHCP)
		if err != nil {
			return nil, err
		}
		return f.efi.with(arguments)
	case Script:
		return f.script(b)
	case kernel:
		return f.efi.section(f.efi.linux), nil
	case initrd:
		return f.efi.section(f.efi.initrd), nil
	case live.Root:
		return reopen(f.root), nil
	case live.Tree:
		return reopen(f.tree), nil
	case live.UKI:
		return reopen(f.uki), nil
	}
	return nil, fs.ErrNotExist
}

// script returns an iPXE script that works with a BIOS and with UEFI.
func (f *Files) script(b Boot) (*io.SectionReader, error) {
	arguments, err := b.arguments("${cwduri}") // the script's own directory
	if err != nil {
		return nil, err
	}
	if b.MAC == "" {
		arguments = append(arguments, live.CardParameter+"=01-${netX/mac:hexhyp}")
	}
	line, err := f.efi.commandLine(arguments)
	if err != nil {
		return nil, err
	}
	return inMemory(fmt.Appendf(nil, "#!ipxe\nkernel %s initrd=%s %s\ninitrd %[2]s\nboot\n", kernel, initrd, line)), nil
}

func reopen(r *io.SectionReader) *io.SectionReader { return io.NewSectionReader(r, 0, r.Size()) }

func inMemory(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}
