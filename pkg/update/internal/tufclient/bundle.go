package tufclient

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// BundleTargets is the name of the targets metadata in a bundle. Its other files are named
// as in a repository.
const BundleTargets = "metadata/targets.json"

// A bundle is a tar archive of the root chain, the targets metadata, the manifest and one
// payload. It has no timestamp, which would expire on the way to an offline site: the
// operator who applies it vouches that it is the one wanted.
type bundle struct {
	file      *os.File
	members   map[string]*io.SectionReader
	deltaFrom string
}

// OpenBundle returns a client whose Manifest lists every signed release, so that required
// versions hold offline too, but only the payload that is in the bundle. It uses
// Root, Dir, Now and DeltaFrom of cfg.
func OpenBundle(file string, cfg Config) (*Client, error) {
	c, err := newClient(cfg)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("cannot read the bundle %s: it is not a regular file", file)
	}
	b := &bundle{members: map[string]*io.SectionReader{}, deltaFrom: cfg.DeltaFrom}
	b.file, err = os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the bundle: %w", err)
	}
	if err := b.index(); err != nil {
		_ = b.file.Close()
		return nil, fmt.Errorf("cannot read the bundle %s: %w; it is truncated, or was not made by 'updatectl release bundle'", file, err)
	}
	c.bundle, c.sources = b, []source{b}
	return c, nil
}

func (b *bundle) index() error {
	archive := tar.NewReader(b.file)
	for range 2 * maxRotations {
		header, err := archive.Next()
		switch {
		case err == io.EOF && b.members[BundleTargets] != nil:
			return nil
		case err == io.EOF:
			return errors.New("no metadata")
		case err != nil:
			return err
		case len(header.Name) > 255:
			return errors.New("a file name is too long")
		}
		offset, err := b.file.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		b.members[header.Name] = io.NewSectionReader(b.file, offset, header.Size)
	}
	return errors.New("too many files")
}

func (b *bundle) String() string { return b.file.Name() }

func (b *bundle) metadata(_ context.Context, name string) (io.ReadCloser, error) {
	return b.open(name, 0)
}

func (b *bundle) payload(_ context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	return b.open(name, offset)
}

func (b *bundle) open(name string, offset int64) (io.ReadCloser, error) {
	member := b.members[name]
	if member == nil {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return io.NopCloser(io.NewSectionReader(member, offset, max(0, member.Size()-offset))), nil
}

func (c *Client) verifyBundle(ctx context.Context, t *trustedmetadata.TrustedMetadata, s source) (_ *verified, err error) {
	defer RecoverMalformed(&err)
	data, err := read(ctx, s, BundleTargets, maxTargets)
	if err != nil {
		return nil, err
	}
	targets, err := metadata.Targets().FromBytes(data)
	if err == nil {
		err = t.Root.VerifyDelegate(metadata.TARGETS, targets)
	}
	if err != nil {
		return nil, Explain(BundleTargets, err)
	}
	if err := cmp.Or(
		checkTime(metadata.ROOT, t.RefTime, time.Time{}, t.Root.Signed.Expires),
		checkTime(metadata.TARGETS, t.RefTime, SignedAt(targets.Signed.UnrecognizedFields), targets.Signed.Expires),
	); err != nil {
		return nil, err
	}
	m, _, err := c.readManifest(ctx, s, targets.Signed)
	if err != nil {
		return nil, err
	}
	known, _ := manifest.Parse(c.cache.get(cachedManifest))
	bundled := 0
	for platform, r := range m.All() {
		// The node may have learned of a withdrawal since the bundle was made.
		if same, ok := known.For(platform).Find(r.Image.Version); ok && same.Image == r.Image {
			r.Withdrawn = cmp.Or(r.Withdrawn, same.Withdrawn)
		}
		r.Payloads = slices.DeleteFunc(r.Payloads, func(p manifest.Payload) bool {
			forAnotherRoot := p.From != "" && p.From != c.bundle.deltaFrom
			return forAnotherRoot || c.bundle.members[TargetFile(p.Path, p.Info.SHA256)] == nil
		})
		bundled += len(r.Payloads)
	}
	if bundled == 0 { // as with a delta from another release than the node runs
		return nil, errcode.BadDelta.Mark(errors.New("it holds 0 signed payloads instead of one"))
	}
	if bundled > 1 {
		return nil, fmt.Errorf("it holds %d signed payloads instead of one", bundled)
	}
	return &verified{targets.Signed.Version, m}, nil
}
