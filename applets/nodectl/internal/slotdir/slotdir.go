// Package slotdir finds the release that a workstation gives to its servers: a slot directory that the
// user names, the one of `make install`, or the newest stable one of the tools' publisher.
package slotdir

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/uki"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// A Slot is a directory whose files have been found to belong together.
type Slot struct {
	Dir, Version, RootHash string
	Platform               manifest.Platform
	CommandLine            []string // the kernel's
}

// IsDevelopment reports whether the image logs in on the console by itself, and opens kvd to the network.
func (s Slot) IsDevelopment() bool { return slices.Contains(s.CommandLine, "corebox.dev") }

// Open verifies a slot directory.
func Open(dir string) (Slot, error) {
	if _, err := os.Stat(filepath.Join(dir, "roothash")); err != nil {
		return Slot{}, fmt.Errorf("cannot use %s: expected a slot directory, such as build/slot of 'make image': %w", dir, err)
	}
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

// A Source has at most one slot for each platform.
type Source struct {
	slots     []Slot
	publisher struct {
		URL  string
		Root json.RawMessage
	}
	scratch string
	say     func(string)
}

// Find opens the named directories or, if there are none, what is installed with this program. Downloads go below scratch.
func Find(dirs []string, scratch string, say func(string)) (*Source, error) {
	s := &Source{scratch: scratch, say: say}
	if len(dirs) == 0 {
		return s, s.findInstalled()
	}
	for _, dir := range dirs {
		if err := s.add(dir); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Source) findInstalled() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	share := filepath.Join(filepath.Dir(self), "../share/corebox")
	if _, err := os.Stat(share + "/slot"); err == nil {
		return s.add(share + "/slot")
	}
	text, err := os.ReadFile(share + "/publisher.json")
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no release is installed in %s; run 'make install', or name a slot directory with --image", share)
	}
	if err == nil {
		err = json.Unmarshal(text, &s.publisher)
	}
	if err != nil {
		return fmt.Errorf("cannot read %s/publisher.json: %w", share, err)
	}
	return nil
}

func (s *Source) add(dir string) error {
	slot, err := Open(dir)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.slots, func(other Slot) bool { return other.Platform == slot.Platform }) {
		return fmt.Errorf("cannot use two images for the platform %s", slot.Platform)
	}
	s.slots = append(s.slots, slot)
	return nil
}

// For returns the slot for a platform. The flavor "" takes any that is at hand, and else the default one.
func (s *Source) For(ctx context.Context, architecture, flavor string) (Slot, error) {
	for _, slot := range s.slots {
		suits := flavor == "" || flavor == slot.Platform.Flavor()
		if slot.Platform.Architecture() == architecture && suits {
			return slot, nil
		}
	}
	if flavor == "" {
		flavor = manifest.DefaultPlatform.Flavor()
	}
	platform, err := manifest.ParsePlatform(architecture + "/" + flavor)
	if err != nil {
		return Slot{}, err
	}
	if s.publisher.URL == "" {
		return Slot{}, fmt.Errorf("it needs an image for %s, and this one is for %s; run 'make image ARCH=%s FLAVOR=%s', and name its slot directory with --image",
			platform, s.slots[0].Platform, architecture, flavor)
	}
	if err := s.download(ctx, platform); err != nil {
		return Slot{}, fmt.Errorf("cannot download a release from %s: %w", s.publisher.URL, err)
	}
	return s.slots[len(s.slots)-1], nil
}

func (s *Source) download(ctx context.Context, platform manifest.Platform) error {
	dir, err := os.MkdirTemp(s.scratch, "slot")
	if err != nil {
		return err
	}
	s.say(fmt.Sprintf("downloading the stable release for %s", platform))
	if _, err := release.Download(ctx, s.publisher.URL, dir, release.DownloadOptions{Root: s.publisher.Root, Platform: platform}); err != nil {
		return err
	}
	if err := release.DownloadExtensions(ctx, s.publisher.URL, dir, s.publisher.Root); err != nil {
		return err
	}
	return s.add(dir)
}
