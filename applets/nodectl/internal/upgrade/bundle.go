package upgrade

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/applets/nodectl/internal/slotdir"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// A bundle is what `updatectl apply --root` takes.
type bundle struct{ root, data []byte }

// A signer makes one bundle of each slot, when the first node needs it.
type signer struct {
	scratch string
	say     func(string)
	made    map[string]bundle // by root hash
}

func (s signer) bundleOf(ctx context.Context, slot slotdir.Slot) (bundle, error) {
	if b, found := s.made[slot.RootHash]; found {
		return b, nil
	}
	s.say("compressing and signing " + release.Name(slot.Platform, slot.Version))
	b, err := sign(ctx, slot, filepath.Join(s.scratch, slot.RootHash))
	if err != nil {
		return b, fmt.Errorf("cannot make a bundle of %s: %w", slot.Dir, err)
	}
	s.made[slot.RootHash] = b
	return b, nil
}

// sign uses new keys. Their passphrase exists only in this call, so they can never sign anything else.
func sign(ctx context.Context, slot slotdir.Slot, dir string) (b bundle, err error) {
	r := release.Repository{Dir: filepath.Join(dir, "repository"), Keys: release.NewKeys(filepath.Join(dir, "keys"), rand.Text())}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return b, err
	}
	if err := r.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}); err != nil {
		return b, err
	}
	if _, err := r.Add(ctx, slot.Dir, release.AddOptions{}); err != nil {
		return b, err
	}
	file := filepath.Join(dir, "bundle")
	if _, err := r.Bundle(slot.Version, file); err != nil {
		return b, err
	}
	b.root, err = os.ReadFile(filepath.Join(r.Dir, release.RootFile))
	if err != nil {
		return b, err
	}
	b.data, err = os.ReadFile(file)
	return b, err
}
