package composefile

import (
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
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheDigestOfAMovedTagCostsNoPull(t *testing.T) {
	var pulls atomic.Int32
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") {
			pulls.Add(1)
		}
		images.ServeHTTP(w, r)
	}))
	defer server.Close()
	usual := remote.DefaultTransport
	remote.DefaultTransport = server.Client().Transport
	defer func() { remote.DefaultTransport = usual }()
	tag, err := name.NewTag(server.Listener.Addr().String() + "/db:1")
	require.NoError(t, err)
	require.NoError(t, remote.Write(tag, empty.Image, remote.WithTransport(server.Client().Transport)))
	digest, err := empty.Image.Digest()
	require.NoError(t, err)

	pinned := map[string]project.Image{tag.String(): {Name: tag.String(), Pinned: tag.String() + "@sha256:" + strings.Repeat("0", 64)}}
	r := testReader(t, project.LoadRequest{Pinned: pinned, LookUpWithin: time.Minute, OnlyDigests: true})
	want := project.Lookup{Image: project.Image{Name: tag.String(), Pinned: tag.String() + "@" + digest.String()}}
	require.Equal(t, want, r.lookUpTags(t.Context())[tag.String()])
	require.Zero(t, pulls.Load())
}
