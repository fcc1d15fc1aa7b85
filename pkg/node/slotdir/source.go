package slotdir

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A Choice is what the user has named: either Images, or any of the other fields. The zero value
// takes what is installed with this program.
type Choice struct {
	Images     []string // ISOs, directories of ISOs, and slot directories
	Repository string   // a URL, a directory or a bundle; "" for the publisher's
	Root       string   // the file with the repository's trusted root
	Version    string   // "" for the newest stable one
}

// String differs for different choices, and is "" for the zero value.
func (c Choice) String() string {
	if c.namesRepository() {
		return fmt.Sprintf("%q %q %q", c.Repository, c.Root, c.Version)
	}
	return strings.Join(c.Images, ",")
}

func (c Choice) namesRepository() bool { return cmp.Or(c.Repository, c.Root, c.Version) != "" }

// A Source has at most one slot for each platform. It has either slots from the start, or a repository.
type Source struct {
	slots      []Slot
	repository repository
	earlier    []Slot // see AddEarlier
	share      string
	scratch    string
	say        func(string)
}

// Find opens what was chosen. What has to be unpacked or downloaded goes below scratch.
func Find(c Choice, scratch string, say func(string)) (*Source, error) {
	program, err := os.Executable()
	if err == nil {
		program, err = filepath.EvalSymlinks(program) // macOS gives the link through which it was started
	}
	if err != nil {
		return nil, fmt.Errorf("cannot find this program's directory: %w", err)
	}
	s := &Source{scratch: scratch, say: say}
	return s, s.open(c, shareDir(runtime.GOOS, program))
}

// shareDir returns where the data of a program is. The archive for Windows has no subdirectories.
func shareDir(system, program string) string {
	if system == "windows" {
		return filepath.Dir(program)
	}
	return filepath.Join(filepath.Dir(program), "../share/corebox")
}

// open never adds the publisher to installed images: a node from the publisher's image would follow its channel.
func (s *Source) open(c Choice, share string) (err error) {
	s.share = share
	images := c.Images
	if len(images) == 0 && !c.namesRepository() {
		images = slices.Concat(below(share, "slot"), below(share, "*/slot"))
	}
	if len(images) == 0 {
		s.repository, err = findRepository(c, share)
		return err
	}
	for _, image := range images {
		if err := s.addImage(image); err != nil {
			return err
		}
	}
	return nil
}

// below returns the files of a directory that match a pattern. The directory's own name is no pattern.
func below(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	return lists.Map(names, func(name string) string { return filepath.Join(dir, name) })
}

const expectedImage = "expected a release's ISO, a directory of such ISOs, or a slot directory such as build/slot of 'make image'"

func (s *Source) addImage(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("cannot use the image: %w; %s", err, expectedImage)
	}
	if !info.IsDir() {
		return s.addISO(path)
	}
	if len(below(path, "roothash")) > 0 {
		return s.addSlot(path)
	}
	isos := below(path, "corebox*.iso")
	if len(isos) == 0 {
		return fmt.Errorf("cannot use %s: %s; for an update repository, use --repository", path, expectedImage)
	}
	for _, iso := range isos {
		if err := s.addISO(iso); err != nil {
			return err
		}
	}
	return nil
}

func (s *Source) addISO(path string) error {
	files, err := liveimage.Open(path)
	if err != nil {
		return fmt.Errorf("%w; %s", err, expectedImage)
	}
	defer files.Close()
	dir, err := os.MkdirTemp(s.scratch, "slot")
	if err == nil {
		err = files.WriteSlot(dir)
	}
	if err == nil {
		err = s.addSlot(dir)
	}
	if err != nil {
		return fmt.Errorf("cannot use %s: %w", path, err)
	}
	return nil
}

func (s *Source) addSlot(dir string) error {
	slot, err := Open(dir)
	if err != nil {
		return err
	}
	if _, isTaken := s.find(slot.Platform); isTaken {
		return fmt.Errorf("cannot use two images for the platform %s", slot.Platform)
	}
	s.slots = append(s.slots, slot)
	return nil
}

func (s *Source) find(platform manifest.Platform) (Slot, bool) {
	return lists.Find(s.slots, func(slot Slot) bool { return slot.Platform == platform })
}

// AtHand returns the slots that need no download.
func (s *Source) AtHand() []Slot { return slices.Clone(s.slots) }

// For returns the slot for a platform. The flavor "" takes the default one or, without that, any that is at hand.
func (s *Source) For(ctx context.Context, architecture, flavor string) (Slot, error) {
	platform, err := manifest.ParsePlatform(architecture + "/" + cmp.Or(flavor, manifest.DefaultPlatform.Flavor()))
	if err != nil {
		return Slot{}, err
	}
	if slot, found := s.find(platform); found {
		return slot, nil
	}
	if s.repository.location != "" {
		return s.download(ctx, platform)
	}
	var present []string
	for _, slot := range s.slots {
		if flavor == "" && slot.Platform.Architecture() == architecture {
			return slot, nil
		}
		present = append(present, string(slot.Platform))
	}
	return Slot{}, errcode.NoImage.Mark(fmt.Errorf("it needs an image for %s, and there is only %s; name that platform's ISO with --image, or run 'make install ARCH=%s FLAVOR=%s' on Linux",
		platform, strings.Join(present, " and "), architecture, platform.Flavor()))
}
