package tufclient_test

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/keytest"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// template is an empty repository that tests copy, because encrypting keys is slow.
var template *release.Repository

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "fetch-test-")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	template = &release.Repository{Dir: dir + "/repo", Keys: quickKeys(dir+"/keys", "secret")}
	if err := template.Init(release.InitOptions{}); err != nil {
		panic(err)
	}
	m.Run()
}

func clone(t *testing.T, from *release.Repository) *release.Repository {
	dir, keys := t.TempDir(), *from.Keys
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Dir(from.Dir))))
	keys.Dirs = []string{dir + "/keys"}
	return &release.Repository{Dir: dir + "/repo", Keys: &keys}
}

// add returns the full payload, of a little over 100 KB.
func add(t *testing.T, r *release.Repository, version string) manifest.Payload {
	content := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	added, err := r.Add(t.Context(), payloadtest.Slot(t, version, content), release.AddOptions{})
	require.NoError(t, err)
	return added.Payloads[0]
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func files(r *release.Repository) http.HandlerFunc { return http.FileServer(http.Dir(r.Dir)).ServeHTTP }

func newNode(t *testing.T) tufclient.Config {
	return tufclient.Config{Root: read(t, template.Dir+"/root.json"), Dir: t.TempDir() + "/tuf"}
}

func connect(t *testing.T, node tufclient.Config, mirrors ...http.HandlerFunc) *tufclient.Client {
	for _, mirror := range mirrors {
		node.URLs = append(node.URLs, serve(t, mirror))
	}
	client, err := tufclient.New(node)
	require.NoError(t, err)
	return client
}

// sees checks that a restarted node finds a number of releases.
func sees(t *testing.T, releases int, node tufclient.Config, mirrors ...http.HandlerFunc) {
	t.Helper()
	if m, err := connect(t, node, mirrors...).Manifest(t.Context()); err != nil || len(m.Releases) != releases {
		t.Fatalf("got %d releases, %v; want %d", len(m.Releases), err, releases)
	}
}

func rejects(t *testing.T, want string, node tufclient.Config, mirrors ...http.HandlerFunc) {
	t.Helper()
	_, err := connect(t, node, mirrors...).Manifest(t.Context())
	fails(t, err, want)
}

func read(t *testing.T, file string) []byte {
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return data
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
		t.Fatalf("got %v, want an error of one line with %q", err, want)
	}
	t.Log(err)
}

func send(data []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(data) }
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

func endless(w http.ResponseWriter, _ *http.Request) {
	for err := error(nil); err == nil; {
		_, err = w.Write(make([]byte, 4096))
	}
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func trickle(w http.ResponseWriter, r *http.Request) {
	for tick := time.Tick(10 * time.Millisecond); r.Context().Err() == nil; <-tick {
		_, _ = w.Write([]byte(" "))
		w.(http.Flusher).Flush()
	}
}

// quickKeys are not encrypted.
func quickKeys(dir, passphrase string) *release.Keys {
	keys := release.NewKeys(dir, passphrase)
	keys.Cipher = keytest.Plain{}
	return keys
}
