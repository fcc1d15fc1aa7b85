package release

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// A workshop does the slow part of Add in a temporary directory: it creates the payloads that
// a release lacks, and the record of its changes. Only plan and deliver need the lock.
type workshop struct {
	repository *Repository
	candidate  candidate
	dir        string

	steps    []step
	origins  []origin
	previous origin // what the changes are relative to; zero if none are to be recorded

	payloads  []manifest.Payload
	downloads []download
	listed    []manifest.File // the downloads that the release has already
	changes   *manifest.Changes
}

// An origin is what a payload starts from. The zero origin is that of the full payload.
type origin struct {
	image payload.Image
	dir   string           // its slot directory, or ""
	full  manifest.Payload // to extract it from, if dir is ""
}

func publishedOrigin(r manifest.Release) origin {
	full, _ := r.Payload("")
	return origin{image: r.Image, full: full}
}

// plan lists the payloads that a release should have and does not.
func (w *workshop) plan(m manifest.Manifest, release listing, o AddOptions) error {
	want := func(from origin) {
		has := w.isDelivered(*release.Release, from.image.RootHash)
		planned := slices.ContainsFunc(w.origins, func(other origin) bool { return other.image.RootHash == from.image.RootHash })
		if !has && !planned {
			w.origins = append(w.origins, from)
		}
	}
	want(origin{})
	available := release.siblings
	available.Releases = slices.DeleteFunc(slices.Clone(available.Releases), func(r manifest.Release) bool {
		_, pruned := m.FindPruned(release.platform, r.Image.Version)
		return pruned
	})
	for _, name := range o.From {
		from, err := w.namedOrigin(available, name)
		if err != nil {
			return err
		}
		want(from)
	}
	older := slices.DeleteFunc(available.Releases, func(r manifest.Release) bool {
		return esp.CompareVersions(r.Image.Version, release.Image.Version) >= 0
	})
	for _, source := range deltaSources(older, o.Deltas) {
		want(publishedOrigin(source))
	}
	if len(older) > 0 && release.Changes == nil {
		w.previous = publishedOrigin(older[len(older)-1])
	}
	return nil
}

// deltaSources picks the most recent of the older releases, and the newest of each channel.
func deltaSources(older []manifest.Release, recent int) (sources []manifest.Release) {
	if recent == 0 {
		return nil
	}
	covered := map[string]bool{} // channels
	for _, r := range slices.Backward(older) {
		head := false
		for channel := range r.Channels {
			if r.Withdrawn == "" && !covered[channel] {
				head, covered[channel] = true, true
			}
		}
		if recent > 0 || head {
			sources = append(sources, r)
		}
		recent--
	}
	return sources
}

func (w *workshop) namedOrigin(available manifest.Manifest, name string) (origin, error) {
	r, published := available.Find(name)
	from := publishedOrigin(r)
	if !published {
		source, err := inspect(name)
		if err != nil {
			return origin{}, fmt.Errorf("cannot find a release or slot directory %q: %w", name, err)
		}
		if source.platform != w.candidate.platform.Unsigned() {
			return origin{}, fmt.Errorf("cannot create a delta from %s: it is for %s, and no node changes to %s", name, source.platform, w.candidate.platform)
		}
		from = origin{image: source.image, dir: name}
	}
	if from.image.RootHash == w.candidate.image.RootHash {
		return origin{}, fmt.Errorf("cannot create a delta from %s to itself", name)
	}
	return from, nil
}

func (w *workshop) build(ctx context.Context, allowDropping []string) error {
	// A security fix must not wait for this record, so a failure is only reported.
	if err := w.findChanges(ctx); err != nil && ctx.Err() == nil {
		w.repository.logf("warning: cannot record the changes since %s: %v", w.previous.image.Version, err)
	}
	if err := w.checkSteps(ctx, origin{image: w.candidate.image, dir: w.candidate.dir}, w.steps, allowDropping); err != nil {
		return err
	}
	for _, from := range w.origins {
		if from.image == w.previous.image && from.dir == "" {
			from = w.previous // already extracted
		}
		p, err := w.createPayload(ctx, from)
		if err != nil {
			return err
		}
		w.payloads = append(w.payloads, p)
	}
	return nil
}

func (w *workshop) findChanges(ctx context.Context) error {
	if w.previous == (origin{}) {
		return nil
	}
	current, err := readComponents(w.candidate.dir)
	if err != nil {
		return err
	}
	if err := w.extract(ctx, &w.previous, "previous"); err != nil {
		return err
	}
	old, err := readComponents(w.previous.dir)
	if err != nil {
		return err
	}
	w.changes = current.since(w.previous.image.Version, old)
	return nil
}

// extract unpacks a published release into a subdirectory, and sets from.dir.
func (w *workshop) extract(ctx context.Context, from *origin, name string) error {
	dir := filepath.Join(w.dir, name)
	if err := w.repository.Extract(ctx, manifest.Release{Image: from.image, Payloads: []manifest.Payload{from.full}}, dir); err != nil {
		return err
	}
	from.dir = dir
	return nil
}

func (w *workshop) createPayload(ctx context.Context, from origin) (p manifest.Payload, err error) {
	c := w.candidate
	prefix := c.image.Version
	if c.platform != manifest.DefaultPlatform {
		prefix = path.Join(prefix, string(c.platform))
	}
	p.From = from.image.RootHash
	if p.From == "" {
		p.Path = prefix + "/full.payload"
		w.repository.logf("creating the full payload of %s", c.name())
	} else {
		p.Path = fmt.Sprintf("%s/from-%.16s.payload", prefix, p.From)
		w.repository.logf("creating the delta from %s to %s", from.image.Version, c.name())
	}
	if p.From != "" && from.dir == "" {
		if err := w.extract(ctx, &from, "source"); err != nil {
			return p, err
		}
		defer func() { err = cmp.Or(err, os.RemoveAll(from.dir)) }()
	}
	f, err := os.Create(filepath.Join(w.dir, path.Base(p.Path)))
	if err != nil {
		return p, err
	}
	if p.From == "" && w.repository.Zstd != "" {
		p.Info, err = payload.CreateSmall(ctx, f, c.dir, w.repository.Zstd)
	} else {
		p.Info, err = payload.Create(ctx, f, from.dir, c.dir)
	}
	return p, cmp.Or(err, f.Close())
}

// deliver copies the payloads into the repository, and lists them in the release.
func (w *workshop) deliver(release *manifest.Release) error {
	release.Changes = cmp.Or(release.Changes, w.changes)
	for _, p := range w.payloads {
		if w.isDelivered(*release, p.From) {
			continue
		}
		if err := w.store(p); err != nil {
			return err
		}
		release.Payloads = slices.DeleteFunc(release.Payloads, func(lost manifest.Payload) bool { return lost.From == p.From })
		release.Payloads = append(release.Payloads, p)
	}
	return nil
}

// isDelivered reports whether a release lists the payload from a root hash, and the repository has it.
func (w *workshop) isDelivered(release manifest.Release, from string) bool {
	p, listed := release.Payload(from)
	return listed && w.repository.hasPayload(p)
}

func (r *Repository) hasPayload(p manifest.Payload) bool {
	return r.has(tufclient.TargetFile(p.Path, p.Info.SHA256), p.Info.Size, p.Info.SHA256)
}

// upload does the copying for deliver and deliverDownloads ahead of them.
func (w *workshop) upload() error {
	for _, p := range w.payloads {
		if err := w.store(p); err != nil {
			return err
		}
	}
	return w.deliverDownloads(&manifest.Release{Files: slices.Clone(w.listed)})
}

func (w *workshop) store(p manifest.Payload) error {
	if w.repository.hasPayload(p) {
		return nil
	}
	f, err := os.Open(filepath.Join(w.dir, path.Base(p.Path)))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return w.repository.copy(tufclient.TargetFile(p.Path, p.Info.SHA256), f)
}
