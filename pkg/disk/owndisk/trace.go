// Package owndisk tells a node's own disk from copies of it, and gives it IDs that no other copy
// of the image has. init and the preparation of a template use it. See
// docs/adr/0073-own-disk.md.
package owndisk

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// A Trace is what an ESP shows of the running boot. Both bootloaders count a boot on the ESP
// that they came from, and so that one differs from its copies.
type Trace int

// The traces of a boot.
const (
	Possible Trace = iota // it has counted this boot, or nothing can be said
	Absent                // the bootloader did NOT come from it
)

// A Boot is what the bootloader has told about itself.
type Boot struct {
	// Counted is the path to which systemd-boot has renamed the entry, or "". See CountedFile.
	Counted string
	GRUB    bool
	Root    verity.Hash
	Rescue  bool
	// Uncounted says that GRUB could not write to its disk. See GRUBFailedToCount.
	Uncounted bool
}

// CountedFile returns Boot.Counted from the EFI variables.
func CountedFile(vars fs.FS) string {
	const attributesSize = 4
	data, _ := fs.ReadFile(vars, "LoaderBootCountPath-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f") // absent if nothing was renamed
	var text []uint16
	for at := attributesSize; at+1 < len(data); at += 2 {
		text = append(text, binary.LittleEndian.Uint16(data[at:]))
	}
	return strings.Trim(strings.ReplaceAll(string(utf16.Decode(text)), `\`, "/"), "/\x00")
}

// GRUBFailedToCount returns Boot.Uncounted from the kernel command line.
func GRUBFailedToCount(commandLine string) bool {
	return slices.Contains(strings.Fields(commandLine), "corebox.uncounted")
}

// Trace reads the ESP of a disk.
func (b Boot) Trace(disk io.ReaderAt, partition gpt.Partition) Trace {
	files, err := fat.Open(readOnly{io.NewSectionReader(disk, partition.Start, partition.Size)}, partition.Size)
	if err != nil {
		return Possible
	}
	if b.GRUB {
		return b.traceGRUB(files)
	}
	if b.Counted == "" {
		return Possible
	}
	if _, err := files.Stat(b.Counted); errors.Is(err, fs.ErrNotExist) {
		return Absent
	}
	return Possible
}

// traceGRUB follows grub.Script, which counts neither the fallback nor the rescue entry.
func (b Boot) traceGRUB(files *fat.FS) Trace {
	data, err := files.ReadFile(esp.Folder+"/"+grub.StateName, grub.MaxState)
	if err != nil {
		return Possible
	}
	state, err := grub.Decode(data)
	if err != nil {
		return Possible
	}
	isFirst := strings.Contains(state.First.Arguments, b.Root.String())
	counted := state.Used > 0 || state.ProposalUsed
	wouldCount := isFirst && !b.Rescue && !b.Uncounted
	if wouldCount && !counted {
		return Absent
	}
	return Possible
}

type readOnly struct{ io.ReaderAt }

func (readOnly) WriteAt([]byte, int64) (int, error) { return 0, fs.ErrPermission }
func (readOnly) Sync() error                        { return nil }
