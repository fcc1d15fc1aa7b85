// Package tufclient is the node's client of an update repository. It verifies the manifest by
// TUF and streams payloads, from mirrors or from a bundle. It does not choose a release,
// wait between retries or check a payload's bytes: updated and payload.Apply do.
//
// The checks are those of go-tuf's trustedmetadata. Its Updater is not used, because that
// overwrites the cached root with the configured one, does not sync its cache, and has
// neither mirrors nor cancellation.
package tufclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Config says where a repository is and whom to trust.
type Config struct {
	URLs      []string         // mirrors, in order of preference: http, https, oci or file
	Root      []byte           // any version of the repository's root metadata
	Dir       string           // stores verified metadata; "" remembers nothing
	HTTP      *http.Client     // nil for the default; its Timeout should be zero
	RateLimit int64            // for payloads over HTTP, in bytes a second; 0 for none
	Stall     time.Duration    // the longest wait for a response or its next 16 KiB; 0 for a minute
	Now       func() time.Time // nil for time.Now
	DeltaFrom string           // the root hash from which a bundle may hold a delta; "" for none
}

// A Client reads one repository or bundle. It is safe for concurrent use.
type Client struct {
	root      []byte
	now       func() time.Time
	sources   []source
	bundle    *bundle       // the only source, if not nil
	preferred atomic.Uint32 // modulo len(sources): where Open begins

	mu    sync.Mutex
	cache cache
}

// A source holds a copy of a repository's files. A missing file is fs.ErrNotExist.
type source interface {
	fmt.Stringer
	// metadata opens a small file.
	metadata(ctx context.Context, name string) (io.ReadCloser, error)
	// payload opens, at offset, a file that should have size bytes.
	payload(ctx context.Context, name string, offset, size int64) (io.ReadCloser, error)
}

// New checks the configuration. It touches neither the network nor the disk.
func New(cfg Config) (*Client, error) {
	if len(cfg.URLs) == 0 {
		return nil, errors.New("cannot check for updates: no repository URL is configured")
	}
	if cfg.RateLimit < 0 || cfg.Stall < 0 {
		return nil, errors.New("cannot use a negative rate limit or stall timeout")
	}
	cfg.HTTP, cfg.Stall = cmp.Or(cfg.HTTP, http.DefaultClient), cmp.Or(cfg.Stall, time.Minute)
	c, err := newClient(cfg)
	if err != nil {
		return nil, err
	}
	for _, address := range cfg.URLs {
		s, err := newSource(address, cfg)
		if err != nil {
			return nil, err
		}
		c.sources = append(c.sources, s)
	}
	return c, nil
}

func newClient(cfg Config) (*Client, error) {
	c := &Client{root: []byte(strings.TrimPrefix(string(cfg.Root), "\ufeff")), now: cfg.Now, cache: cache(cfg.Dir)}
	if c.now == nil {
		c.now = time.Now
	}
	_, err := c.configuredRoot()
	return c, err
}

func (c *Client) configuredRoot() (t *trustedmetadata.TrustedMetadata, err error) {
	defer RecoverMalformed(&err)
	t, err = trustedmetadata.New(c.root)
	if err != nil {
		return nil, fmt.Errorf("cannot use the trusted root: %.200s; it must be the repository's root.json, unedited", err)
	}
	t.RefTime = c.now()
	return t, nil
}

// Manifest returns the newest manifest that any mirror can prove. It asks them ALL, so that
// one that lags cannot hide a withdrawal or a revocation, and fails if none is usable:
// cached metadata alone is never a result.
func (c *Client) Manifest(ctx context.Context) (manifest.Manifest, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	trusted, err := c.configuredRoot()
	if err != nil {
		return manifest.Manifest{}, err
	}
	var failures error
	var usable []source
	for _, s := range c.sources {
		if err := c.updateRoot(ctx, trusted, s); errors.Is(err, errStore) {
			return manifest.Manifest{}, err
		} else if err != nil {
			failures = addFailure(failures, s, err)
		} else {
			usable = append(usable, s)
		}
	}
	verify := c.verifyMirror
	if c.bundle != nil {
		verify = c.verifyBundle
	}
	var newest *verified
	for _, s := range usable {
		if v, err := verify(ctx, trusted, s); errors.Is(err, errStore) {
			return manifest.Manifest{}, err
		} else if err != nil {
			failures = addFailure(failures, s, err)
		} else if newest == nil || v.version > newest.version {
			newest = v
		}
	}
	if newest == nil {
		return manifest.Manifest{}, fmt.Errorf("cannot read releases from %w", failures)
	}
	return newest.manifest, nil
}

// NextMirror makes Open begin with the mirror after the one that it last used. Call it
// when a payload turns out corrupt.
func (c *Client) NextMirror() { c.preferred.Add(1) }

// Close releases a bundle's file.
func (c *Client) Close() error {
	if c.bundle != nil {
		return c.bundle.file.Close()
	}
	return nil
}

// addFailure joins errors on one line, for updatectl status.
func addFailure(failures error, s source, err error) error {
	if failures == nil {
		return fmt.Errorf("%s: %w", s, err)
	}
	return fmt.Errorf("%w; nor from %s: %w", failures, s, err)
}
