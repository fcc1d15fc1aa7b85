package liveimage

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/uki"
)

// A Release is one version's slot.
type Release struct {
	Version    string
	UKI        []byte
	Root, Tree *io.SectionReader
	// ReadFile returns a file of the root, by a path without a leading slash.
	ReadFile func(name string) ([]byte, error)
	// GRUB is boot_hybrid.img followed by an image of the format i386-pc-eltorito with the prefix
	// "/". Without it, an ISO boots only on UEFI.
	GRUB []byte
}

// Build derives the live image: the release's stub, kernel and initramfs, with one more archive.
// The same release always gives the same bytes.
func Build(r Release) (*Files, error) {
	efi, err := r.derive()
	if err != nil {
		return nil, fmt.Errorf("cannot build the live image: %w", err)
	}
	f := &Files{root: r.Root, tree: r.Tree, uki: inMemory(r.UKI), grub: r.GRUB}
	if err := f.setImage(inMemory(efi)); err != nil {
		return nil, err
	}
	return f, nil
}

func (r Release) derive() ([]byte, error) {
	stub, err := uki.Stub(r.UKI)
	if err != nil {
		return nil, err
	}
	names := []string{".osrel", ".cmdline", ".uname", ".initrd", ".linux"}
	data := map[string][]byte{}
	for _, name := range names {
		data[name], err = uki.Read(bytes.NewReader(r.UKI), name)
		if err != nil {
			return nil, err
		}
	}
	manifest := live.Manifest{Version: r.Version, RootSize: r.Root.Size(), UKISize: int64(len(r.UKI)), UKISum: sha256.Sum256(r.UKI)}
	more, err := r.archive(string(data[".uname"]), manifest)
	if err != nil {
		return nil, err
	}
	padding := make([]byte, -len(data[".initrd"])&3) // an archive starts at a multiple of four
	data[".initrd"] = slices.Concat(data[".initrd"], padding, more)
	data[".cmdline"] = fmt.Appendf(nil, "%-*s", commandLineRoom, unsigned(string(data[".cmdline"])))
	sections := lists.Map(names, func(name string) uki.Section { return uki.Section{Name: name, Data: data[name]} })
	return uki.Build(stub, sections)
}

// unsigned removes what signing has added to a command line, to shut out further arguments.
func unsigned(commandLine string) string {
	words := slices.DeleteFunc(strings.Fields(commandLine), func(word string) bool { return word == "corebox.signed" || word == "--" })
	return strings.Join(words, " ")
}
