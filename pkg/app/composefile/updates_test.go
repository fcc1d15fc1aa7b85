package composefile

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// A hub is a registry with one tag, which counts the requests that Docker Hub does.
type hub struct {
	t     *testing.T
	tag   name.Tag
	pulls atomic.Int32
}

func newHub(t *testing.T) *hub {
	h, images := &hub{t: t}, registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") {
			h.pulls.Add(1)
		}
		images.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	var err error
	h.tag, err = name.NewTag(server.Listener.Addr().String() + "/db:1")
	require.NoError(t, err)
	return h
}

// push gives the tag an index with an image for each ARCHITECTURE=VERSION.
func (h *hub) push(builds ...string) project.Image {
	var index v1.ImageIndex = empty.Index
	for _, build := range builds {
		architecture, _, _ := strings.Cut(build, "=")
		one, err := mutate.Config(empty.Image, v1.Config{Env: []string{build}})
		require.NoError(h.t, err)
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: one, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: architecture}}})
	}
	require.NoError(h.t, remote.WriteIndex(h.tag, index))
	digest, err := index.Digest()
	require.NoError(h.t, err)
	h.pulls.Store(0)
	return project.Image{Name: h.tag.String(), Pinned: h.tag.String() + "@" + digest.String()}
}

// deploy returns the pinned name that a service gets.
func (h *hub) deploy(keys string, request project.LoadRequest) string {
	r := readerOf(h.t, map[string]string{"compose.yaml": "services: {db: {image: '" + h.tag.String() + "', " + keys + "}}"})
	r.request.Pinned, r.request.Pull, r.request.Architectures, r.request.Cache = request.Pinned, request.Pull, request.Architectures, request.Cache
	loaded, err := r.load(h.t.Context(), io.Discard)
	require.NoError(h.t, err)
	return loaded.Services[0].Images[0].Pinned
}

func (h *hub) request(running project.Image) project.LoadRequest {
	return project.LoadRequest{Pinned: map[string]project.Image{running.Name: running}, Architectures: project.Architectures{InUse: []string{"amd64"}}, Cache: h.t.TempDir()}
}

func TestAnUnchangedDeployCostsNoPull(t *testing.T) {
	h := newHub(t)
	running := h.push("amd64=1", "arm64=1")
	request := h.request(running)
	unchanged := func() {
		for _, request.Pull = range []bool{false, true} {
			require.Equal(t, running.Pinned, h.deploy("", request))
			require.Equal(t, running.Pinned, h.deploy("pull_policy: always", request))
		}
	}
	unchanged()
	require.Zero(t, h.pulls.Load())
	h.push("amd64=1", "arm64=2")
	unchanged()
	require.EqualValues(t, 2, h.pulls.Load(), "each index is read once")
}

func TestOnlyTheNodesImageIsAChange(t *testing.T) {
	amd64, arm64 := []string{"amd64"}, []string{"arm64"}
	for title, test := range map[string]struct {
		before, now, keys string
		architectures     project.Architectures
		isChange          bool
	}{
		"its own":                    {"amd64=1 arm64=1", "amd64=2 arm64=1", "", project.Architectures{InUse: amd64}, true},
		"another":                    {"amd64=1 arm64=1", "amd64=2 arm64=1", "", project.Architectures{InUse: arm64}, false},
		"one of its two":             {"amd64=1 arm64=1", "amd64=1 arm64=2", "", project.Architectures{InUse: []string{"amd64", "arm64"}}, true},
		"that of other nodes":        {"amd64=1 arm64=1", "amd64=1 arm64=2", "", project.Architectures{InUse: amd64, Others: arm64}, false},
		"the first for other nodes":  {"amd64=1", "amd64=1 arm64=1", "", project.Architectures{InUse: amd64, Others: arm64}, true},
		"the first for no node":      {"amd64=1", "amd64=1 arm64=1", "", project.Architectures{InUse: amd64}, false},
		"the platform that it names": {"amd64=1 arm64=1", "amd64=1 arm64=2", "platform: linux/arm64", project.Architectures{InUse: amd64}, true},
		"nodes that are not known":   {"amd64=1 arm64=1", "amd64=1 arm64=2", "", project.Architectures{}, true},
	} {
		h := newHub(t)
		running := h.push(strings.Fields(test.before)...)
		request, want := h.request(running), running
		request.Architectures = test.architectures
		if moved := h.push(strings.Fields(test.now)...); test.isChange {
			want = moved
		}
		require.Equal(t, want.Pinned, h.deploy(test.keys, request), title)
	}
}

func TestAnIndexThatTheRegistryHasDroppedIsReplaced(t *testing.T) {
	h := newHub(t)
	running := h.push("amd64=1", "arm64=1")
	request, moved := h.request(running), h.push("amd64=1", "arm64=2")
	require.Equal(t, running.Pinned, h.deploy("", request))
	_, digest, _ := strings.Cut(running.Pinned, "@")
	require.NoError(t, remote.Delete(h.tag.Digest(digest)))
	require.Equal(t, moved.Pinned, h.deploy("", request))
}

func TestALookupGoesByTheNodesImage(t *testing.T) {
	h := newHub(t)
	running := h.push("amd64=1", "arm64=1")
	request := h.request(running)
	request.LookUpWithin, request.OnlyDigests = time.Minute, true
	lookUp := func() project.Lookup { return testReader(t, request).lookUpTags(t.Context())[running.Name] }
	h.push("amd64=1", "arm64=2")
	require.Equal(t, project.Lookup{Image: running}, lookUp())

	moved := h.push("amd64=2", "arm64=2")
	first := lookUp()
	require.Equal(t, moved, first.Image)
	require.Equal(t, first, lookUp())
	require.EqualValues(t, 1, h.pulls.Load(), "only the new index is read, and only once")
	h.push("amd64=2", "arm64=3")
	require.Equal(t, first.Content, lookUp().Content)
	h.push("amd64=3", "arm64=3")
	require.NotEqual(t, first.Content, lookUp().Content)
}

func TestTheDelayOfAnAutomaticUpdate(t *testing.T) {
	take := func(settings string) ([]project.Service, error) {
		r := readerOf(t, map[string]string{"compose.yaml": "services:\n  web: {image: a, x-corebox: {" + settings + "}}"})
		loaded, err := r.read(t.Context())
		require.NoError(t, err)
		loaded.Services[0].Images = []project.Image{{Name: "a:1"}}
		return loaded.Services, r.takeAutoUpdates(loaded.Services)
	}
	for text, want := range map[string]time.Duration{"0s": 0, "3d": 72 * time.Hour} {
		services, err := take("auto-update: '@daily', auto-update-delay: " + text)
		require.NoError(t, err)
		stored, err := json.Marshal(services[0])
		require.NoError(t, err)
		s, err := project.ParseService(project.Pack(stored))
		require.NoError(t, err)
		require.Equal(t, &want, s.AutoUpdateDelay)
	}
	_, err := take("auto-update-delay: 1h")
	require.ErrorContains(t, err, "needs auto-update")
	_, err = take("auto-update: '@daily', auto-update-delay: soon")
	require.ErrorContains(t, err, "takes a duration")
}
