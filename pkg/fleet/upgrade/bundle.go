package upgrade

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// A build is the release for one platform, and the earlier releases that its nodes run and the workstation has.
type build struct {
	slot    slotdir.Slot
	earlier []slotdir.Slot
}

func (b build) image() upgrades.Image {
	return upgrades.Image{Version: b.slot.Version, Platform: b.slot.Platform, RootHash: b.slot.RootHash, IsDevelopment: b.slot.IsDevelopment()}
}

func (b *build) addEarlier(slot slotdir.Slot) {
	if !slices.ContainsFunc(b.earlier, func(known slotdir.Slot) bool { return known.RootHash == slot.RootHash }) {
		b.earlier = append(b.earlier, slot)
	}
}

// A signer writes bundles to a directory, where they are named by their digests.
type signer struct {
	scratch string
	say     func(string)
}

func (s signer) open(b upgrades.Bundle) (io.ReadCloser, error) {
	return os.Open(filepath.Join(s.scratch, b.Digest))
}

func (s signer) signAll(ctx context.Context, builds []*build) (images []upgrades.Image, err error) {
	for _, b := range builds {
		image, err := s.sign(ctx, *b)
		if err != nil {
			return nil, fmt.Errorf("cannot make a bundle of %s: %w", b.slot.Dir, err)
		}
		images = append(images, image)
	}
	return images, nil
}

// sign uses new keys. Their passphrase exists only in this process, so they can never sign another release.
func (s signer) sign(ctx context.Context, b build) (upgrades.Image, error) {
	image := b.image()
	s.say("compressing and signing " + release.Name(b.slot.Platform, b.slot.Version))
	dir, err := os.MkdirTemp(s.scratch, "release")
	if err != nil {
		return image, err
	}
	r := &release.Repository{Dir: filepath.Join(dir, "repository"), Keys: release.NewKeys(filepath.Join(dir, "keys"), rand.Text())}
	if err := r.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}); err != nil {
		return image, err
	}
	if _, err := r.Add(ctx, b.slot.Dir, release.AddOptions{}); err != nil {
		return image, err
	}
	for _, from := range b.earlier {
		s.say("creating the delta from " + release.Name(from.Platform, from.Version))
		if _, err := r.Add(ctx, b.slot.Dir, release.AddOptions{From: []string{from.Dir}}); err != nil {
			return image, err
		}
	}
	for _, from := range append([]slotdir.Slot{{}}, b.earlier...) {
		file := filepath.Join(dir, "bundle")
		image.Expires, err = r.BundleFrom(from.RootHash, b.slot.Version, file)
		if err != nil {
			return image, err
		}
		bundle, err := s.keep(file)
		if err != nil {
			return image, err
		}
		bundle.From, bundle.FromRootHash = from.Version, from.RootHash
		image.Bundles = append(image.Bundles, bundle)
	}
	image.Root, err = os.ReadFile(filepath.Join(r.Dir, release.RootFile))
	return image, err
}

func (s signer) keep(name string) (b upgrades.Bundle, err error) {
	file, err := os.Open(name)
	if err != nil {
		return b, err
	}
	sum := sha256.New()
	b.Size, err = io.Copy(sum, file)
	_ = file.Close() // it was only read, and Windows renames no open file
	if err != nil {
		return b, err
	}
	b.Digest = fmt.Sprintf("%x", sum.Sum(nil))
	return b, os.Rename(name, filepath.Join(s.scratch, b.Digest))
}
