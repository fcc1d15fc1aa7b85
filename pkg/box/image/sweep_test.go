package image_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// twoImages has the images a and b. Each has a layer of its own name, on the layer "base".
type twoImages struct {
	*image.Store
	t      *testing.T
	dir    string
	a, b   *image.Image
	layers map[string]v1.Descriptor
}

func newTwoImages(t *testing.T) *twoImages {
	s := &twoImages{t: t, dir: t.TempDir(), layers: map[string]v1.Descriptor{}}
	s.open()
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	done := s.Write()
	for _, name := range []string{"base", "a", "b"} {
		digest, size, err := s.Blobs.Add(bytes.NewReader(imagetest.Layer(t, map[string]string{name: name})))
		require.NoError(t, err)
		s.layers[name] = v1.Descriptor{Digest: digest, Size: size}
	}
	compose := func(name string) *image.Image {
		base, own := s.layers["base"], s.layers[name]
		config := &v1.ConfigFile{RootFS: v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{base.Digest, own.Digest}}}
		i, err := s.Compose(t.Context(), config, []v1.Descriptor{base, own}, "")
		require.NoError(t, err)
		return i
	}
	s.a, s.b = compose("a"), compose("b")
	require.NoError(t, done())
	return s
}

func (s *twoImages) open() {
	var err error
	s.Store, err = image.Open(s.dir)
	require.NoError(s.t, err)
}

// usedBy tells the store the images of its containers.
func (s *twoImages) usedBy(ids ...string) { s.Collect(func() []string { return ids }) }

// left names the layers that are unpacked, and those whose blobs are there.
func (s *twoImages) left() string {
	var unpacked, blobs []string
	for _, name := range []string{"base", "a", "b"} {
		if _, err := os.Stat(s.Layer(s.layers[name].Digest)); err == nil {
			unpacked = append(unpacked, name)
		}
		if _, err := s.Blobs.Size(s.layers[name].Digest); err == nil {
			blobs = append(blobs, name)
		}
	}
	return strings.Join(unpacked, " ") + "; " + strings.Join(blobs, " ")
}

func TestWhichLayersTheSweepDeletes(t *testing.T) {
	need.Root(t)
	const all, onlyB = "base a b; base a b", "base b; base b"
	remove := func(s *twoImages) { require.NoError(s.t, s.Remove(s.a.ID)) }
	for name, c := range map[string]struct {
		do   func(*twoImages)
		want string
	}{
		"nothing was removed": {func(s *twoImages) { s.Untidy(); s.usedBy() }, all},
		"one image":           {remove, onlyB},
		"both images":         {func(s *twoImages) { remove(s); require.NoError(s.t, s.Remove(s.b.ID)) }, "; "},
		"a container uses it": {func(s *twoImages) { s.usedBy(s.a.ID.String()); remove(s) }, "base a b; base b"},
		"containers use others, or none": {func(s *twoImages) {
			s.usedBy("", s.b.ID.String(), "sha256:"+strings.Repeat("0", 64))
			remove(s)
		}, onlyB},
		"during a pull": {func(s *twoImages) { s.Write(); remove(s) }, all},
		"after a pull":  {func(s *twoImages) { done := s.Write(); remove(s); require.NoError(s.t, done()) }, onlyB},
		"the other image is unreadable": {func(s *twoImages) {
			require.NoError(s.t, s.Blobs.Delete(s.b.Manifest))
			remove(s)
		}, all},
		"the list of images is unreadable": {func(s *twoImages) { require.NoError(s.t, s.Close()); s.Untidy(); s.usedBy() }, all},
		"a restart before the sweep": {func(s *twoImages) {
			s.Write()
			remove(s)
			require.NoError(s.t, s.Close())
			s.open()
			s.usedBy()
		}, onlyB},
		"the list of images is lost": {func(s *twoImages) {
			require.NoError(s.t, s.Close())
			require.NoError(s.t, os.Remove(s.dir+"/images.db"))
			s.open()
			s.usedBy()
		}, all},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTwoImages(t)
			c.do(s)
			if got := s.left(); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if halves, _ := filepath.Glob(s.dir + "/layers/.*"); len(halves) > 0 {
				t.Errorf("%q are left", halves)
			}
		})
	}
}

// addStray adds a blob that no image needs.
func (s *twoImages) addStray(content string) v1.Hash {
	digest, _, err := s.Blobs.Add(strings.NewReader(content))
	require.NoError(s.t, err)
	return digest
}

func TestTheSweepDeletesNothingThatItCannotJudge(t *testing.T) {
	s := withTwoImages(t)
	damaged, itsLayer := s.addStray("a damaged config"), s.addStray("a layer")
	s.Untidy()
	s.usedBy(damaged.String())
	_, err := s.Blobs.Size(itsLayer)
	require.NoError(t, err)

	found, err := s.Unreadable()
	require.NoError(t, err)
	require.Empty(t, found)
	require.NoError(t, s.Blobs.Delete(s.b.Manifest))
	s.usedBy()
	found, err = s.Unreadable()
	require.NoError(t, err)
	require.Contains(t, found, s.b.ID.String())
}

func TestOnlyASweepThatFailedIsRepeated(t *testing.T) {
	s := withTwoImages(t)
	blobs, err := filepath.Glob(s.dir + "/*/sha256")
	require.NoError(t, err)
	obstacle := blobs[0] + "/../partial/directory"
	require.NoError(t, os.MkdirAll(obstacle+"/full", 0o700))
	s.Untidy()
	s.usedBy()
	require.Error(t, s.Leftover())

	require.NoError(t, os.RemoveAll(obstacle))
	s.usedBy()
	require.NoError(t, s.Leftover())
	stray := s.addStray("a layer")
	s.usedBy()
	_, err = s.Blobs.Size(stray)
	require.NoError(t, err)
}
