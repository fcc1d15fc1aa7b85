package release

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Bundle writes one release to a file for `updatectl apply FILE`, and returns when nodes
// will stop accepting it. It needs no keys, and writes no bundle that nodes would refuse.
func (r *Repository) Bundle(version, file string) (expires time.Time, err error) {
	return r.BundleFrom("", version, file)
}

// BundleFrom is Bundle with the delta from a root hash in place of the full payload. Only a node that runs
// that root accepts it.
func (r *Repository) BundleFrom(rootHash, version, file string) (expires time.Time, err error) {
	s, err := r.loadUnlessStale()
	if err != nil {
		return expires, err
	}
	release, err := r.findBundled(s, version)
	if err != nil {
		return expires, err
	}
	expires = s.targets.Expires
	if s.root.Signed.Expires.Before(expires) {
		expires = s.root.Signed.Expires
	}
	if r.now().After(expires) {
		return expires, fmt.Errorf("cannot bundle metadata that expired on %s: see 'updatectl release refresh --help'", expires.Format(time.DateOnly))
	}
	var members []member
	for v := range s.root.Signed.Version {
		members = append(members, member{file: tufclient.MetadataFile(metadata.ROOT, v+1)})
	}
	p, found := release.Payload(rootHash)
	if !found {
		return expires, fmt.Errorf("cannot bundle %s: it has no delta from the root hash %s", release.name(), rootHash)
	}
	if _, err := r.localFile(tufclient.TargetFile(p.Path, p.Info.SHA256)); err != nil {
		return expires, err
	}
	members = append(members,
		member{file: tufclient.MetadataFile(metadata.TARGETS, s.targets.Version), name: tufclient.BundleTargets},
		member{file: s.manifestFile()},
		member{file: tufclient.TargetFile(p.Path, p.Info.SHA256), sha256: p.Info.SHA256})
	for _, f := range release.Files {
		if !f.IsExtension() {
			continue
		}
		if _, err := r.localFile(f.Path()); err != nil {
			return expires, err
		}
		members = append(members, member{file: f.Path(), sha256: f.SHA256})
	}

	if info, err := os.Lstat(file); err == nil && !info.Mode().IsRegular() {
		return expires, fmt.Errorf("cannot replace %s: it is not a regular file", file)
	}
	f, err := os.CreateTemp(filepath.Dir(file), ".bundle.*")
	if err != nil {
		return expires, fmt.Errorf("cannot write %s: %w", file, err)
	}
	err = r.archive(f, members)
	if err == nil {
		err = r.checkBundle(f.Name(), s.roots[0].data, rootHash)
	}
	return expires, commitFile(f, file, err)
}

func (r *Repository) findBundled(s *state, version string) (listing, error) {
	platform := r.Platform
	if _, isListed := s.manifest.For(manifest.DefaultPlatform).Find(version); isListed && platform == "" {
		platform = manifest.DefaultPlatform // also if it is withdrawn, and another platform's is not
	}
	found, err := findOffered(&s.manifest, platform, version)
	if err != nil {
		return listing{}, err
	}
	release := found[0]
	if len(found) > 1 && release.platform != cmp.Or(r.Platform, manifest.DefaultPlatform) {
		return listing{}, fmt.Errorf("cannot bundle %s for several platforms at once: choose one with --platform", version)
	}
	for channel, rollout := range release.Channels {
		if rollout.Paused {
			return listing{}, fmt.Errorf("cannot bundle %s: it is paused on %s, and nodes would refuse the bundle even after 'resume'", release.name(), channel)
		}
	}
	for _, older := range release.siblings.Releases {
		if older.Required && older.Withdrawn == "" && esp.CompareVersions(older.Image.Version, version) < 0 {
			r.logf("warning: nodes older than %s refuse this bundle until they have applied one of %[1]s, which is required", older.Image.Version)
		}
	}
	return release, nil
}

// checkBundle reads a bundle as the oldest node does.
func (r *Repository) checkBundle(file string, firstRoot []byte, deltaFrom string) error {
	client, err := tufclient.OpenBundle(file, tufclient.Config{Root: firstRoot, Now: r.Now, DeltaFrom: deltaFrom})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	if _, err := client.Manifest(context.Background()); err != nil {
		return fmt.Errorf("nodes would refuse it: %w", err)
	}
	return nil
}

type member struct {
	file   string // in the repository
	name   string // in the bundle, if different
	sha256 string // if it is not verified yet
}

func (r *Repository) archive(w io.Writer, members []member) error {
	archive := tar.NewWriter(w)
	for _, m := range members {
		if err := m.appendTo(archive, r.Dir); err != nil {
			return err
		}
	}
	return archive.Close()
}

func (m member) appendTo(archive *tar.Writer, dir string) error {
	f, err := os.Open(filepath.Join(dir, m.file))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := archive.WriteHeader(&tar.Header{Name: cmp.Or(m.name, m.file), Size: info.Size(), Mode: 0o644}); err != nil {
		return err
	}
	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(archive, hash), f); err != nil {
		return err
	}
	if m.sha256 != "" && hex.EncodeToString(hash.Sum(nil)) != m.sha256 {
		return fmt.Errorf("%s does not match its signed hash", f.Name())
	}
	return nil
}
