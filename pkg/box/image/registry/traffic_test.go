package registry

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// requests records what a registry is asked.
type requests struct {
	mu    sync.Mutex
	lines []string
}

func (l *requests) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	l.mu.Lock()
	l.lines = append(l.lines, r.Method+" "+r.RequestURI)
	l.mu.Unlock()
	next.ServeHTTP(w, r)
}

// take returns how many requests since the last call have a method and a part.
func (l *requests) take(method, part string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if strings.HasPrefix(line, method) && strings.Contains(line, part) {
			n++
		}
	}
	l.lines = nil
	return n
}

func platformOf(t *testing.T, text string) v1.Platform {
	p, err := v1.ParsePlatform(text)
	require.NoError(t, err)
	return *p
}

// publishIndex pushes an index of images whose label "for" names their platform.
func publishIndex(t *testing.T, tag name.Tag, platforms ...string) {
	var index v1.ImageIndex = empty.Index
	for _, text := range platforms {
		p, one := platformOf(t, text), imagetest.Image(t, map[string]string{"for": text})
		config, err := one.ConfigFile()
		require.NoError(t, err)
		config.OS, config.Architecture, config.Variant, config.Config.Labels = p.OS, p.Architecture, p.Variant, map[string]string{"for": text}
		one, err = mutate.ConfigFile(one, config)
		require.NoError(t, err)
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: one, Descriptor: v1.Descriptor{Platform: &p}})
	}
	require.NoError(t, remote.WriteIndex(tag, index))
}

func TestUnchangedPullFetchesNoManifest(t *testing.T) {
	need.Root(t)
	var log requests
	tag, c := serve(t, log.serve), Client{Store: imagetest.Store(t)}
	expect := func(platform, want string, fetches bool) {
		t.Helper()
		log.take("", "")
		got, err := c.Pull(t.Context(), tag, nil, platformOf(t, platform), silent)
		require.NoError(t, err)
		if n := log.take("GET", "/manifests/"); got.Config.Config.Labels["for"] != want || (n > 0) != fetches {
			t.Errorf("for %s: the image for %s after %d GETs", platform, got.Config.Config.Labels["for"], n)
		}
	}
	publishIndex(t, tag, "linux/amd64/v3", "linux/386", "linux/amd64", "linux/arm/v5", "linux/arm/v6", "linux/arm64/v8")
	expect("linux/amd64", "linux/amd64", true)
	expect("linux/amd64", "linux/amd64", false)
	expect("linux/386", "linux/386", true)
	expect("linux/amd64/v2", "linux/amd64", true)
	expect("linux/amd64/v4", "linux/amd64/v3", true)
	expect("linux/arm/v7", "linux/arm/v6", true)
	expect("linux/arm64", "linux/arm64/v8", true)
	expect("linux/arm64", "linux/arm64/v8", false)
	publishIndex(t, tag, "linux/386", "linux/arm64")
	expect("linux/arm64", "linux/arm64", true)
	expect("linux/amd64", "linux/386", true)
}

func TestInspectAsksTheMirror(t *testing.T) {
	origin := serve(t, plain)
	require.NoError(t, remote.Write(origin, imagetest.Image(t, map[string]string{"a": "b"})))
	var c Client
	require.NoError(t, c.AddMirrorFor("127.0.0.1:1=http://"+origin.RegistryStr()))
	ref, err := image.Parse("127.0.0.1:1/tools/hello:1")
	require.NoError(t, err)
	_, _, err = c.Inspect(t.Context(), ref, nil)
	require.NoError(t, err)
}

func TestMirrorPaths(t *testing.T) {
	need.Root(t)
	for _, test := range []struct{ registry, path, want string }{
		{"docker.io", "/repository/hub/", "/repository/hub/v2/tools/hello/manifests/1"},
		{"docker.io", "/v2/proxy", "/v2/proxy/tools/hello/manifests/1"},
		{"127.0.0.1:1", "", "/v2/tools/hello/manifests/1?ns=127.0.0.1%3A1"},
	} {
		var log requests
		origin := serve(t, plain)
		require.NoError(t, remote.Write(origin, imagetest.Image(t, map[string]string{"a": "b"})))
		base, _, _ := strings.Cut(test.want, "tools/")
		mirror := serve(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			log.serve(w, r, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if rest, ok := strings.CutPrefix(r.URL.Path, base); ok && rest != "" {
					http.Redirect(w, r, "http://"+origin.RegistryStr()+"/v2/"+rest, http.StatusTemporaryRedirect)
				}
			}))
		})
		c := Client{Store: imagetest.Store(t)}
		require.NoError(t, c.AddMirrorFor(test.registry+"=http://"+mirror.RegistryStr()+test.path))
		ref, err := image.Parse(test.registry + "/tools/hello:1")
		require.NoError(t, err)
		hasty := c // as pullAnywhere has it, but with no way to the registry itself
		hasty.via = viaMirror(c.mirrorsOf(ref.Context().RegistryStr())[0], ref.Context().RegistryStr())
		pull := func() (*image.Image, error) {
			return hasty.pull(t.Context(), hasty.via.host, ref, nil, image.Platform(), true, silent)
		}
		if test.registry != "docker.io" {
			pull = func() (*image.Image, error) { return c.Pull(t.Context(), ref, nil, image.Platform(), silent) }
		}
		got, err := pull()
		require.NoError(t, err)
		if log.take("GET", " "+test.want) != 1 || !slices.Equal(got.Names, []string{image.Familiar(ref)}) {
			t.Errorf("%+v: the image is %q", test, got.Names)
		}
	}
	for _, wrong := range []string{
		"https://mirror.example", "ghcr.io=", "ghcr.io=ftp://a.example", "ghcr.io=https://me:secret@a.example", "ghcr.io=https://a.example/?b",
		"*=https://a.example", "*.gcr.io=https://a.example", "_default=https://a.example", "ghcr=https://a.example",
	} {
		if new(Client).AddMirrorFor(wrong) == nil {
			t.Errorf("%s is accepted", wrong)
		}
	}
}

func TestDockerHubsHost(t *testing.T) {
	got, err := new(Client).on(name.DefaultRegistry, name.MustParseReference("alpine"))
	if err != nil || got.Name() != "registry-1.docker.io/library/alpine:latest" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestPushMountsLayers(t *testing.T) {
	need.Root(t)
	var log requests
	tag := serve(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodHead && strings.HasPrefix(r.URL.Path, "/v2/other/blobs/") { // this registry shares all blobs
			w.WriteHeader(http.StatusNotFound)
			return
		}
		log.serve(w, r, next)
	})
	require.NoError(t, remote.Write(tag, imagetest.Image(t, map[string]string{"a": "b"})))
	c := Client{Store: imagetest.Store(t)}
	pulled, err := c.Pull(t.Context(), tag, nil, image.Platform(), silent)
	require.NoError(t, err)
	var last string
	pushed, err := c.PushManifest(t.Context(), pulled, tag.Repo("other").Tag("2"), nil, func(p Progress) { last = p.Status })
	require.NoError(t, err)
	if n := log.take("POST", "from=tools%2Fhello"); n != len(pulled.Config.RootFS.DiffIDs) {
		t.Errorf("%d layers were to be mounted", n)
	}
	manifest, err := c.Store.Blobs.Read(pushed.Digest)
	require.NoError(t, err)
	if want := fmt.Sprintf("2: digest: %s size: %d", pushed.Digest, len(manifest)); last != want {
		t.Errorf("the last line is %q, want %q", last, want)
	}
}
