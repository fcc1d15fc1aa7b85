package composefile

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestThisHostsCopyDoesNotReplaceAnImageOfARegistry(t *testing.T) {
	// It is an engine that has every image, and a registry that gives none.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		inspects := strings.Contains(r.URL.Path, "/images/") && strings.HasSuffix(r.URL.Path, "/json")
		if !inspects && r.URL.Path != "/_ping" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer server.Close()
	address := server.Listener.Addr().String()
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
	require.NoError(t, err)
	require.NoError(t, docker.Initialize(&flags.ClientOptions{Hosts: []string{"tcp://" + address}, ConfigDir: t.TempDir()}))
	r, err := newReader(docker, project.LoadRequest{Pinned: map[string]project.Image{address + "/db": {Pinned: "earlier"}}})
	require.NoError(t, err)
	for name, want := range map[string]string{"db": "cannot resolve", "local": "cannot export"} {
		if _, err := newPinner(r, nil).resolve(t.Context(), address+"/"+name, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestAnImagesVolumeIsData(t *testing.T) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	tag, err := name.NewTag(server.Listener.Addr().String() + "/db:1")
	require.NoError(t, err)
	image, err := mutate.Config(empty.Image, v1.Config{Volumes: map[string]struct{}{"/data/": {}, "/tmp": {}}})
	require.NoError(t, err)
	require.NoError(t, remote.Write(tag, image))
	digest, err := image.Digest()
	require.NoError(t, err)
	t.Setenv("TAG", tag.String())
	t.Setenv("DIGEST", tag.Digest(digest.String()).String())
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`
services:
  bare: {image: $TAG, depends_on: {migration: {condition: service_completed_successfully}}}
  digest: {image: $DIGEST}
  kept: {image: $TAG, pull_policy: missing}
  named: {image: $TAG, volumes: ["data:/data"]}
  cache: {image: $TAG, tmpfs: ["/data:size=1m"]}
  migration: {image: $TAG}
volumes: {data: }
`), 0o600))
	want := map[string]string{"bare": "the volume at /data of bare", "digest": "the volume at /data of digest", "kept": "the volume at /data of kept", "named": "the volume shop_data"}
	pinned := map[string]project.Image{}
	for range 2 { // the second time, the revision in effect knows the image
		loaded, err := testReader(t, project.LoadRequest{Files: []string{file}, Pinned: pinned}).load(t.Context(), io.Discard)
		require.NoError(t, err)
		for _, s := range loaded.Services {
			pinned[s.Images[0].Name] = s.Images[0]
			if got := strings.Join(s.Data, ", "); got != want[s.Name] {
				t.Errorf("service %s has the data %q, want %q", s.Name, got, want[s.Name])
			}
		}
	}
}

func TestDriversThatANodeLacksAreRefused(t *testing.T) {
	for resources, want := range map[string]string{
		"networks: {net: {driver: overlay}}\nvolumes: {data: }": "remove its driver",
		"networks: {net: {driver: weave}}\nvolumes: {data: }":   "only bridge, macvlan and ipvlan",
		"networks: {net: }\nvolumes: {data: {driver: rexray}}":  "only local",
	} {
		_, _, err := read(t, map[string]string{"compose.yaml": "services: {web: {image: a, networks: [net], volumes: ['data:/data']}}\n" + resources})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", resources, err, want)
		}
	}
	_, _, err := read(t, map[string]string{"compose.yaml": "services: {web: {image: a, runtime: runsc}}"})
	require.ErrorContains(t, err, "a node has only runc")
	_, _, err = read(t, map[string]string{"compose.yaml": "services: {web: {image: a, logging: {driver: gelf}}}"})
	require.ErrorContains(t, err, "it needs the log driver gelf")
}

func TestAKnownImageNeedsNoRegistry(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	host := server.Listener.Addr().String()
	server.Close()
	known := project.Image{Name: host + "/db:1", Pinned: "earlier"}
	p := newPinner(testReader(t, project.LoadRequest{Pinned: map[string]project.Image{known.Name: known}}), nil)
	got, err := p.resolve(t.Context(), known.Name, "")
	require.NoError(t, err)
	require.Equal(t, known, got)
	require.Contains(t, p.warnings[0], "stays as it is")
	_, err = p.resolve(t.Context(), known.Name, "always")
	require.ErrorContains(t, err, "cannot resolve")
}

func TestAStorageLimitGetsNoWarning(t *testing.T) {
	r := readerOf(t, map[string]string{"compose.yaml": "services: {web: {image: a, storage_opt: {size: 1G}}}"})
	loaded, err := r.read(t.Context())
	require.NoError(t, err)
	require.Empty(t, r.warnings)
	require.Contains(t, loaded.Services[0].Definition, "storage_opt")
}
