package reader

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// export copies an image of this host's engine to the spool.
func (p *pinner) export(ctx context.Context, name string) (project.Image, error) {
	blobs, err := p.save(ctx, name)
	if err != nil {
		return project.Image{}, fmt.Errorf("cannot export the image %s: %w", name, err)
	}
	config, err := p.configInEngine(ctx, name)
	if err != nil {
		return project.Image{}, fmt.Errorf("cannot export the image %s: %w", name, err)
	}
	// No registry has this name, and its tag is the image's ID.
	return withConfig(project.Image{Name: name, Pinned: "corebox.localhost/" + p.request.Group + ":" + blobs[0].Digest[:32], Blobs: blobs}, config), nil
}

func (p *pinner) save(ctx context.Context, name string) ([]project.Blob, error) {
	stream, err := p.docker.Client().ImageSave(ctx, []string{name})
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }() // it was only read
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
