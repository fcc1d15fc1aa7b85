package main

import (
	"bytes"
	"io"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/corebox-os/corebox/scripts/image/root"
)

// container writes container.tar, the image corebox for docker load: the binary and its
// tools. It is for trying containers on a node that has no way to a registry.
func (b *builder) container() error {
	t := root.NewTree()
	if err := b.corebox(t); err != nil {
		return err
	}
	t.Symlink("bin", "usr/bin")
	t.Text("etc/passwd", []byte("root:x:0:0::/:/bin/sh\n"))
	var files bytes.Buffer
	if err := t.Write(&files); err != nil {
		return err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files.Bytes())), nil })
	if err != nil {
		return err
	}
	image, err := mutate.AppendLayers(empty.Image, layer)
	if err != nil {
		return err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture = "linux", b.arch.Go()
	config.Config.Cmd, config.Config.Env = []string{"sh"}, []string{"PATH=/usr/bin"}
	if image, err = mutate.ConfigFile(image, config); err != nil {
		return err
	}
	tag, err := name.NewTag("corebox")
	if err != nil {
		return err
	}
	return tarball.WriteToFile(filepath.Join(b.out, "container.tar"), tag, image)
}
