package composefile

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// publish starts a registry that has app:1, and returns that repository and the image's digest.
func publish(t *testing.T) (repository, digest string) {
	t.Helper()
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	repository = server.Listener.Addr().String() + "/app"
	tag, err := name.NewTag(repository + ":1")
	require.NoError(t, err)
	require.NoError(t, remote.Write(tag, empty.Image))
	hash, err := empty.Image.Digest()
	require.NoError(t, err)
	return repository, hash.String()
}

// The host of this test has no engine, so a service that is built fails with "cannot build".
func TestWhichImageAServiceGets(t *testing.T) {
	repository, digest := publish(t)
	old := strings.Repeat("0", 64)
	built := project.Image{Pinned: "corebox.localhost/shop:" + old[:32], Blobs: []project.Blob{{Digest: old}}}
	copied, moved := built.MovedIn(), project.Image{Pinned: repository + "@sha256:" + old}
	pulled := project.Image{Pinned: repository + ":1@sha256:" + old}
	published, builds := repository+":1@"+digest, "cannot build web"
	const source, noSource = "build: .", "build: ./absent"
	for title, c := range map[string]struct {
		tag, keys     string
		earlier       project.Image
		pull, hasData bool
		want, warning string // want is the pinned name, or a part of the error
	}{
		"moved in":                         {tag: ":1", earlier: moved, want: moved.Pinned},
		"moved in, --pull":                 {tag: ":1", earlier: moved, pull: true, want: published},
		"moved in, always":                 {tag: ":1", keys: "pull_policy: always", earlier: moved, want: published},
		"moved in, with its source":        {tag: ":1", keys: source, earlier: moved, want: moved.Pinned, warning: "'pull_policy: build' builds it"},
		"moved in, build":                  {tag: ":1", keys: source + ", pull_policy: build", earlier: moved, want: builds},
		"did not move in":                  {tag: ":1", earlier: pulled, want: published},
		"copied":                           {tag: ":1", earlier: copied, want: copied.Pinned},
		"copied, missing":                  {tag: ":1", keys: source + ", pull_policy: missing", earlier: copied, want: copied.Pinned},
		"copied, never":                    {tag: ":2", keys: "pull_policy: never", earlier: copied, want: copied.Pinned},
		"copied, --pull":                   {tag: ":1", earlier: copied, pull: true, want: published},
		"copied, --pull, unpublished":      {tag: ":2", earlier: copied, pull: true, want: copied.Pinned, warning: "neither a registry"},
		"copied, with its source":          {tag: ":1", keys: source, earlier: copied, want: builds},
		"copied, without its source":       {tag: ":2", keys: noSource + ", pull_policy: build", earlier: copied, want: copied.Pinned},
		"copied by 0.7.0, with data":       {tag: ":1", earlier: built, hasData: true, want: built.Pinned, warning: "--pull"},
		"copied by 0.7.0, missing":         {tag: ":1", keys: "pull_policy: missing", earlier: built, want: built.Pinned},
		"copied by 0.7.0, unpublished":     {tag: ":2", earlier: built, want: built.Pinned},
		"no longer built":                  {tag: ":1", earlier: built, want: published},
		"no policy":                        {tag: ":1", keys: source, want: "give it 'pull_policy: missing'"},
		"missing":                          {tag: ":1", keys: source + ", pull_policy: missing", want: published},
		"if_not_present":                   {tag: ":1", keys: source + ", pull_policy: if_not_present", want: published},
		"always":                           {tag: ":1", keys: source + ", pull_policy: always", want: published},
		"daily":                            {tag: ":1", keys: source + ", pull_policy: daily", want: published},
		"never":                            {tag: ":1", keys: source + ", pull_policy: never", want: builds},
		"missing, unpublished":             {tag: ":2", keys: source + ", pull_policy: missing", want: builds, warning: "cannot be pulled"},
		"missing, pulled before":           {tag: ":2", keys: source + ", pull_policy: missing", earlier: pulled, want: pulled.Pinned},
		"built before":                     {tag: ":1", keys: source + ", pull_policy: always", earlier: built, want: "run 'appctl deploy --pull'", warning: "as it has been"},
		"built before, --pull":             {tag: ":1", keys: source + ", pull_policy: missing", earlier: built, pull: true, want: published},
		"built before, without its source": {tag: ":1", keys: noSource, earlier: built, want: built.Pinned},
		"a digest":                         {tag: "@" + digest, want: repository + "@" + digest},
		"an absent digest":                 {tag: "@sha256:" + old, want: "cannot resolve the image"},
		"an absent digest that runs":       {tag: "@sha256:" + old, earlier: moved, pull: true, want: moved.Pinned},
	} {
		t.Run(title, func(t *testing.T) {
			written := repository + c.tag
			r := readerOf(t, map[string]string{"Dockerfile": "FROM scratch", "compose.yaml": "services: {web: {image: '" + written + "', " + c.keys + "}}"})
			c.earlier.Name, r.request.Pull = written, c.pull
			if c.earlier.Pinned != "" {
				r.request.Earlier = map[string]project.Image{"web": c.earlier}
			}
			if c.earlier.Pinned != "" && c.earlier.Blobs == nil {
				r.request.Pinned = map[string]project.Image{written: c.earlier}
			}
			if c.hasData {
				r.request.Kept = map[string]project.Image{written: c.earlier}
			}
			loaded, err := r.load(t.Context(), io.Discard)
			if err != nil {
				require.NotContains(t, c.want, "@sha256:", err)
				require.ErrorContains(t, err, c.want)
			} else {
				require.Equal(t, c.want, loaded.Services[0].Images[0].Pinned)
			}
			require.Contains(t, strings.Join(r.warnings, "\n"), c.warning)
		})
	}
}

func TestAnImageOnThisHostIsNotIgnoredSilently(t *testing.T) {
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "{}") // the test misses it
	}))
	t.Cleanup(engine.Close)
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
	require.NoError(t, err)
	require.NoError(t, docker.Initialize(&flags.ClientOptions{Hosts: []string{"tcp://" + engine.Listener.Addr().String()}, ConfigDir: t.TempDir()}))
	r := readerOf(t, map[string]string{"compose.yaml": "services: {web: {image: own}}"})
	copied := project.Image{Name: "own", Blobs: []project.Blob{{Digest: strings.Repeat("0", 64)}}}.MovedIn()
	r.docker, r.request.Earlier = docker, map[string]project.Image{"web": copied}
	loaded, err := r.load(t.Context(), io.Discard)
	require.NoError(t, err)
	require.True(t, loaded.Services[0].Images[0].HasMovedIn())
	require.Contains(t, strings.Join(r.warnings, "\n"), "this host has an image of that name")
}

func TestAnImageOfARegistryIsMarkedWhenItMovesIn(t *testing.T) {
	repository, digest := publish(t)
	r := readerOf(t, map[string]string{"compose.yaml": "services: {web: {image: '" + repository + ":1'}}"})
	r.request.Old = map[string]project.OldService{"web": {Image: repository + ":1", Digests: []string{repository + "@" + digest}}}
	loaded, err := r.load(t.Context(), io.Discard)
	require.NoError(t, err)
	require.True(t, loaded.Services[0].Images[0].HasMovedIn())
}

func TestAContainerWhoseImageIsGoneHasToBeRecreated(t *testing.T) {
	r := readerOf(t, map[string]string{"compose.yaml": "services: {web: {build: .}}"})
	r.request.Old = map[string]project.OldService{"web": {Host: "old", LacksImage: true}}
	_, err := r.load(t.Context(), io.Discard)
	require.ErrorContains(t, err, "--force-recreate web")
}
