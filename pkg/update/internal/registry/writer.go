package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/base/objects"
)

// maxSuperseded limits the list of earlier manifests, for a registry that never deletes one.
// With maxLayers, a manifest then stays within GitLab's 250 KB.
const maxSuperseded = 2000

// maxRequired keeps a manifest within maxManifest, in a registry that does not limit its layers.
const maxRequired = 5000

// A Writer changes the artifact. Readers see nothing of that before Commit. A registry has no
// conditional write, so the caller holds a lock from the List before a Commit until that returns.
type Writer struct {
	connection
	index    Index
	uploaded map[string]v1.Descriptor // for the next Commit
	lost     map[v1.Hash]bool         // the blobs that the registry turned out to lack
	config   *v1.Descriptor           // nil until its blob is uploaded
	values   []string                 // the digests of the manifests that SetValue has written
	deleted  []string                 // those of the manifests that DeleteSuperseded has deleted
}

// Writer uses the credentials of `docker login`, unless the location has its own.
func (r *Registry) Writer(ctx context.Context) (*Writer, error) {
	if r.auth == authn.Anonymous {
		auth, err := authn.Resolve(ctx, authn.DefaultKeychain, r.tag.Registry)
		if err != nil {
			return nil, fmt.Errorf("cannot find the registry's credentials: %w", err)
		}
		r.auth = auth
	}
	c, err := r.connect(ctx, transport.PushScope)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", r, err)
	}
	return &Writer{connection: c, uploaded: map[string]v1.Descriptor{}, lost: map[v1.Hash]bool{}}, nil
}

// List asks the registry again. It includes the files that Publish has uploaded.
func (w *Writer) List(ctx context.Context) ([]objects.Info, error) {
	index, err := w.connection.index(ctx, w.index)
	if err != nil {
		return nil, err
	}
	w.index = index
	var all []objects.Info
	for name, file := range w.files() {
		created, _ := time.Parse(time.RFC3339, file.Annotations[createdKey]) // without one it is old
		all = append(all, objects.Info{Name: name, Size: file.Size, Modified: created})
	}
	return all, nil
}

func (w *Writer) files() map[string]v1.Descriptor {
	files := maps.Clone(w.index.Files)
	maps.DeleteFunc(files, func(_ string, file v1.Descriptor) bool { return w.lost[file.Digest] })
	maps.Copy(files, w.uploaded)
	return files
}

// ForgetLost asks for every file's blob. List and Commit then leave out those that are missing.
func (w *Writer) ForgetLost(ctx context.Context) error {
	for _, file := range w.index.Files {
		response, err := w.send(ctx, http.MethodHead, w.base.JoinPath("blobs", file.Digest.String()), nil)
		if errors.Is(err, fs.ErrNotExist) {
			w.lost[file.Digest] = true
			continue
		}
		if err != nil {
			return err
		}
		_ = response.Body.Close()
	}
	return nil
}

// Get returns a file as of the last List.
func (w *Writer) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	file, found := w.index.Files[name]
	if !found {
		return nil, fs.ErrNotExist
	}
	response, err := w.send(ctx, http.MethodGet, w.base.JoinPath("blobs", file.Digest.String()), nil)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// Publish uploads a local file, which the next Commit lists.
func (w *Writer) Publish(ctx context.Context, name, file string) error {
	b, err := readBlob(file)
	if err != nil {
		return err
	}
	layer, err := partial.CompressedToLayer(b)
	if err != nil {
		return err
	}
	described, err := w.upload(ctx, name, layer)
	if err != nil {
		return err
	}
	w.uploaded[name] = described
	return nil
}

// Upload stores a small file. Only a Commit that is given the result lists it.
func (w *Writer) Upload(ctx context.Context, name string, data []byte) (v1.Descriptor, error) {
	return w.upload(ctx, name, static.NewLayer(data, fileType))
}

func (w *Writer) upload(ctx context.Context, name string, layer v1.Layer) (v1.Descriptor, error) {
	if err := remote.WriteLayer(w.tag.Repository, layer, w.options(ctx)...); err != nil {
		return v1.Descriptor{}, w.explain(err)
	}
	described, err := partial.Descriptor(layer)
	if err != nil {
		return v1.Descriptor{}, err
	}
	delete(w.lost, described.Digest)
	described.Annotations = map[string]string{nameKey: name, createdKey: time.Now().UTC().Format(time.RFC3339)}
	return *described, nil
}

func (w *Writer) options(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuth(w.auth), remote.WithTransport(w.inner)}
}

// newManifest returns one without layers.
func (w *Writer) newManifest(ctx context.Context, kind types.MediaType) (v1.Manifest, error) {
	if w.config == nil {
		described, err := w.Upload(ctx, "", []byte("{}"))
		if err != nil {
			return v1.Manifest{}, err
		}
		w.config = &described
	}
	config := v1.Descriptor{MediaType: kind, Digest: w.config.Digest, Size: w.config.Size}
	return v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Config: config}, nil
}

func (w *Writer) writeManifest(ctx context.Context, tag string, m v1.Manifest) (digest string, err error) {
	data, err := json.Marshal(m)
	if err != nil {
		return "", err
	}
	return w.putManifest(ctx, tag, data)
}

// Commit moves the tag to an artifact that has the files of the last List, with these changes.
func (w *Writer) Commit(ctx context.Context, added []v1.Descriptor, removed []string, rank func(name string) Rank) error {
	files := w.files()
	for _, file := range added {
		files[nameOf(file)] = file
	}
	for _, name := range removed {
		delete(files, name)
	}
	sorted, required := byRank(files, rank)
	const fitting = maxLayers - 1 // beside the list of the others
	err := w.writeArtifact(ctx, sorted, max(fitting, min(required, maxRequired)))
	if _, isRefused := errors.AsType[refusal](err); isRefused && required > fitting { // this registry has a limit
		err = w.writeArtifact(ctx, sorted, fitting)
	}
	if err != nil {
		return err
	}
	clear(w.uploaded)
	w.values, w.index.Files = nil, files
	if len(removed) > 0 {
		_ = w.releaseHolders(ctx) // the change is published, and the next removal tries again
	}
	return nil
}

// writeArtifact gives the first files a layer in the artifact's own manifest, up to a limit.
func (w *Writer) writeArtifact(ctx context.Context, files []v1.Descriptor, limit int) error {
	limit = min(limit, len(files))
	more, err := w.writeOverflow(ctx, files[limit:])
	if err != nil {
		return err
	}
	artifact, err := w.newManifest(ctx, configType)
	if err != nil {
		return err
	}
	artifact.Layers = slices.Clone(files[:limit])
	if len(more.Files) > 0 {
		artifact.Layers = append(artifact.Layers, more.layer)
	}
	// A registry cannot list the manifests that have lost their tag, so the artifact does.
	superseded := slices.Concat(w.index.superseded, slices.Compact(w.values), strings.Fields(w.index.digest))
	if !slices.Equal(more.Holders, w.index.overflow.Holders) {
		superseded = append(superseded, w.index.overflow.Holders...)
	}
	superseded = slices.DeleteFunc(superseded, func(digest string) bool { return slices.Contains(w.deleted, digest) })
	superseded = superseded[max(0, len(superseded)-maxSuperseded):]
	artifact.Annotations = map[string]string{supersededKey: strings.Join(superseded, " ")}
	digest, err := w.writeManifest(ctx, w.tag.TagStr(), artifact)
	if err != nil {
		return err
	}
	w.index.digest, w.index.superseded, w.index.overflow = digest, superseded, more
	return nil
}

// HasUploads reports whether files of Publish are waiting for a Commit.
func (w *Writer) HasUploads() bool { return len(w.uploaded) > 0 }

// A blob is a local file as a layer.
type blob struct {
	file   string
	digest v1.Hash
	size   int64
}

func readBlob(file string) (blob, error) {
	f, err := os.Open(file)
	if err != nil {
		return blob{}, err
	}
	defer func() { _ = f.Close() }()
	digest, size, err := v1.SHA256(f)
	return blob{file, digest, size}, err
}

func (b blob) Digest() (v1.Hash, error)            { return b.digest, nil }
func (b blob) Size() (int64, error)                { return b.size, nil }
func (b blob) MediaType() (types.MediaType, error) { return fileType, nil }
func (b blob) Compressed() (io.ReadCloser, error)  { return os.Open(b.file) }
