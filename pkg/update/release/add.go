package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// AddOptions may be zero: a full payload, on no channel.
type AddOptions struct {
	Schedule
	Required bool
	// Deltas is how many preceding releases get a delta. Unless it is 0, so does the
	// newest preceding release of each channel.
	Deltas int
	From   []string // further sources of deltas: versions, or slot directories
	// Beside lists a release that is signed for Secure Boot under its platform's Signed name.
	Beside bool
	Files  string // a directory of downloads for people, which get signed checksums
	Site   string // the URL that the repository is served at; it then has a download page
}

// Add publishes a slot directory as a release of the platform that its os-release names. Adding
// the same bits again creates only what is missing, or has been lost; other bits under a published version are
// an error.
func (r *Repository) Add(ctx context.Context, slotDir string, o AddOptions) (added manifest.Release, err error) {
	c, err := inspect(slotDir)
	if err != nil {
		return added, err
	}
	if err := cmp.Or(manifest.ValidVersion(c.image.Version), o.validate(), checkFits(c)); err != nil {
		return added, err
	}
	if o.Beside {
		c.platform = c.platform.Signed()
	}
	// Mistakes are found and passphrases asked for before the slow part, which runs without
	// the lock: a withdrawal must not wait for it.
	w := workshop{repository: r, candidate: c}
	err = r.locked(func(s *state) error {
		if err := r.checkSchedule(&s.manifest, o.Schedule); err != nil {
			return err
		}
		before, isRepeated := s.manifest.For(c.platform).Find(c.image.Version)
		if isRepeated {
			if err := r.findLost(); err != nil {
				return err
			}
		}
		before.Image = c.image
		if r.Guarded {
			w.steps = steps(s.manifest, listing{&before, c.platform, s.manifest.For(c.platform)}, o.Channels)
		}
		release, err := r.insert(&s.manifest, c, o)
		if err != nil {
			return err
		}
		if err := r.setSite(&s.manifest, o.Site); err != nil {
			return err
		}
		w.listed = release.Files
		if err := w.plan(s.manifest, release, o); err != nil {
			return err
		}
		_, err = r.unlock(s.root, metadata.TARGETS, metadata.SNAPSHOT, metadata.TIMESTAMP)
		return err
	})
	if err != nil {
		return added, err
	}

	w.dir, err = os.MkdirTemp("", "corebox-release-")
	if err != nil {
		return added, fmt.Errorf("cannot create a temporary directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(w.dir) }()
	if o.Files != "" {
		if err := w.prepareDownloads(o.Files); err != nil {
			return added, err
		}
	}
	if err := w.prepareExtensions(); err != nil {
		return added, err
	}
	if err := w.build(ctx, o.AllowDropping); err != nil {
		return added, err
	}
	if again, err := payload.Describe(slotDir); err != nil || again != c.image {
		return added, fmt.Errorf("cannot add %s: it changed while its payloads were created", slotDir)
	}
	if r.remote != nil { // an upload is slow too
		if err := w.upload(); err != nil {
			return added, err
		}
	}
	if !o.Start.IsZero() && r.Guarded && o.Start.Before(r.now()) {
		o.Start = r.now() // waves must not pass while there is nothing to install
	}

	err = r.edit(func(m *manifest.Manifest) error {
		release, err := r.insert(m, c, o)
		if err != nil {
			return err
		}
		if err := w.deliver(release.Release); err != nil {
			return err
		}
		if err := w.deliverDownloads(release.Release); err != nil {
			return err
		}
		if err := r.setSite(m, o.Site); err != nil {
			return err
		}
		added = *release.Release
		if lacksTwin(*m, c.platform, c.image.Version, nil) {
			r.logf("warning: nodes with Secure Boot get %s only after 'updatectl secure-boot sign' has added it too", c.name())
		}
		return ctx.Err()
	})
	return added, err
}

func (o AddOptions) validate() error {
	if o.Deltas < 0 {
		return errors.New("cannot create a negative number of deltas")
	}
	scheduled := o.timed() || o.NewChannel
	if scheduled && len(o.Channels) == 0 {
		return errors.New("cannot schedule a rollout without a channel")
	}
	if o.Site != "" {
		return checkSite(o.Site)
	}
	return nil
}

func checkFits(c candidate) error {
	if c.image.Root.Size > layout.RootSize {
		return fmt.Errorf("cannot add %s: its root has %d MiB, and the slot of a node %d MiB", c.name(), c.image.Root.Size>>20, layout.RootSize>>20)
	}
	return nil
}

// insert returns the candidate's release in m, without payloads if it is new.
func (r *Repository) insert(m *manifest.Manifest, c candidate, o AddOptions) (listing, error) {
	if err := checkUnique(m, c); err != nil {
		return listing{}, err
	}
	if _, published := m.For(c.platform).Find(c.image.Version); !published {
		setReleases(m, c.platform, insertSorted(m.For(c.platform).Releases, manifest.Release{Image: c.image}))
	}
	found, err := findOffered(m, c.platform, c.image.Version)
	if err != nil {
		return listing{}, err
	}
	release := found[0]
	m.Pruned = slices.DeleteFunc(m.Pruned, func(p manifest.Pruned) bool { return p.Platform == c.platform && p.RootHash == c.image.RootHash })
	release.Development = c.development
	release.Required = release.Required || o.Required
	if !o.timed() { // adding again must not open a staged rollout to all
		o.Channels = slices.DeleteFunc(slices.Clone(o.Channels), func(name string) bool { _, ok := release.Channels[name]; return ok })
	}
	if err := r.promote(release, o.Schedule); err != nil {
		return listing{}, err
	}
	if o.Required {
		return release, checkRequired(release)
	}
	return release, nil
}

func insertSorted(releases []manifest.Release, added manifest.Release) []manifest.Release {
	i, _ := slices.BinarySearchFunc(releases, added.Image.Version, func(r manifest.Release, version string) int {
		return esp.CompareVersions(r.Image.Version, version)
	})
	return slices.Insert(releases, i, added)
}

// checkUnique refuses a second meaning for a version or a root hash, and a withdrawn version
// for a further platform.
func checkUnique(m *manifest.Manifest, c candidate) error {
	version := c.image.Version
	same, published := m.For(c.platform).Find(version)
	pruned, wasPruned := m.FindPruned(c.platform, version)
	differs := published && same.Image != c.image
	differed := wasPruned && pruned.RootHash != c.image.RootHash
	if differs || differed {
		return fmt.Errorf("cannot add %s: that version is published with different contents; build the image with a new version", c.name())
	}
	if published {
		return nil
	}
	for platform, other := range m.All() {
		// Partitions are found by their root hash, so two slots cannot share one.
		twin := platform != c.platform && platform.Unsigned() == c.platform.Unsigned() && other.Image.Version == version
		if twin && other.Image.RootHash != c.image.RootHash {
			return fmt.Errorf("cannot add %s: %s has another root; sign the image that is published", c.name(), Name(platform, version))
		}
		if !twin && other.Image.RootHash == c.image.RootHash {
			return fmt.Errorf("cannot add %s: another release has the same root hash", c.name())
		}
		if other.Image.Version == version && other.Withdrawn != "" {
			return errWithdrawn(version, other.Withdrawn)
		}
	}
	return nil
}

// checkRequired refuses a required release that nodes would install from outside their channel.
func checkRequired(required listing) error {
	for _, r := range required.siblings.Releases {
		if r.Withdrawn != "" || esp.CompareVersions(r.Image.Version, required.Image.Version) <= 0 {
			continue
		}
		for channel := range r.Channels {
			if _, ok := required.Channels[channel]; !ok {
				return fmt.Errorf("cannot require %s without --channel %s: nodes there would install it on their way to %s", required.name(), channel, r.Image.Version)
			}
		}
	}
	return nil
}
