package registry

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A shelf is a registry that believes everything: content by the last name of its path.
type shelf map[string][]byte

func (s shelf) put(kind types.MediaType, content any) v1.Descriptor {
	raw, ok := content.([]byte)
	if !ok {
		raw, _ = json.Marshal(content)
	}
	digest, size, _ := v1.SHA256(bytes.NewReader(raw))
	s[digest.String()], s["1"] = raw, raw // the last one has the tag
	return v1.Descriptor{MediaType: kind, Digest: digest, Size: size}
}

// image puts one there of a good layer and of another, with what change does to it.
func (s shelf) image(t testing.TB, layer []byte, change func(*v1.Manifest, *v1.ConfigFile)) v1.Descriptor {
	m := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1}
	config := v1.ConfigFile{OS: "linux", Architecture: image.Platform().Architecture}
	for _, content := range [][]byte{imagetest.Layer(t, map[string]string{"good": "yes"}), layer} {
		d := s.put(types.OCIUncompressedLayer, content)
		m.Layers, config.RootFS.DiffIDs = append(m.Layers, d), append(config.RootFS.DiffIDs, d.Digest)
	}
	if change != nil {
		change(&m, &config)
	}
	size := m.Config.Size
	m.Config = s.put(types.OCIConfigJSON, config)
	m.Config.Size += size
	d := s.put(m.MediaType, m)
	d.Platform = config.Platform()
	return d
}

func (s shelf) index(of ...v1.Descriptor) v1.Descriptor {
	return s.put(types.OCIImageIndex, v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: of})
}

func (s shelf) serve(w http.ResponseWriter, r *http.Request, _ http.Handler) {
	content := s[path.Base(r.URL.Path)]
	var about struct{ MediaType string }
	json.Unmarshal(content, &about)
	w.Header().Set("Content-Type", about.MediaType)
	w.Write(content)
}

// header is an archive that ends behind the header of its only member.
func header(t *testing.T, h tar.Header) []byte {
	var out bytes.Buffer
	if err := tar.NewWriter(&out).WriteHeader(&h); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// gnuTar returns the archive of what a script makes, with its holes and attributes.
func gnuTar(t *testing.T, script string) []byte {
	t.Helper()
	cmd := exec.Command("/bin/sh", "-ec", script+"; tar --sparse --xattrs -c .")
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestHostile pulls images that are out to do harm, or of no use. Each is refused with its reason,
// and not a file of it stays.
func TestHostile(t *testing.T) {
	need.Root(t)
	small := imagetest.Layer(t, map[string]string{"a": "b"})
	layer := func(content []byte) func(shelf) { return func(s shelf) { s.image(t, content, nil) } }
	changed := func(change func(*v1.Manifest, *v1.ConfigFile)) func(shelf) {
		return func(s shelf) { s.image(t, small, change) }
	}
	mainframe := func(_ *v1.Manifest, c *v1.ConfigFile) { c.Architecture = "s390x" }
	for _, test := range []struct {
		name, want string
		make       func(shelf)
	}{
		{"way out", "escapes the destination directory", layer(header(t, tar.Header{Name: "../../escaped"}))},
		{"disk", "device 8:0", layer(header(t, tar.Header{Name: "etc/passwd", Typeflag: tar.TypeBlock, Devmajor: 8}))},
		{"giant holes", "bomb", layer(gnuTar(t, "truncate -s 1T hole"))},
		{"giant file", "bomb", layer(header(t, tar.Header{Name: "big", Size: 1 << 62}))},
		{"other files", "the image declares", changed(func(_ *v1.Manifest, c *v1.ConfigFile) { c.RootFS.DiffIDs[1].Hex = strings.Repeat("0", 64) })},
		{"other digest", "does not match its digest", func(s shelf) {
			s.image(t, small, func(m *v1.Manifest, _ *v1.ConfigFile) {
				m.Layers[1].Digest.Hex = strings.Repeat("0", 64)
				s[m.Layers[1].Digest.String()] = small
			})
		}},
		{"longer than said", "declares", changed(func(m *v1.Manifest, _ *v1.ConfigFile) { m.Layers[1].Size-- })},
		{"shorter than said", "declares", changed(func(m *v1.Manifest, _ *v1.ConfigFile) { m.Layers[1].Size++ })},
		{"larger than the disk", "prune", changed(func(m *v1.Manifest, _ *v1.ConfigFile) { m.Layers[1].Size = 1 << 60 })},
		{"giant configuration", "the limit is", changed(func(m *v1.Manifest, _ *v1.ConfigFile) { m.Config.Size = 1 << 40 })},
		{"layer without a name", "2 layers, but its config lists 1", changed(func(_ *v1.Manifest, c *v1.ConfigFile) { c.RootFS.DiffIDs = c.RootFS.DiffIDs[:1] })},
		{"many layers", "can be mounted", changed(func(m *v1.Manifest, c *v1.ConfigFile) {
			m.Layers, c.RootFS.DiffIDs = slices.Repeat(m.Layers, 100), slices.Repeat(c.RootFS.DiffIDs, 100)
		})},
		{"list in itself", "does not match", func(s shelf) {
			d := s.index()
			d.Platform = new(image.Platform())
			s.index(d)
			s[d.Digest.String()] = s["1"]
		}},
		{"other processor", "is for linux/s390x", changed(mainframe)},
		{"list for other processors", "is for linux/s390x", func(s shelf) { s.index(s.image(t, small, mainframe)) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, dir := shelf{}, t.TempDir()
			test.make(s)
			err := pull(dir, serve(t, s.serve).String())
			if err == nil || !strings.Contains(err.Error(), test.want) || errdefs.IsNotFound(err) != strings.Contains(test.want, "s390x") {
				t.Errorf("got %v, want %q", err, test.want)
			}
			left := slices.DeleteFunc(names(t, dir), func(name string) bool { // the good layer, cut short, may go on another time
				return strings.Contains(name, "partial/"+s.put("", imagetest.Layer(t, map[string]string{"good": "yes"})).Digest.Hex)
			})
			if len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

func FuzzManifest(f *testing.F) {
	s := shelf{}
	d := s.image(f, imagetest.Layer(f, nil), nil)
	f.Add(s["1"])
	f.Add(bytes.ReplaceAll(s["1"], []byte(`"size":1024,"digest"`), []byte(`"x"`)))
	s.index(d)
	f.Add(s["1"])
	f.Fuzz(func(t *testing.T, manifest []byte) {
		own := maps.Clone(s)
		own["1"] = manifest
		c := Client{Store: imagetest.Store(t)}
		ctx, cancel := context.WithTimeout(t.Context(), firstWait/2)
		defer cancel()
		_, err := c.Pull(ctx, serve(t, own.serve), nil, image.Platform(), silent)
		if blobs, _ := c.Store.Blobs.All(); (err == nil) != (len(blobs) > 0) {
			t.Errorf("%d blobs after %v", len(blobs), err)
		}
	})
}
