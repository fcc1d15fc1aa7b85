package sdboot

import (
	"cmp"
	"debug/pe"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// maxText bounds configuration files and the text sections of an image.
const maxText = 64 << 10

// An Image is what the headers of an EFI program say.
type Image struct {
	Arch             arch.Arch
	SortKey, Version string      // from .osrel
	RootHash         verity.Hash // from .cmdline; zero without one
	CommandLine      string      // .cmdline
	BIOS             bool        // .osrel says that this version works when GRUB starts it
	Kernel           bool        // it has a .linux section
	// Err says why firmware would not load the program. systemd-boot does not check:
	// it picks a truncated image as long as .osrel can be read.
	Err error
}

// Inspect reads the headers of an EFI program.
func Inspect(r *io.SectionReader) Image {
	f, err := pe.NewFile(r)
	if err != nil {
		return Image{Err: fmt.Errorf("it is not an EFI program: %w", err)}
	}
	header, ok := f.OptionalHeader.(*pe.OptionalHeader64)
	architecture, known := arch.OfEFI(r)
	if !ok || !known || header.Subsystem != pe.IMAGE_SUBSYSTEM_EFI_APPLICATION {
		return Image{Err: errors.New("it is not an EFI program for x86-64 or arm64")}
	}
	release := settings(text(f, ".osrel"), "=")
	image := Image{
		Arch:        architecture,
		SortKey:     cmp.Or(release["IMAGE_ID"], release["ID"]),
		Version:     cmp.Or(release["IMAGE_VERSION"], release["VERSION"], release["VERSION_ID"], release["BUILD_ID"]),
		CommandLine: text(f, ".cmdline"),
		BIOS:        release["COREBOX_BIOS"] == "yes",
		Kernel:      f.Section(".linux") != nil,
	}
	image.RootHash = RootHash(image.CommandLine)
	signature := header.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY] // its address is a file offset
	end := int64(signature.VirtualAddress) + int64(signature.Size)
	for _, s := range f.Sections {
		end = max(end, int64(s.Offset)+int64(s.Size))
	}
	if end > r.Size() {
		image.Err = fmt.Errorf("it is truncated: it has %d of %d bytes", r.Size(), end)
	}
	return image
}

// InspectFile inspects a file on the ESP.
func InspectFile(files *fat.FS, file fat.Entry) Image {
	r, err := files.Reader(file)
	if err != nil {
		return Image{Err: err}
	}
	return Inspect(r)
}

// RootHash returns the last valid roothash= of a kernel command line, or zero.
func RootHash(cmdline string) (hash verity.Hash) {
	for parameter := range strings.FieldsSeq(cmdline) {
		if value, ok := strings.CutPrefix(parameter, "roothash="); ok {
			if h, err := verity.ParseHash(value); err == nil {
				hash = h
			}
		}
	}
	return hash
}

// text returns a section, or "" if it is missing or unreadable.
func text(f *pe.File, name string) string {
	s := f.Section(name)
	if s == nil {
		return ""
	}
	b := make([]byte, min(s.VirtualSize, s.Size, maxText))
	if _, err := io.ReadFull(s.Open(), b); err != nil {
		return ""
	}
	return strings.TrimRight(string(b), "\x00")
}

// settings parses lines of a key, one of the separators, and a value that may be quoted.
func settings(text, separators string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if i := strings.IndexAny(line, separators); i > 0 && line[0] != '#' {
			values[line[:i]] = strings.Trim(strings.TrimLeft(line[i:], separators), `"'`)
		}
	}
	return values
}
