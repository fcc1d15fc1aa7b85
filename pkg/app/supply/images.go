//go:build !client

package supply

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/client"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// PrepareEngine gets what the services need to start: their secrets and their images.
func (f *Fetcher) PrepareEngine(ctx context.Context, services []project.Service) error {
	boxd, err := boxconn.Client(local.Root(f.Root))
	if err != nil {
		return err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	for _, s := range services {
		for _, name := range slices.Sorted(maps.Values(s.Secrets)) {
			if _, err := f.awaitSecret(ctx, name); err != nil {
				return errcode.Cause{Service: s.Name}.Mark(fmt.Errorf("service %s: %w", s.Name, err))
			}
		}
		if err := f.getImages(ctx, boxd, s); err != nil {
			return err
		}
	}
	return nil
}

// RestoreImages gets the images of the assigned services. An image that fails does not hold up the others.
func RestoreImages(ctx context.Context, l projectdir.Local) error {
	a, err := l.Assignment()
	if err != nil || len(a.Services) == 0 {
		return err
	}
	f, err := NewFetcher(l)
	if err != nil {
		return err
	}
	boxd, err := boxconn.Client(local.Root(f.Root))
	if err != nil {
		return err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	var failure error
	for _, assigned := range a.Services {
		s, err := f.StandIn(assigned.DefinitionID)
		if err != nil || s.Once { // the repair reports the first, and does not run the second
			continue
		}
		failure = cmp.Or(failure, f.getImages(ctx, boxd, s))
	}
	return failure
}

func (f *Fetcher) getImages(ctx context.Context, boxd *client.Client, s project.Service) error {
	for _, image := range s.Images {
		if err := f.getImage(ctx, boxd, image, s.RegistryAuth); err != nil {
			return errcode.Cause{Code: errcode.NoImage, Service: s.Name}.Mark(fmt.Errorf("cannot get the image %s of service %s: %w", image.Name, s.Name, err))
		}
	}
	if b := s.Tasks().Backup; b != nil && b.Image != nil {
		if err := f.getImage(ctx, boxd, *b.Image, ""); err != nil {
			return errcode.NoImage.Mark(fmt.Errorf("cannot get the image %s for the backups: %w", b.Image.Name, err))
		}
	}
	return nil
}

// awaitSecret gives a node that has just joined, or got its labels, time to receive a secret.
func (f *Fetcher) awaitSecret(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		value, err := os.ReadFile(filepath.Join(f.Root, local.SecretsDir, name))
		if err == nil {
			return value, nil
		}
		if !clock.Sleep(ctx, 200*time.Millisecond) {
			return nil, fmt.Errorf("the node does not have the secret %s; see 'nodectl secret list'", name)
		}
	}
}

func (f *Fetcher) getImage(ctx context.Context, boxd *client.Client, image project.Image, authSecret string) error {
	if _, err := boxd.ImageInspect(ctx, image.Pinned); err == nil {
		return nil
	}
	if len(image.Blobs) > 0 {
		return f.loadImage(ctx, boxd, image, f.Group+"/"+blobstore.Blobs)
	}
	var options client.ImagePullOptions
	if image.Platform != "" {
		var platform ocispec.Platform
		var rest string
		platform.OS, rest, _ = strings.Cut(image.Platform, "/")
		platform.Architecture, platform.Variant, _ = strings.Cut(rest, "/")
		options.Platforms = []ocispec.Platform{platform}
	}
	if authSecret != "" {
		config, err := f.awaitSecret(ctx, authSecret)
		if err != nil {
			return err
		}
		login, err := project.FindLogin(config, image.Pinned)
		if errors.Is(err, project.ErrNoPassword) { // a public image needs none
			if failure := f.pullOrLoad(ctx, boxd, image, options); failure != nil {
				return fmt.Errorf("secret %s: %v: %w", authSecret, err, failure)
			}
			return nil
		}
		if err != nil {
			return fmt.Errorf("secret %s: %w", authSecret, err)
		}
		options.RegistryAuth = login.Header()
	}
	return f.pullOrLoad(ctx, boxd, image, options)
}

// loadImage gives the engine an image whose blobs the replicas have below a path. It leaves out the layers that the engine seems to
// have, and sends them after all if that fails: the files may be from an earlier data root, or have been pruned meanwhile.
func (f *Fetcher) loadImage(ctx context.Context, boxd *client.Client, image project.Image, path string) error {
	var omitted []string
	for _, layer := range image.Blobs[1:] {
		if _, err := os.Stat(boxconn.BlobFile(local.Root(f.Root), layer.Digest)); err == nil {
			omitted = append(omitted, layer.Digest)
		}
	}
	architecture, err := f.loadArchive(ctx, boxd, image, path, omitted)
	if err != nil && len(omitted) > 0 {
		architecture, err = f.loadArchive(ctx, boxd, image, path, nil)
	}
	if err != nil {
		return err
	}
	if image.Platform == "" && architecture != runtime.GOARCH {
		_, _ = boxd.ImageRemove(ctx, image.Pinned, client.ImageRemoveOptions{}) // so that the next attempt fails here too
		return fmt.Errorf("it was built for %s; set 'platform: linux/%s' on the service", architecture, runtime.GOARCH)
	}
	return nil
}

// loadArchive streams an image from the replicas into the engine.
func (f *Fetcher) loadArchive(ctx context.Context, boxd *client.Client, image project.Image, path string, omitted []string) (architecture string, _ error) {
	archive, writer := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := f.writeArchive(ctx, writer, image, path, omitted)
		writer.CloseWithError(err)
		written <- err
	}()
	var output []byte
	response, err := boxd.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err == nil {
		output, err = io.ReadAll(response)
		_ = response.Close() // it was only read
	}
	_ = archive.Close() // it never fails
	if cause := <-written; cause != nil && !errors.Is(cause, io.ErrClosedPipe) {
		return "", cause
	}
	if err != nil {
		return "", err
	}
	loaded, err := boxd.ImageInspect(ctx, image.Pinned)
	if err != nil {
		return "", fmt.Errorf("boxd did not load it: %.300s", output)
	}
	return loaded.Architecture, nil
}

// writeArchive writes the format of `docker save`, without the layers that have the omitted digests.
func (f *Fetcher) writeArchive(ctx context.Context, to io.Writer, image project.Image, path string, omitted []string) error {
	archive := tar.NewWriter(to)
	var names []string
	for _, blob := range image.Blobs {
		if slices.Contains(omitted, blob.Digest) {
			names = append(names, "blobs/sha256/"+blob.Digest)
			continue
		}
		if !slices.Contains(names, blob.Digest) {
			if err := f.writeBlob(ctx, archive, path, blob); err != nil {
				return err
			}
		}
		names = append(names, blob.Digest)
	}
	type entry struct {
		Config           string
		RepoTags, Layers []string
	}
	index, _ := json.Marshal([]entry{{names[0], []string{image.Pinned}, names[1:]}}) // strings always encode
	if err := archive.WriteHeader(&tar.Header{Name: "manifest.json", Mode: 0o644, Size: int64(len(index))}); err != nil {
		return err
	}
	if _, err := archive.Write(index); err != nil {
		return err
	}
	return archive.Close()
}

func (f *Fetcher) writeBlob(ctx context.Context, archive *tar.Writer, path string, blob project.Blob) error {
	body, err := f.replicas.Open(ctx, path+"/"+blob.Digest)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it was only read
	if err := archive.WriteHeader(&tar.Header{Name: blob.Digest, Mode: 0o644, Size: blob.Size}); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(archive, sum), body); err != nil {
		return err
	}
	if fmt.Sprintf("%x", sum.Sum(nil)) != blob.Digest {
		return fmt.Errorf("a replica's copy of %s/%s/%s is damaged", blobstore.Dir, f.Group, blob.Digest)
	}
	return nil
}
