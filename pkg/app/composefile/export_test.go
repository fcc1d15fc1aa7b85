package composefile

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAnImageStaysOnABuilderThatServesItsBlobs(t *testing.T) {
	archive := imagetest.Layer(t, map[string]string{"manifest.json": `[{"Config":"c","Layers":["l"]}]`, "c": "config", "l": "layer"})
	config, layer := fmt.Sprintf("%x", sha256.Sum256([]byte("config"))), fmt.Sprintf("%x", sha256.Sum256([]byte("layer")))
	manifest := `,"OCIManifest":{"config":{"digest":"sha256:` + config + `","size":6},"layers":[{"digest":"sha256:` + layer + `","size":5}]}`
	want := project.Image{Name: "web", Pinned: "corebox.localhost/shop:" + config[:32], Volumes: []string{"/data"}, Blobs: []project.Blob{{Digest: config, Size: 6}, {Digest: layer, Size: 5}}}
	for _, test := range []struct {
		builder, manifest string
		spooled           int
	}{{"n1", manifest, 0}, {"of release 0.6.0", "", 11}, {"", manifest, 11}} {
		responses := map[string]string{"get": string(archive), "json": `{"Config":{"Volumes":{"/data":{}}}` + test.manifest + "}"}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Api-Version", "1.50")
			_, _ = io.WriteString(w, responses[path.Base(r.URL.Path)])
		}))
		t.Cleanup(server.Close)
		docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
		require.NoError(t, err)
		require.NoError(t, docker.Initialize(&flags.ClientOptions{Hosts: []string{"tcp://" + server.Listener.Addr().String()}, ConfigDir: t.TempDir()}))
		r, err := newReader(docker, project.LoadRequest{Group: "shop", Builder: test.builder})
		require.NoError(t, err)
		var spool bytes.Buffer
		got, err := newPinner(r, &spool).export(t.Context(), "web")
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, test.spooled, spool.Len(), test.builder)
	}
}
