package upgrade

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// A bundle is what `updatectl apply --root` takes.
type bundle struct{ root, data []byte }

// A change is what a bundle does. With a zero from, the bundle has the whole release.
type change struct{ from, to slotdir.Slot }

// A signer makes the bundle of each change once, when the first node needs it.
type signer struct {
	scratch      string
	say          func(string)
	repositories map[string]*release.Repository // by the root hash of their only release
	made         map[[2]string]bundle           // by the root hashes of their change
}

func newSigner(scratch string, say func(string)) signer {
	return signer{scratch: scratch, say: say, repositories: map[string]*release.Repository{}, made: map[[2]string]bundle{}}
}

func (s signer) bundleOf(ctx context.Context, c change) (bundle, error) {
	hashes := [2]string{c.from.RootHash, c.to.RootHash}
	if b, found := s.made[hashes]; found {
		return b, nil
	}
	b, err := s.sign(ctx, c)
	if err != nil {
		return b, fmt.Errorf("cannot make a bundle of %s: %w", c.to.Dir, err)
	}
	s.made[hashes] = b
	return b, nil
}

func (s signer) sign(ctx context.Context, c change) (b bundle, err error) {
	r, err := s.repositoryOf(ctx, c.to)
	if err != nil {
		return b, err
	}
	if c.from.Dir != "" {
		s.say("creating the delta from " + release.Name(c.from.Platform, c.from.Version))
		if _, err := r.Add(ctx, c.to.Dir, release.AddOptions{From: []string{c.from.Dir}}); err != nil {
			return b, err
		}
	}
	file := filepath.Join(s.scratch, "bundle")
	if _, err := r.BundleFrom(c.from.RootHash, c.to.Version, file); err != nil {
		return b, err
	}
	b.root, err = os.ReadFile(filepath.Join(r.Dir, release.RootFile))
	if err != nil {
		return b, err
	}
	b.data, err = os.ReadFile(file)
	return b, err
}

// repositoryOf uses new keys. Their passphrase exists only in this process, so they can never sign another release.
func (s signer) repositoryOf(ctx context.Context, slot slotdir.Slot) (*release.Repository, error) {
	if r, found := s.repositories[slot.RootHash]; found {
		return r, nil
	}
	s.say("compressing and signing " + release.Name(slot.Platform, slot.Version))
	dir, err := os.MkdirTemp(s.scratch, "release")
	if err != nil {
		return nil, err
	}
	r := &release.Repository{Dir: filepath.Join(dir, "repository"), Keys: release.NewKeys(filepath.Join(dir, "keys"), rand.Text())}
	if err := r.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}); err != nil {
		return nil, err
	}
	if _, err := r.Add(ctx, slot.Dir, release.AddOptions{}); err != nil {
		return nil, err
	}
	s.repositories[slot.RootHash] = r
	return r, nil
}
