package tufclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// clockSkew is how far the node's clock may be behind the publisher's. It allows for a
// hardware clock set to local time.
const clockSkew = 24 * time.Hour

type verified struct {
	version  int64 // of the targets metadata
	manifest manifest.Manifest
}

// updateRoot follows the chain of roots to its end (TUF section 5.3). Cached links come
// first, so a source cannot bring back a revoked key by hiding or replacing one.
func (c *Client) updateRoot(ctx context.Context, t *trustedmetadata.TrustedMetadata, s source) (err error) {
	defer RecoverMalformed(&err)
chain:
	for range maxRotations {
		version := t.Root.Signed.Version + 1
		cached, err := c.cache.roots(version)
		if err != nil {
			return err
		}
		for _, data := range cached {
			if _, err := t.UpdateRoot(data); err == nil {
				continue chain
			}
		}
		name := MetadataFile(metadata.ROOT, version)
		data, err := read(ctx, s, name, maxRoot)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		if _, err := t.UpdateRoot(data); err != nil {
			return Explain(name, err)
		}
		if err := c.cache.addRoot(version, data); err != nil {
			return err
		}
	}
	return fmt.Errorf("the root was rotated %d times or more: configure a newer root", maxRotations)
}

// verifyMirror goes from the final root to the manifest (TUF sections 5.4 to 5.7). It
// stores metadata only once all of it is verified, so that a half-copied mirror does not
// make the others look stale.
func (c *Client) verifyMirror(ctx context.Context, root *trustedmetadata.TrustedMetadata, s source) (_ *verified, err error) {
	defer RecoverMalformed(&err)
	t := *root
	t.Targets = map[string]*metadata.Metadata[metadata.TargetsType]{}
	timestamp, err := c.updateTimestamp(ctx, &t, s)
	if err != nil {
		return nil, err
	}

	_, _ = t.UpdateSnapshot(c.cache.get(metadata.SNAPSHOT), true) // as for the timestamp
	meta := t.Timestamp.Signed.Meta["snapshot.json"]
	name := MetadataFile(metadata.SNAPSHOT, meta.Version)
	snapshot, err := c.readListed(ctx, s, name, metadata.SNAPSHOT, sizeLimit(meta.Length, maxSnapshot), meta.Hashes)
	if err != nil {
		return nil, err
	}
	if _, err := t.UpdateSnapshot(snapshot, false); err != nil {
		return nil, Explain(name, err)
	}

	meta = t.Snapshot.Signed.Meta["targets.json"]
	name = MetadataFile(metadata.TARGETS, meta.Version)
	targets, err := c.readListed(ctx, s, name, metadata.TARGETS, sizeLimit(meta.Length, maxTargets), meta.Hashes)
	if err != nil {
		return nil, err
	}
	list, err := t.UpdateTargets(targets)
	if err != nil {
		return nil, Explain(name, err)
	}

	m, encoded, err := c.readManifest(ctx, s, list.Signed)
	if err != nil {
		return nil, err
	}
	// Each file is a floor of its own, so all are stored even if one cannot be.
	return &verified{list.Signed.Version, m}, cmp.Or(
		c.cache.put(metadata.TIMESTAMP, timestamp), c.cache.put(metadata.SNAPSHOT, snapshot),
		c.cache.put(metadata.TARGETS, targets), c.cache.put(cachedManifest, encoded))
}

func (c *Client) updateTimestamp(ctx context.Context, t *trustedmetadata.TrustedMetadata, s source) ([]byte, error) {
	if err := checkTime(metadata.ROOT, t.RefTime, time.Time{}, t.Root.Signed.Expires); err != nil {
		return nil, err
	}
	// The cached timestamp sets the lowest acceptable version, even if it has expired. If
	// its key is no longer trusted it has no effect, which undoes a fast-forward attack.
	cached := c.cache.get(metadata.TIMESTAMP)
	_, _ = t.UpdateTimestamp(cached)
	data, err := read(ctx, s, TimestampFile, maxTimestamp)
	if err != nil {
		return nil, err
	}
	switch _, err := t.UpdateTimestamp(data); {
	case errors.Is(err, &metadata.ErrEqualVersionNumber{}):
		data = cached
	case errors.Is(err, &metadata.ErrExpiredMetadata{}): // checkTime says when
	case err != nil:
		return nil, Explain(TimestampFile, err)
	}
	signed := t.Timestamp.Signed
	return data, checkTime(metadata.TIMESTAMP, t.RefTime, SignedAt(signed.UnrecognizedFields), signed.Expires)
}

func (c *Client) readManifest(ctx context.Context, s source, targets metadata.TargetsType) (m manifest.Manifest, encoded []byte, err error) {
	target := targets.Targets[manifest.Target]
	if target == nil {
		return m, nil, fmt.Errorf("it has no %s: this is not a corebox repository", manifest.Target)
	}
	name := TargetFile(manifest.Target, target.Hashes["sha256"].String())
	encoded, err = c.readListed(ctx, s, name, cachedManifest, sizeLimit(target.Length, manifest.MaxSize), target.Hashes)
	if err != nil {
		return m, nil, err
	}
	if err := target.VerifyLengthHashes(encoded); err != nil {
		return m, nil, Explain(manifest.Target, err)
	}
	m, err = manifest.Parse(encoded)
	return m, encoded, err
}

// sizeLimit prefers a file's signed length, which TUF makes optional: a slow mirror could
// take hours to reach the general limit, while the others wait.
func sizeLimit(signed, limit int64) int64 { return min(cmp.Or(signed, limit), limit) }

// readListed reads a file from the source, unless the cached one has the wanted hash.
func (c *Client) readListed(ctx context.Context, s source, name, cacheKey string, limit int64, want metadata.Hashes) ([]byte, error) {
	cached := c.cache.get(cacheKey)
	if sum := sha256.Sum256(cached); bytes.Equal(sum[:], want["sha256"]) {
		return cached, nil
	}
	return read(ctx, s, name, limit)
}

func read(ctx context.Context, s source, name string, limit int64) ([]byte, error) {
	r, err := s.metadata(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%s is larger than its limit of %d bytes", name, limit)
	}
	return data, nil
}
