package registry

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// top pulls an image into a new store, and returns the folder of its upper layer.
func top(t *testing.T, c Client, ref name.Reference, auth authn.Authenticator, platform v1.Platform) string {
	t.Helper()
	c.Store = imagetest.Store(t)
	got, err := c.Pull(t.Context(), ref, auth, platform, silent)
	if err != nil {
		t.Fatal(err)
	}
	return c.Store.Layer(got.Config.RootFS.DiffIDs[1])
}

func expectFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s holds %q, %v; want %q", filepath.Base(path), got, err, want)
	}
}

// TestInPieces pulls layers as estargz and zstd:chunked have them: each file compressed by itself,
// and at the end what only lazy readers want, in an empty gzip member or a frame to be skipped.
func TestInPieces(t *testing.T) {
	need.Root(t)
	plain := imagetest.Layer(t, map[string]string{"a": "first", "b": "second"})
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	var members bytes.Buffer
	var frames []byte
	for piece := range slices.Chunk(plain, 512) {
		w := gzip.NewWriter(&members)
		w.Write(piece)
		w.Close()
		frames = encoder.EncodeAll(piece, frames)
	}
	footer := gzip.NewWriter(&members)
	footer.Extra = []byte("SG\x16\x000000000000000000STARGZ")
	footer.Close()
	frames = append(frames, "\x50\x2a\x4d\x18\x08\x00\x00\x00GNUlInUx"...)
	for kind, packed := range map[types.MediaType][]byte{types.OCILayer: members.Bytes(), types.OCILayerZStd: frames} {
		s := shelf{}
		s.image(t, plain, func(m *v1.Manifest, _ *v1.ConfigFile) { m.Layers[1] = s.put(kind, packed) })
		expectFile(t, top(t, Client{}, serve(t, s.serve), nil, image.Platform())+"/b", "second")
	}
}

// TestKindsOfFiles pulls what GNU tar has packed: holes, a hard link, a capability, and /dev.
func TestKindsOfFiles(t *testing.T) {
	need.Root(t)
	s := shelf{}
	s.image(t, gnuTar(t, `truncate -s 100M holes; echo end >>holes; echo x >ping; /sbin/setcap cap_net_raw=ep ping; ln ping pong
		mkdir dev; mknod dev/null c 1 3; mknod dev/sda b 8 0`), nil)
	cmd := exec.Command("/bin/sh", "-c", "stat -c %s holes; du -m holes; tail -c 4 holes; stat -c %h pong; /sbin/getcap pong; ls dev")
	cmd.Dir = top(t, Client{}, serve(t, s.serve), nil, image.Platform())
	if got, err := cmd.CombinedOutput(); string(got) != "104857604\n1\tholes\nend\n2\npong cap_net_raw=ep\nnull\n" {
		t.Errorf("%v\n%s", err, got)
	}
}

// TestList pulls each image of a list, by the list's digest, after the tag has gone to another.
func TestList(t *testing.T) {
	need.Root(t)
	s := shelf{}
	var all []v1.Descriptor
	for _, processor := range []string{"s390x", "amd64", "arm64"} {
		all = append(all, s.image(t, imagetest.Layer(t, map[string]string{"for": processor}), func(_ *v1.Manifest, c *v1.ConfigFile) { c.Architecture = processor }))
	}
	list := s.index(all...)
	s.index()
	pinned := serve(t, s.serve).Digest(list.Digest.String())
	for _, d := range all {
		expectFile(t, top(t, Client{}, pinned, nil, *d.Platform)+"/for", d.Platform.Architecture)
	}
}

// TestToken pulls from a registry that gives a token for a password, and from the same as a mirror,
// which must not see the password.
func TestToken(t *testing.T) {
	need.Root(t)
	s := shelf{}
	s.image(t, imagetest.Layer(t, map[string]string{"a": "b"}), nil)
	passwords := make(chan string, 10)
	tag := serve(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		switch {
		case r.URL.Path == "/token":
			_, password, _ := r.BasicAuth()
			passwords <- password
			fmt.Fprintf(w, `{"token": %q}`, r.FormValue("scope"))
		case r.Header.Get("Authorization") == "Bearer repository:tools/hello:pull":
			s.serve(w, r, nil)
		default:
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	var c Client
	if err := c.AddMirror("http://" + tag.RegistryStr() + "/"); err != nil {
		t.Fatal(err)
	}
	for ref, want := range map[name.Reference]string{tag: "secret", name.MustParseReference("tools/hello:1"): ""} {
		expectFile(t, top(t, c, ref, &authn.Basic{Username: "me", Password: "secret"}, image.Platform())+"/a", "b")
		if got := <-passwords; got != want {
			t.Errorf("for %s it saw the password %q, want %q", ref, got, want)
		}
	}
}

// TestUnpackedMeanwhile holds the end of a layer back until its beginning is unpacked.
func TestUnpackedMeanwhile(t *testing.T) {
	need.Root(t)
	need.Root(t)
	s, dir := shelf{}, t.TempDir()
	layer := imagetest.Layer(t, map[string]string{"first": "", "last": strings.Repeat("x", 8<<20)})
	s.image(t, layer, nil)
	tag := serve(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		if !bytes.Equal(s[path.Base(r.URL.Path)], layer) {
			s.serve(w, r, nil)
			return
		}
		w.Write(layer[:4<<20])
		defer w.Write(layer[4<<20:])
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			if found, _ := filepath.Glob(dir + "/layers/*/first"); found != nil {
				return
			}
		}
		t.Error("nothing was unpacked while the layer arrived")
	})
	if err := pull(dir, tag.String()); err != nil {
		t.Error(err)
	}
}
