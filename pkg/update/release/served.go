package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// CheckCurrent fails unless a node that trusts root reads at a URL what r holds now, or something later.
func (r *Repository) CheckCurrent(ctx context.Context, url string, root []byte) error {
	source, err := loadPublic(r.Dir)
	if err != nil {
		return err
	}
	client, _, err := openVerified(ctx, url, tufclient.Config{Root: root})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	served, err := loadWhole(ctx, client, source.rootData)
	if err != nil {
		return err
	}
	if served.timestamp.Version < source.timestamp.Version {
		signed := func(s *state) string { return tufclient.SignedAt(s.timestamp.UnrecognizedFields).Format(time.RFC3339) }
		return fmt.Errorf("it serves the metadata of %s, and not that of %s", signed(served), signed(source))
	}
	if served.timestamp.Version > source.timestamp.Version {
		return nil // another publisher has come after this one
	}
	if found := differences(served, source); len(found) > 0 {
		return errors.New(strings.Join(found, "; "))
	}
	if source.manifest.Site == "" || !strings.HasPrefix(url, "http") {
		return nil
	}
	return r.checkServesSite(ctx, client)
}

// checkServesSite leaves out the page, which a CDN may edit. The script offers the same releases.
func (r *Repository) checkServesSite(ctx context.Context, client *tufclient.Client) error {
	if _, err := client.ReadUnverified(ctx, pageFile); err != nil {
		return err
	}
	for _, name := range []string{scriptFile, keyFile, RootFile} {
		want, err := r.readFile(name)
		if err != nil {
			return err
		}
		got, err := client.ReadUnverified(ctx, name)
		if err != nil {
			return err
		}
		if !bytes.Equal(got, want) {
			return fmt.Errorf("it serves another %s than was published", name)
		}
	}
	return nil
}

// CheckWhole fails unless a directory or URL has every payload and download that it lists, with its
// size. It reads only the payloads of each channel's newest release; Verify reads everything.
func CheckWhole(ctx context.Context, location string, root []byte) error {
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: root})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	v, newest := verifier{client: client}, newestPayloads(m)
	var failures []error
	for _, p := range storedPayloads(m) {
		if !slices.Contains(newest, p) {
			failures = append(failures, checkOpens(client.Open(ctx, p, 0)))
		} else if err := v.hash(ctx, p); err != nil {
			failures = append(failures, fmt.Errorf("cannot verify %s: %w", p.Path, err))
		}
	}
	for _, f := range storedFiles(m) {
		failures = append(failures, checkOpens(client.OpenFile(ctx, f)))
	}
	return errors.Join(failures...)
}

// checkOpens relies on the client, which compares the size when it opens a file.
func checkOpens(body io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	return body.Close()
}

func newestPayloads(m manifest.Manifest) (payloads []manifest.Payload) {
	for _, platform := range m.Platforms() {
		newest := map[string]manifest.Release{} // by channel
		for _, r := range m.For(platform).Releases {
			for channel := range r.Channels {
				if r.Withdrawn == "" {
					newest[channel] = r
				}
			}
		}
		for _, r := range newest {
			payloads = append(payloads, r.Payloads...)
		}
	}
	return payloads
}
