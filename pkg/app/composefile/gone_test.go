package composefile

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestALookupTellsADroppedDigestFromAnOutage(t *testing.T) {
	repository, digest := publish(t)
	there, dropped, down := repository+":1@"+digest, repository+":1@sha256:"+strings.Repeat("0", 64), "127.0.0.1:1/app:1@"+digest
	request := project.LoadRequest{Pinned: map[string]project.Image{}, LookUpWithin: 5 * time.Second, OnlyDigests: true}
	for _, pinned := range []string{there, dropped, down} {
		request.Pinned[pinned] = project.Image{Pinned: pinned}
	}
	found := testReader(t, request).lookUpTags(t.Context())
	require.Empty(t, found[there].Failure)
	require.True(t, found[dropped].IsGone)
	require.NotEmpty(t, found[down].Failure)
	require.False(t, found[down].IsGone)
}

func TestADeployKeepsTheImageThatRunsIfItsTagIsGone(t *testing.T) {
	repository, digest := publish(t)
	running := project.Image{Name: repository + ":gone", Pinned: repository + ":gone@" + digest}
	file := filepath.Join(t.TempDir(), "compose.yaml")
	for _, policy := range []string{"", ", pull_policy: always"} {
		require.NoError(t, os.WriteFile(file, []byte("services: {web: {image: '"+running.Name+"'"+policy+"}}"), 0o600))
		for _, pulls := range []bool{false, true} {
			request := project.LoadRequest{Files: []string{file}, Pull: pulls}
			_, err := testReader(t, request).load(t.Context(), io.Discard)
			require.ErrorContains(t, err, "cannot resolve the image", "it has never run")

			request.Pinned = map[string]project.Image{running.Name: running}
			r := testReader(t, request)
			loaded, err := r.load(t.Context(), io.Discard)
			require.NoError(t, err)
			require.Equal(t, []project.Image{running}, loaded.Services[0].Images)
			require.Contains(t, strings.Join(r.warnings, "\n"), "stays as it is, because its registry refuses it")
		}
	}
}

func TestOnlyARestoreGoesOnAfterARefusedLogin(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	running := project.Image{Name: host + "/app:1", Pinned: "earlier"}
	request := project.LoadRequest{Pinned: map[string]project.Image{running.Name: running}}
	resolve := func() error {
		_, err := newPinner(testReader(t, request), nil).resolve(t.Context(), running.Name, "")
		return err
	}
	require.NoError(t, resolve(), "a public repository has been deleted")
	request.Auth = []byte(`{"auths": {"` + host + `": {"auth": "YTpi"}}}`)
	require.ErrorContains(t, resolve(), "cannot resolve the image")
	request.KeepsGone = true
	require.NoError(t, resolve())
}
