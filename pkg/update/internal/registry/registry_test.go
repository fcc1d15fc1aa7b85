package registry

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
)

// behind returns a registry whose requests pass a filter, which may respond itself.
func behind(t *testing.T, user *url.Userinfo, filter func(http.ResponseWriter, *http.Request) bool) *Registry {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	inner := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if filter(w, r) {
			inner.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	r, err := New(&url.URL{Scheme: "oci+http", User: user, Host: server.Listener.Addr().String(), Path: "/updates"}, nil)
	require.NoError(t, err)
	return r
}

// commit adds a file, and returns the digest of the manifest.
func commit(t *testing.T, w *Writer, name string) string {
	file, err := w.Upload(t.Context(), name, []byte(name))
	require.NoError(t, err)
	_, err = w.List(t.Context())
	require.NoError(t, err)
	require.NoError(t, w.Commit(t.Context(), []v1.Descriptor{file}, nil, byFirstLetter))
	return w.index.digest
}

func TestOnlyAChangeCountsAsAPull(t *testing.T) {
	var pulls atomic.Int32
	r := behind(t, nil, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") {
			pulls.Add(1)
		}
		return true
	})
	w, err := r.Writer(t.Context())
	require.NoError(t, err)
	var index Index
	for _, name := range []string{"first", "second"} {
		commit(t, w, name)
		pulls.Store(0)
		for range 3 {
			index, err = r.Read(t.Context(), index)
			require.NoError(t, err)
			require.Contains(t, index.Files, name)
		}
		require.EqualValues(t, 1, pulls.Load())
	}
}

func TestEachRefusalHasItsMessage(t *testing.T) {
	user := url.UserPassword("user", "password")
	for _, c := range []struct {
		user   *url.Userinfo
		status int
		want   string
	}{
		{nil, http.StatusTooManyRequests, "give credentials for a higher limit"},
		{user, http.StatusTooManyRequests, "the account's rate limit"},
		{nil, http.StatusUnauthorized, "no credentials were given"},
		{nil, http.StatusForbidden, "no credentials were given"},
		{user, http.StatusUnauthorized, "the credentials are wrong"},
		{user, http.StatusForbidden, "the credentials are wrong"},
	} {
		for _, refusing := range []string{"/token", "/v2/updates/manifests/repository"} {
			r := behind(t, c.user, func(w http.ResponseWriter, r *http.Request) bool {
				switch r.URL.Path {
				case refusing:
					http.Error(w, `{"errors": [{"code": "DENIED"}]}`, c.status)
				case "/token":
					_, _ = io.WriteString(w, `{"token": "t"}`)
				default:
					w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token"`, r.Host))
					w.WriteHeader(http.StatusUnauthorized)
				}
				return false
			})
			_, err := r.Read(t.Context(), Index{})
			require.ErrorContains(t, err, c.want, refusing)
		}
	}
}

func TestSupersededManifestsAreDeletedUnlessTagged(t *testing.T) {
	var deletes atomic.Bool
	r := behind(t, nil, func(w http.ResponseWriter, r *http.Request) bool {
		isRefused := r.Method == http.MethodDelete && !deletes.Load()
		if isRefused {
			w.WriteHeader(http.StatusMethodNotAllowed)
		}
		return !isRefused
	})
	w, err := r.Writer(t.Context())
	require.NoError(t, err)
	first, backup := commit(t, w, "a"), commit(t, w, "b")
	response, err := w.send(t.Context(), http.MethodGet, w.base.JoinPath("manifests", backup), nil)
	require.NoError(t, err)
	data, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	_, err = w.putManifest(t.Context(), "backup", data)
	require.NoError(t, err)
	commit(t, w, "c")
	require.ErrorIs(t, w.DeleteSuperseded(t.Context()), ErrNoDeletion)

	deletes.Store(true)
	require.NoError(t, w.DeleteSuperseded(t.Context()))
	for digest, want := range map[string]string{first: "", backup: backup} {
		_, found, err := w.manifest(t.Context(), digest)
		require.NoError(t, err)
		require.Equal(t, want, found)
	}
	commit(t, w, "d")
	require.NotContains(t, w.index.superseded, first)
}

func TestTokenExpiresBeforeAWrite(t *testing.T) {
	var expired atomic.Bool
	r := behind(t, nil, func(w http.ResponseWriter, r *http.Request) bool {
		isManifest := r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/manifests/")
		switch {
		case r.URL.Path == "/token":
			_, _ = io.WriteString(w, `{"token": "t"}`)
		case r.URL.Path == "/v2/", isManifest && !expired.Swap(true):
			w.Header().Set("Connection", "close") // on a reused one, net/http would rewind the body
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token"`, r.Host))
			w.WriteHeader(http.StatusUnauthorized)
		default:
			return true
		}
		return false
	})
	w, err := r.Writer(t.Context())
	require.NoError(t, err)
	require.NoError(t, w.SetValue(t.Context(), "lock", "mine"))
	value, err := w.Value(t.Context(), "lock")
	require.NoError(t, err)
	require.Equal(t, "mine", value)
}
