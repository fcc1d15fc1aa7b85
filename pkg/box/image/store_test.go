package image_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func withTwoImages(t *testing.T) *twoImages {
	need.Root(t)
	return newTwoImages(t)
}

func (s *twoImages) parse(text string) name.Reference {
	ref, err := image.Parse(text)
	require.NoError(s.t, err)
	return ref
}

func (s *twoImages) find(what string) *image.Image {
	s.t.Helper()
	i, err := s.Find(what)
	require.NoError(s.t, err)
	return i
}

func TestRemovalTakesOnlyTheImageAndItsNames(t *testing.T) {
	s := withTwoImages(t)
	for text, id := range map[string]v1.Hash{"a:1": s.a.ID, "a:2": s.a.ID, "b:1": s.b.ID, "b:2": s.b.ID} {
		require.NoError(t, s.Tag(id, s.parse(text)))
	}
	require.NoError(t, s.Untag("b:2"))
	require.NoError(t, s.Remove(s.a.ID))
	if err := s.Tag(s.a.ID, s.parse("b:1")); !errors.Is(err, image.ErrNotFound) {
		t.Errorf("tagging a removed image: %v", err)
	}
	for _, gone := range []string{"a:1", "b:2", s.a.ID.Hex[:12], "0000000000"} {
		if i, err := s.Find(gone); !errors.Is(err, image.ErrNotFound) {
			t.Errorf("%s is %v, %v", gone, i, err)
		}
	}
	all, err := s.List()
	require.NoError(t, err)
	if len(all) != 1 || !slices.Equal(all[0].Names, []string{"b:1"}) || s.find("b:1").ID != s.b.ID {
		t.Errorf("the images are %+v", all)
	}
	layers, err := s.Layers(s.b)
	require.NoError(t, err)
	if text, err := os.ReadFile(s.Layer(layers[1].Digest) + "/b"); string(text) != "b" || s.b.Size != int64(len("base"+"b")) {
		t.Errorf("the other image has %d bytes, and the file %q, %v", s.b.Size, text, err)
	}

	again, err := s.Compose(t.Context(), s.a.Config, s.add("base", "a"), "")
	if err != nil || again.ID != s.a.ID || len(again.Names) > 0 {
		t.Errorf("the same image returns as %+v, %v", again, err)
	}
}

// add stores layers that each have one file.
func (s *twoImages) add(names ...string) (layers []v1.Descriptor) {
	for _, name := range names {
		digest, size, err := s.Blobs.Add(bytes.NewReader(imagetest.Layer(s.t, map[string]string{name: name})))
		require.NoError(s.t, err)
		layers = append(layers, v1.Descriptor{Digest: digest, Size: size})
	}
	return layers
}

func TestOnlyImagesThatACacheHasPulledMayBeCollected(t *testing.T) {
	s := withTwoImages(t)
	own, caching := t.Context(), image.Caching(t.Context())
	pull := func(ctx context.Context, repository string) *image.Image {
		config := &v1.ConfigFile{Author: repository, RootFS: v1.RootFS{Type: "layers"}}
		i, err := s.Compose(ctx, config, nil, "", s.parse(repository+":1"), s.parse(repository+"@sha256:"+strings.Repeat("1", 64)))
		require.NoError(t, err)
		return i
	}
	if pull(caching, "cached").Pinned() || !pull(own, "pulled").Pinned() || !pull(caching, "pulled").Pinned() {
		t.Error("a cache pins its image, or a user's pull does not pin one for good")
	}
	require.NoError(t, s.Tag(s.find("cached:1").ID, s.parse("cached:mine")))
	if !s.find("cached:1").Pinned() {
		t.Error("a tag does not pin an image")
	}
}

func TestFailedTransferLeavesNothing(t *testing.T) {
	s := withTwoImages(t)
	for _, outcome := range []error{nil, errors.New("the connection is lost")} {
		end := s.Attempt()
		blob := s.add("c")[0]
		content := imagetest.Layer(t, map[string]string{"c": "c"})
		require.NoError(t, s.Stage(t.Context(), blob.Digest, bytes.NewReader(content), blob.Size))
		err := outcome
		end(&err)
		_, sizeErr := s.Blobs.Size(blob.Digest)
		entries, _ := os.ReadDir(s.dir + "/layers")
		isKept, isStaged := sizeErr == nil, len(entries) > 3
		if !errors.Is(err, outcome) || isKept != (outcome == nil) || isStaged != (outcome == nil) {
			t.Errorf("after %v: %v; the blob stays: %t; the layers are %v", outcome, err, isKept, entries)
		}
	}
}

func TestHalfUnpackedLayerGoesAtTheNextStart(t *testing.T) {
	s := withTwoImages(t)
	require.NoError(t, os.Mkdir(s.dir+"/layers/.new-1", 0o700))
	require.NoError(t, s.Close())
	s.open()
	if entries, err := os.ReadDir(s.dir + "/layers"); err != nil || len(entries) != 3 {
		t.Errorf("the layers are %v, %v", entries, err)
	}
}

func TestUnreadableImageIsReported(t *testing.T) {
	s := withTwoImages(t)
	require.NoError(t, s.Blobs.Delete(s.a.ID))
	found, err := s.Unreadable()
	require.NoError(t, err)
	all, err := s.List()
	require.NoError(t, err)
	if len(found) != 1 || found[s.a.ID.String()] == nil || len(all) != 1 {
		t.Errorf("unreadable: %v; listed: %v", found, all)
	}
}

func TestRefusedManifests(t *testing.T) {
	s := withTwoImages(t)
	layer := s.layers["a"]
	diffs, other := []v1.Hash{layer.Digest}, v1.Hash{Algorithm: "sha512", Hex: layer.Digest.Hex + layer.Digest.Hex}
	for _, c := range []struct {
		layers []v1.Descriptor
		diffs  []v1.Hash
		want   string
	}{
		{nil, diffs, "has 0 layers"},
		{slices.Repeat([]v1.Descriptor{layer}, 128), slices.Repeat(diffs, 128), "<nil>"},
		{slices.Repeat([]v1.Descriptor{layer}, 129), slices.Repeat(diffs, 129), "at most 128"},
		{[]v1.Descriptor{{Digest: layer.Digest, Size: -1}}, diffs, "lacks a size"},
		{[]v1.Descriptor{{Digest: other}}, diffs, "sha256 digest"},
		{[]v1.Descriptor{layer}, []v1.Hash{other}, "sha256 digest"},
	} {
		err := image.Check(&v1.Manifest{Layers: c.layers}, &v1.ConfigFile{RootFS: v1.RootFS{DiffIDs: c.diffs}})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
	if i, err := s.Compose(t.Context(), s.a.Config, nil, ""); err == nil {
		t.Errorf("a manifest without the layers of its config became %+v", i)
	}
}

// Signature policies match these names.
func TestFullNames(t *testing.T) {
	for text, want := range map[string]string{"tool": "docker.io/library/tool", "registry.example/library/tool": "registry.example/library/tool"} {
		ref, err := image.Parse(text)
		require.NoError(t, err)
		if got := image.Full(ref.Context()); got != want {
			t.Errorf("%s is %s", text, got)
		}
	}
}
