package slotdir

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// A repository is where releases are downloaded from. TUF verifies them, as on a node.
type repository struct {
	location, version string
	root              []byte // nil only for a directory that is trusted as it is
}

// A publisher is the content of publisher.json, which comes with the tools of a channel.
type publisher struct {
	URL  string
	Root json.RawMessage
}

// findRepository takes from the tools' publisher what the choice leaves open.
func findRepository(c Choice, share string) (r repository, err error) {
	var p publisher
	file := filepath.Join(share, "publisher.json")
	err = jsonfile.Read(file, &p)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("cannot read %s: %w", file, err)
	}
	r = repository{location: cmp.Or(c.Repository, p.URL), version: c.Version, root: p.Root}
	if r.location == "" && c.namesRepository() {
		return r, errors.New("cannot use --root or --release without --repository, because these tools came from no publisher")
	}
	if r.location == "" {
		return r, fmt.Errorf("no release is installed in %s, and no publisher.json; name a release's ISO with --image or a channel with --repository, or run 'make install' on Linux", share)
	}
	if c.Root != "" {
		r.root, err = readRoot(c.Root)
		return r, err
	}
	return r, nil
}

// readRoot takes a root.json or a publisher.json.
func readRoot(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the trusted root: %w", err)
	}
	var p publisher
	if err := json.Unmarshal(text, &p); err != nil {
		return nil, fmt.Errorf("cannot use %s as the trusted root: %w", file, err)
	}
	if p.Root != nil {
		return p.Root, nil
	}
	return text, nil
}

// String leaves out the credentials that a URL may have.
func (r repository) String() string {
	u, err := url.Parse(r.location)
	if err != nil || u.Host == "" {
		return r.location
	}
	return u.Scheme + "://" + u.Host + u.EscapedPath()
}

func (s *Source) download(ctx context.Context, platform manifest.Platform) (Slot, error) {
	r := s.repository
	dir, err := os.MkdirTemp(s.scratch, "slot")
	if err != nil {
		return Slot{}, err
	}
	o := release.DownloadOptions{Root: r.root, Platform: platform, Version: r.version}
	o.Review = func(chosen manifest.Release, _ manifest.Manifest) error {
		s.say(fmt.Sprintf("downloading %s for %s from %s", chosen.Image.Version, platform, r))
		return nil
	}
	_, err = release.Download(ctx, r.location, dir, o)
	if err == nil {
		err = release.DownloadExtensions(ctx, r.location, dir, r.root)
	}
	if err != nil {
		return Slot{}, fmt.Errorf("cannot download a release from %s: %w", r, err)
	}
	if err := s.addSlot(dir); err != nil {
		return Slot{}, err
	}
	return s.slots[len(s.slots)-1], nil
}
