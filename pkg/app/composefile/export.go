package composefile

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// export describes an image of the engine. It copies the image to the spool, unless the replicas can get it from there.
func (p *pinner) export(ctx context.Context, name string) (project.Image, error) {
	config, blobs, err := p.inspect(ctx, name)
	if err == nil && blobs == nil {
		blobs, err = p.save(ctx, name)
	}
	if err != nil {
		return project.Image{}, fmt.Errorf("cannot export the image %s: %w", name, err)
	}
	return p.exported(name, blobs, config), nil
}

// exported gives an image a name that no registry has, with its ID as the tag.
func (p *pinner) exported(name string, blobs []project.Blob, config *v1.Config) project.Image {
	return withConfig(project.Image{Name: name, Pinned: "corebox.localhost/" + p.request.Group + ":" + blobs[0].Digest[:32], Blobs: blobs}, config)
}

// inspect returns the config of an image. It also returns the blobs that save would, if the engine runs on a node and serves
// them one by one.
func (p *pinner) inspect(ctx context.Context, name string) (*v1.Config, []project.Blob, error) {
	if p.request.Builder == "" {
		config, err := p.configInEngine(ctx, name)
		return config, nil, err
	}
	var response bytes.Buffer
	_, err := p.docker.Client().ImageInspect(ctx, name, client.ImageInspectWithManifests(true), client.ImageInspectWithRawResponse(&response))
	if err != nil {
		return nil, nil, err
	}
	var found struct {
		Config      *v1.Config
		OCIManifest *v1.Manifest
	}
	if err := json.Unmarshal(response.Bytes(), &found); err != nil || found.OCIManifest == nil {
		return found.Config, nil, err
	}
	var blobs []project.Blob
	for _, d := range slices.Concat([]v1.Descriptor{found.OCIManifest.Config}, found.OCIManifest.Layers) {
		if d.Digest.Algorithm != "sha256" {
			return nil, nil, errors.New("its manifest lacks a SHA-256 digest")
		}
		blobs = append(blobs, project.Blob{Digest: d.Digest.Hex, Size: d.Size})
	}
	return found.Config, blobs, nil
}

func (p *pinner) save(ctx context.Context, name string) ([]project.Blob, error) {
	stream, err := p.docker.Client().ImageSave(ctx, []string{name})
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }() // it was only read
	return p.spoolImage(stream)
}

// spoolImage takes the output of `docker save`, and returns the config and the layers.
func (p *pinner) spoolImage(stream io.Reader) ([]project.Blob, error) {
	var index []struct {
		Config string
		Layers []string
	}
	files, links := map[string]project.Blob{}, map[string]string{}
	for archive := tar.NewReader(stream); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		switch file := path.Clean(header.Name); {
		case file == "manifest.json":
			err = json.NewDecoder(archive).Decode(&index)
		case header.Typeflag == tar.TypeSymlink: // for a layer that occurs twice
			links[file] = path.Join(path.Dir(file), header.Linkname)
		case header.Typeflag == tar.TypeReg:
			files[file], err = p.spoolBlob(archive)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(index) != 1 {
		return nil, fmt.Errorf("the engine has %d images of that name", len(index))
	}
	var blobs []project.Blob
	for _, file := range slices.Concat([]string{index[0].Config}, index[0].Layers) {
		blob, found := files[cmp.Or(links[file], file)]
		if !found {
			return nil, fmt.Errorf("the engine's archive lacks %s", file)
		}
		blobs = append(blobs, blob)
	}
	return blobs, nil
}

func (p *pinner) spoolBlob(content io.Reader) (project.Blob, error) {
	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(p.spool, sum), content)
	blob := project.Blob{Digest: fmt.Sprintf("%x", sum.Sum(nil)), Size: size}
	p.offsets[blob.Digest] = p.written
	p.written += size
	return blob, err
}
