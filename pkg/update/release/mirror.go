package release

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// MirrorOptions may be zero if the source is a directory, or the mirror exists.
type MirrorOptions struct {
	Root   []byte // any root of the source; nil for the mirror's first root, or else the source directory's
	Delete bool   // also delete the payloads and metadata that are no longer used
}

// Mirrored is what Mirror did.
type Mirrored struct {
	Payloads int // copied
	Bytes    int64
	Removed  Removed
}

// Mirror makes r.Dir a copy of the repository at a directory or URL. It needs no keys, copies
// only what it has verified, and never takes the mirror back to an earlier state. Nodes may
// read the mirror meanwhile, and an interrupted run loses only the payload that it was copying.
func (r *Repository) Mirror(ctx context.Context, source string, o MirrorOptions) (done Mirrored, err error) {
	if Inside(source, r.Dir) {
		return done, fmt.Errorf("cannot mirror %s into itself", source)
	}
	if key := findKey(r.Dir); key != "" {
		return done, fmt.Errorf("cannot mirror into %s: it holds the key %s, which would be served too", r.Dir, key)
	}
	if o.Root == nil {
		o.Root, err = os.ReadFile(filepath.Join(r.Dir, tufclient.MetadataFile(metadata.ROOT, 1)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return done, fmt.Errorf("cannot read the mirror's root: %w", err)
		}
	}
	client, _, err := openVerified(ctx, source, tufclient.Config{Root: o.Root, Now: r.Now}) // as a node would, expiry included
	if err != nil {
		return done, err
	}
	defer func() { _ = client.Close() }()
	s, err := loadWhole(ctx, client, o.Root)
	if err != nil {
		return done, fmt.Errorf("cannot read the source: %w", err)
	}

	if err := makeDir(r.Dir, 0o777); err != nil {
		return done, err
	}
	unlock, err := r.lock()
	if err != nil {
		return done, err
	}
	defer unlock()
	if err := r.checkAdvancesTo(s); err != nil {
		return done, fmt.Errorf("cannot mirror into %s: %w", r.Dir, err)
	}
	for _, p := range storedPayloads(s.manifest) {
		if r.hasPayload(p) {
			continue
		}
		r.logf("copying %s", p.Path)
		if err := r.copyPayload(ctx, client, p); err != nil {
			return done, err
		}
		done.Payloads++
		done.Bytes += p.Info.Size
	}
	for _, f := range storedFiles(s.manifest) {
		if r.has(f.Path(), f.Size, f.SHA256) {
			continue
		}
		r.logf("copying %s", f.Name)
		if err := r.copyFile(ctx, client, f, nil); err != nil {
			return done, err
		}
		done.Bytes += f.Size
	}
	if err := r.copyMetadata(s); err != nil {
		return done, err
	}
	if o.Delete {
		done.Removed, err = r.sweep(s, PruneOptions{})
	}
	return done, err
}

// findKey returns a key file in a directory or one level below it, or "".
func findKey(dir string) string {
	for _, below := range []string{"", "*/"} {
		for _, role := range Roles() {
			keys, _ := fs.Glob(os.DirFS(dir), below+role+"-*.key") // the pattern is valid
			if len(keys) > 0 {
				return keys[0]
			}
		}
	}
	return ""
}

// loadWhole reads a repository from its FIRST root, and checks that the chain has the trusted
// one, unless that is nil.
func loadWhole(ctx context.Context, client *tufclient.Client, trusted []byte) (*state, error) {
	read := func(name string) ([]byte, error) { return client.ReadUnverified(ctx, name) }
	first, err := read(tufclient.MetadataFile(metadata.ROOT, 1))
	if err != nil {
		return nil, err
	}
	s, err := loadFrom(read, first)
	if err != nil {
		return nil, err
	}
	if trusted != nil && !s.hasRoot(trusted) {
		return nil, errors.New("the trusted root is not among its roots: it is another repository, or has missed a rotation")
	}
	return s, nil
}

// checkAdvancesTo refuses to replace what r.Dir holds with another repository or an older state.
func (r *Repository) checkAdvancesTo(source *state) error {
	for version := int64(1); ; version++ {
		name := tufclient.MetadataFile(metadata.ROOT, version)
		root, err := os.ReadFile(filepath.Join(r.Dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return err
		}
		if !source.hasRoot(root) {
			return fmt.Errorf("the source does not have its %s: it is another repository, or an older copy", name)
		}
	}
	current, err := loadPublic(r.Dir)
	if err != nil {
		return r.checkTimestampAdvancesTo(source) // new, interrupted or damaged: copying repairs it
	}
	// After a rotation versions may fall, which is how TUF undoes what a thief has signed.
	sameRoot := current.root.Signed.Version == source.root.Signed.Version
	older := source.timestamp.Version < current.timestamp.Version || source.targets.Version < current.targets.Version
	if sameRoot && older {
		return errors.New("it is newer than the source")
	}
	return nil
}

// checkTimestampAdvancesTo compares what can still be compared of a repository that does not load.
func (r *Repository) checkTimestampAdvancesTo(source *state) error {
	data, err := os.ReadFile(filepath.Join(r.Dir, tufclient.TimestampFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var timestamp struct{ Signed struct{ Version int64 } }
	if json.Unmarshal(data, &timestamp) != nil {
		return nil // it is what is damaged
	}
	rootVersion := source.root.Signed.Version
	rotated := rootVersion > 1 && !exists(filepath.Join(r.Dir, tufclient.MetadataFile(metadata.ROOT, rootVersion)))
	if !rotated && source.timestamp.Version < timestamp.Signed.Version {
		return errors.New("it is damaged, but newer than the source: repair it from a source that is up to date")
	}
	return nil
}

func (r *Repository) copyPayload(ctx context.Context, client *tufclient.Client, p manifest.Payload) error {
	body, err := client.Open(ctx, p, 0)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	return r.copy(tufclient.TargetFile(p.Path, p.Info.SHA256), checkHash(body, p.Info.SHA256))
}

// copyMetadata writes each file AFTER those that it refers to, and the roots last, as a
// rotation does.
func (r *Repository) copyMetadata(s *state) error {
	files := slices.Clone(s.files)
	slices.Reverse(files)
	site, err := r.siteChanges(s)
	if err != nil {
		return err
	}
	c := change{repairs: true, needs: slices.Collect(maps.Keys(contents(s.manifest)))}
	for _, f := range slices.Concat(files, s.roots, []file{{RootFile, s.rootData}}) {
		present, _ := os.ReadFile(filepath.Join(r.Dir, f.name)) // what is unreadable is replaced
		if !bytes.Equal(present, f.data) {
			c.files = append(c.files, f)
		}
	}
	c.files = append(c.files, site...)
	_, err = r.commit(c)
	return err
}

// checkHash returns a reader that ends with an error unless it has read bytes with that SHA-256.
func checkHash(r io.Reader, want string) io.Reader {
	return &hashingReader{from: r, hash: sha256.New(), want: want}
}

type hashingReader struct {
	from io.Reader
	hash hash.Hash
	want string
}

func (h *hashingReader) Read(p []byte) (int, error) {
	n, err := h.from.Read(p)
	h.hash.Write(p[:n])
	if err == io.EOF && hex.EncodeToString(h.hash.Sum(nil)) != h.want {
		return n, errors.New("it does not match its signed hash")
	}
	return n, err
}
