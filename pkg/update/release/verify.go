package release

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// VerifyOptions may be zero for a directory.
type VerifyOptions struct {
	Root         []byte        // what nodes trust; nil for a directory's own first root
	ValidFor     time.Duration // fail if metadata expires within this time
	MetadataOnly bool
	Version      string            // check only the hashes of this version's payloads and files
	Platform     manifest.Platform // with Version: only those of this platform, signed or not
	Log          func(line string) // optional; told of each good payload
}

// Verify reads a directory, URL or bundle as a node does, and applies every payload to
// temporary files. A delta whose source is not a release has only its hash checked.
func Verify(ctx context.Context, location string, o VerifyOptions) (manifest.Manifest, error) {
	var ahead time.Duration
	client, m, err := openVerified(ctx, location, tufclient.Config{Root: o.Root, Now: func() time.Time { return time.Now().Add(ahead) }})
	if err != nil {
		return manifest.Manifest{}, err
	}
	defer func() { _ = client.Close() }()
	if o.ValidFor > 0 {
		ahead = o.ValidFor
		if _, err := client.Manifest(ctx); err != nil {
			return m, fmt.Errorf("in %v, nodes will report: %w", ahead, err)
		}
	}
	if o.MetadataOnly {
		return m, nil
	}
	v := verifier{client: client, log: o.Log, stored: storedPayloads(m), checked: map[string]bool{}}
	files := storedFiles(m)
	if o.Version != "" {
		v.stored, files = contentsOf(m, o.Platform, o.Version)
	} else {
		for platform, r := range m.All() {
			v.applyFrom(ctx, m.For(platform), *r)
		}
	}
	if client.IsBundle() {
		files = bundledExtensions(m)
	}
	for _, f := range files {
		v.record(manifest.Payload{Path: f.Name}, "matches its hash", v.hashFile(ctx, f))
	}
	for _, p := range v.stored {
		if !v.checked[p.Path] {
			v.record(p, "matches its hash", v.hash(ctx, p))
		}
	}
	return m, errors.Join(v.failures...)
}

func contentsOf(m manifest.Manifest, only manifest.Platform, version string) (payloads []manifest.Payload, files []manifest.File) {
	for platform, r := range m.All() {
		isAsked := only == "" || only == platform.Unsigned()
		if isAsked && r.Image.Version == version {
			payloads, files = append(payloads, r.Payloads...), append(files, r.Files...)
		}
	}
	return payloads, files
}

// openVerified is openLocation with the manifest, which it verifies as a node does.
func openVerified(ctx context.Context, location string, cfg tufclient.Config) (*tufclient.Client, manifest.Manifest, error) {
	client, err := openLocation(location, cfg)
	if err != nil {
		return nil, manifest.Manifest{}, err
	}
	m, err := client.Manifest(ctx)
	if err != nil {
		_ = client.Close()
		return nil, m, err
	}
	return client, m, nil
}

func openLocation(location string, cfg tufclient.Config) (*tufclient.Client, error) {
	info, err := os.Stat(location)
	isURL := strings.Contains(location, "://")
	switch {
	case !isURL && err != nil:
		return nil, fmt.Errorf("cannot find a repository or bundle: %w", err)
	case !isURL && info.IsDir():
		if cfg.Root == nil {
			cfg.Root, err = FirstRoot(location)
			if err != nil {
				return nil, err
			}
		}
		path := strings.TrimPrefix(filepath.ToSlash(resolve(location)), "/") // on Windows, it begins with a drive
		location = (&url.URL{Scheme: "file", Path: "/" + path}).String()
	case cfg.Root == nil:
		return nil, errors.New("cannot verify a URL or bundle without a trusted root: name it with --root")
	case !isURL:
		return tufclient.OpenBundle(location, cfg)
	}
	cfg.URLs = []string{location}
	return tufclient.New(cfg)
}

type verifier struct {
	client   *tufclient.Client
	log      func(string)
	stored   []manifest.Payload
	checked  map[string]bool // by path
	failures []error
}

func (v *verifier) record(p manifest.Payload, success string, err error) {
	v.checked[p.Path] = true
	if err != nil {
		v.failures = append(v.failures, fmt.Errorf("cannot verify %s: %w", p.Path, err))
	} else if v.log != nil {
		v.log(p.Path + " " + success)
	}
}

// applyFrom applies a release's full payload, and to the result every delta from it.
func (v *verifier) applyFrom(ctx context.Context, m manifest.Manifest, source manifest.Release) {
	full, _ := source.Payload("")
	if !slices.Contains(v.stored, full) {
		return // pruned, or not in this bundle
	}
	var old scratch
	defer old.close()
	err := v.apply(ctx, full, payload.Job{Want: source.Image}, &old)
	v.record(full, "installs "+source.Image.Version, err)
	if err != nil {
		return
	}
	for _, r := range m.Releases {
		if delta, ok := r.Payload(source.Image.RootHash); ok && slices.Contains(v.stored, delta) {
			var result scratch
			v.record(delta, "updates "+source.Image.Version+" to "+r.Image.Version, v.apply(ctx, delta, payload.Job{
				Want:    r.Image,
				OldRoot: io.NewSectionReader(old.root, 0, source.Image.Root.Size),
				OldUKI:  io.NewSectionReader(old.uki, 0, source.Image.UKI.Size),
			}, &result))
			result.close()
		}
	}
}

func (v *verifier) apply(ctx context.Context, p manifest.Payload, job payload.Job, to *scratch) error {
	if err := to.create(); err != nil {
		return err
	}
	job.Info, job.Root, job.Verity, job.UKI, job.Loader = p.Info, to.root, to.verity, to.uki, to.loader
	job.Open = func(ctx context.Context, offset int64) (io.ReadCloser, error) { return v.client.Open(ctx, p, offset) }
	return payload.Apply(ctx, job)
}

func (v *verifier) hash(ctx context.Context, p manifest.Payload) error {
	body, err := v.client.Open(ctx, p, 0)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	_, err = io.Copy(io.Discard, checkHash(body, p.Info.SHA256))
	return err
}

func (v *verifier) hashFile(ctx context.Context, f manifest.File) error {
	body, err := v.client.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	_, err = io.Copy(io.Discard, checkHash(body, f.SHA256))
	return err
}

// scratch is a slot in unlinked temporary files.
type scratch struct{ root, verity, uki, loader *os.File }

func (s *scratch) create() (err error) {
	for _, f := range []**os.File{&s.root, &s.verity, &s.uki, &s.loader} {
		*f, err = os.CreateTemp("", "corebox-verify-")
		if err != nil {
			return err
		}
		if err := os.Remove((*f).Name()); err != nil {
			return err
		}
	}
	return nil
}

func (s *scratch) close() {
	for _, f := range []*os.File{s.root, s.verity, s.uki, s.loader} {
		_ = f.Close()
	}
}
