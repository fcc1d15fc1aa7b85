package release

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/update/internal/mutex"
	"github.com/corebox-os/corebox/pkg/update/internal/registry"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A destination is a bucket or a registry that holds a repository.
type destination interface {
	mutex.Store
	List(ctx context.Context) ([]objects.Info, error)
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// Publish uploads a file whose name has its hash, and so needs no lock.
	Publish(ctx context.Context, name, file string) error
	// prepare does the part of a change that readers cannot see. The rest is for under the lock,
	// and is nil if there is nothing to do.
	prepare(ctx context.Context, c change) (applier, error)
}

// An applier makes a change visible, and says how many of its files are. base is the timestamp that
// the change succeeds.
type applier func(ctx context.Context, base []byte) (written int, err error)

// A remote is a destination for which a Repository's directory is a cache. That has the current
// metadata, and the payloads that were needed.
type remote struct {
	destination
	ctx    context.Context
	listed map[string]objects.Info
	// The state that the next change succeeds:
	base  []byte // the timestamp
	roots int    // how many there are
}

// At calls use with r set to the repository at a location: a directory, s3://BUCKET/PREFIX or
// oci://HOST/NAME. For the last two r.Dir is a temporary directory meanwhile.
func (r *Repository) At(ctx context.Context, location string, use func() error) error {
	if !strings.Contains(location, "://") {
		r.Dir = location
		return use()
	}
	to, name, err := openRemote(ctx, location)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "corebox-repository-")
	if err != nil {
		return fmt.Errorf("cannot create a temporary directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	r.Dir, r.remote, r.remoteName = dir, to, name
	defer func() { r.Dir, r.remote, r.remoteName = "", nil, "" }()
	err = r.pull()
	if err == nil {
		err = use()
	}
	if err != nil {
		return renamed{err, dir, name}
	}
	return nil
}

// Location is r.Dir, or the bucket or registry that it stands for, without credentials.
func (r *Repository) Location() string { return cmp.Or(r.remoteName, r.Dir) }

// renamed is an error that speaks of the destination instead of its cache.
type renamed struct {
	error
	dir, name string
}

func (e renamed) Error() string { return strings.ReplaceAll(e.error.Error(), e.dir, e.name) }
func (e renamed) Unwrap() error { return e.error }

func openRemote(ctx context.Context, location string) (to *remote, name string, err error) {
	u, err := url.Parse(location)
	if err != nil { // its text would repeat a password
		return nil, "", fmt.Errorf("cannot read the repository's location: %w", errors.Unwrap(err))
	}
	if u.Scheme != "s3" && !registry.IsScheme(u.Scheme) {
		return nil, "", fmt.Errorf("cannot write to %s: name a directory, s3://BUCKET/PREFIX or oci://HOST/NAME", u.Redacted())
	}
	if u.Scheme == "s3" {
		site, err := objects.OpenSite(location)
		if err != nil {
			return nil, "", fmt.Errorf("cannot use the bucket: %w", err)
		}
		return &remote{destination: bucket{site}, ctx: ctx}, "s3://" + u.Host + u.Path, nil
	}
	place, err := registry.New(u, nil)
	if err != nil {
		return nil, "", err
	}
	writer, err := place.Writer(ctx)
	if err != nil {
		return nil, "", err
	}
	return &remote{destination: artifact{writer}, ctx: ctx}, place.String(), nil
}

func (to *remote) list(ctx context.Context) error {
	all, err := to.List(ctx)
	to.listed = map[string]objects.Info{}
	for _, info := range all {
		to.listed[info.Name] = info
	}
	return err
}

func (to *remote) listedRoots() (names []string) {
	for name := range to.listed {
		if isRoot, _ := filepath.Match("metadata/*.root.json", name); isRoot { // the pattern is valid
			names = append(names, name)
		}
	}
	return names
}

// read returns nil for a small file that the destination lacks.
func (to *remote) read(ctx context.Context, name string) ([]byte, error) {
	data, err := readSmall(to.Get(ctx, name))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return data, nil
}

// readSmall takes the result of opening a file, and returns nil if there is none.
func readSmall(body io.ReadCloser, err error) ([]byte, error) {
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	return io.ReadAll(io.LimitReader(body, manifest.MaxSize+1))
}

// readFile returns a small file as the repository has it now, or nil.
func (r *Repository) readFile(name string) ([]byte, error) {
	if r.remote != nil {
		return r.remote.read(r.remote.ctx, name)
	}
	return readSmall(os.Open(filepath.Join(r.Dir, name)))
}

// pull brings the metadata in the cache up to date. It verifies nothing: load does.
func (r *Repository) pull() error {
	if r.remote == nil {
		return nil
	}
	if err := r.pullMetadata(); err != nil {
		return fmt.Errorf("cannot read %s: %w", r.Dir, err)
	}
	return nil
}

func (r *Repository) pullMetadata() error {
	if err := r.remote.list(r.remote.ctx); err != nil {
		return err
	}
	roots := r.remote.listedRoots()
	for _, name := range append(roots, RootFile) {
		if _, err := r.pullFile(name); err != nil {
			return err
		}
	}
	r.remote.roots = len(roots)
	r.remote.base = nil
	for name, depth := tufclient.TimestampFile, 0; name != ""; depth++ {
		data, err := r.pullFile(name)
		if err != nil {
			return err
		}
		if depth == 0 {
			r.remote.base = data
		}
		name = referredFile(data, depth)
	}
	return nil
}

// referredFile returns what the timestamp (depth 0), the snapshot or the targets metadata names, or "".
func referredFile(data []byte, depth int) string {
	var m struct {
		Signed struct {
			Meta    map[string]struct{ Version int64 }
			Targets map[string]struct{ Hashes map[string]string }
		}
	}
	if json.Unmarshal(data, &m) != nil {
		return ""
	}
	switch depth {
	case 0:
		return tufclient.MetadataFile(metadata.SNAPSHOT, m.Signed.Meta[snapshotEntry].Version)
	case 1:
		return tufclient.MetadataFile(metadata.TARGETS, m.Signed.Meta[targetsEntry].Version)
	case 2:
		return tufclient.TargetFile(manifest.Target, m.Signed.Targets[manifest.Target].Hashes["sha256"])
	}
	return ""
}

func (r *Repository) pullFile(name string) ([]byte, error) {
	if !filepath.IsLocal(name) {
		return nil, fmt.Errorf("its metadata names the file %.100q", name)
	}
	data, err := r.readFile(name)
	if err != nil || data == nil {
		return nil, err
	}
	return data, r.store(name, bytes.NewReader(data))
}

// localFile returns the path of a payload or download, which it fetches first if need be.
func (r *Repository) localFile(name string) (string, error) {
	file := filepath.Join(r.Dir, name)
	if r.remote == nil || exists(file) {
		return file, nil
	}
	body, err := r.remote.Get(r.remote.ctx, name)
	if err != nil {
		return "", fmt.Errorf("cannot download %s: %w", file, err)
	}
	defer func() { _ = body.Close() }()
	return file, r.store(name, body)
}

// upload passes a file of the cache on to the destination.
func (r *Repository) upload(name string) error {
	file := filepath.Join(r.Dir, name)
	info, err := os.Stat(file)
	if err == nil {
		err = r.remote.Publish(r.remote.ctx, name, file)
	}
	if err != nil {
		return fmt.Errorf("cannot upload %s: %w", file, err)
	}
	r.remote.listed[name] = objects.Info{Name: name, Size: info.Size(), Modified: r.now()}
	return nil
}

// stored lists the files below some directories, with their sizes and times.
func (r *Repository) stored(dirs ...string) (all []objects.Info, err error) {
	if r.remote != nil {
		err := r.remote.list(r.remote.ctx)
		for name, info := range r.remote.listed {
			top, _, _ := strings.Cut(name, "/")
			if slices.Contains(dirs, top) {
				all = append(all, info)
			}
		}
		return all, err
	}
	for _, dir := range dirs {
		err := fs.WalkDir(os.DirFS(r.Dir), dir, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			info, err := entry.Info()
			if err == nil {
				all = append(all, objects.Info{Name: name, Size: info.Size(), Modified: info.ModTime()})
			}
			return err
		})
		if err != nil && exists(filepath.Join(r.Dir, dir)) {
			return nil, err
		}
	}
	return all, nil
}
