// Package slotdir finds the release that a workstation gives to its servers: files that the user
// names, the images of `make install`, or a release of an update repository, such as the tools' publisher's.
// Each becomes a slot directory. The client for macOS and Windows has this package too.
package slotdir

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// A Slot is a directory whose files have been found to belong together.
type Slot struct {
	Dir, Version, RootHash string
	Platform               manifest.Platform
	CommandLine            []string // the kernel's
}

// IsDevelopment reports whether the image logs in on the console by itself, and opens kvd to the network.
func (s Slot) IsDevelopment() bool { return slices.Contains(s.CommandLine, "corebox.dev") }

// HasPublisher reports whether the image trusts a publisher. Its nodes then take releases from nobody else.
func (s Slot) HasPublisher() bool {
	image, err := os.Open(filepath.Join(s.Dir, "root.erofs"))
	if err != nil {
		return false
	}
	defer func() { _ = image.Close() }() // it was only read
	root, err := erofs.Open(image)
	if err != nil {
		return false
	}
	_, err = fs.Stat(root, "usr/lib/corebox/update-root.json")
	return err == nil
}

// Open verifies a slot directory.
func Open(dir string) (Slot, error) {
	image, err := payload.Describe(dir)
	if err != nil {
		return Slot{}, err
	}
	kernel, err := os.ReadFile(filepath.Join(dir, "corebox.efi"))
	if err != nil {
		return Slot{}, err
	}
	commandLine, _ := uki.Read(bytes.NewReader(kernel), ".cmdline") // Describe has read both
	osRelease, _ := uki.Read(bytes.NewReader(kernel), ".osrel")
	s := Slot{Dir: dir, Version: image.Version, RootHash: image.RootHash, CommandLine: strings.Fields(string(commandLine))}
	s.Platform, err = manifest.PlatformOf(osRelease)
	return s, err
}
