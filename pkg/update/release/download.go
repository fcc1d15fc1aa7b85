package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// DownloadOptions may be zero for a directory.
type DownloadOptions struct {
	Root     []byte            // the trusted root; nil for a directory's own first one
	Platform manifest.Platform // "" for the default one
	Version  string            // "" for the newest that has reached every node of the channel stable
	// Read is called with the releases of the platform before one is chosen. It is optional.
	Read func(all manifest.Manifest) error
	// Review is called before the download, with the release and all of its platform. It is optional.
	Review func(release manifest.Release, all manifest.Manifest) error
}

// Download verifies a directory, URL or bundle as a node does, and rebuilds one of its releases in
// an existing slot directory.
func Download(ctx context.Context, location, slotDir string, o DownloadOptions) (manifest.Release, error) {
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: o.Root})
	if err != nil {
		return manifest.Release{}, err
	}
	defer func() { _ = client.Close() }()
	platform := cmp.Or(o.Platform, manifest.DefaultPlatform)
	if o.Read != nil {
		if err := o.Read(m.For(platform)); err != nil {
			return manifest.Release{}, err
		}
	}
	version := cmp.Or(o.Version, newestStable(m.For(platform), time.Now()).Image.Version)
	if version == "" {
		return manifest.Release{}, fmt.Errorf("cannot choose a release: none for %s has reached every node of the channel stable; name a version", platform)
	}
	found, err := findOffered(&m, platform, version)
	if err != nil {
		return manifest.Release{}, err
	}
	release := *found[0].Release
	if o.Review != nil {
		if err := o.Review(release, m.For(platform)); err != nil {
			return release, err
		}
	}
	full, _ := release.Payload("")
	file := filepath.Join(slotDir, ".payload")
	defer func() { _ = os.Remove(file) }()
	if err := savePayload(ctx, client, full, file); err != nil {
		return release, fmt.Errorf("cannot download %s: %w", found[0].name(), err)
	}
	return release, payload.Extract(ctx, file, full.Info, release.Image, slotDir)
}

// newestStable returns the zero value if no release is open to every node of stable.
func newestStable(m manifest.Manifest, now time.Time) manifest.Release {
	for _, r := range slices.Backward(m.Releases) {
		rollout, offered := r.Channels["stable"]
		if offered && r.Withdrawn == "" && !rollout.Paused && rollout.Percent(now) >= 100 {
			return r
		}
	}
	return manifest.Release{}
}

func savePayload(ctx context.Context, client *tufclient.Client, p manifest.Payload, file string) error {
	body, err := client.Open(ctx, p, 0)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, checkHash(body, p.Info.SHA256))
	return errors.Join(err, f.Close())
}

// CheckRepublishes refuses to copy a version from a source to the releases that are published, if
// their nodes would then skip one that the source requires. Both are of one platform.
func CheckRepublishes(published, source manifest.Manifest, version string) error {
	for _, r := range source.Releases {
		required := r.Image.Version
		_, present := published.Find(required)
		onTheWay := r.Required && r.Withdrawn == "" && esp.CompareVersions(required, version) < 0
		hasOlder := len(published.Releases) > 0 && esp.CompareVersions(published.Releases[0].Image.Version, required) < 0
		if onTheWay && hasOlder && !present {
			return fmt.Errorf("cannot publish %s yet: older nodes must install %s first; sign and publish that version", version, required)
		}
	}
	return nil
}
