package registry

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	fake "github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// serve starts a registry whose answers pass through change, and returns a name on it.
func serve(t *testing.T, change func(http.ResponseWriter, *http.Request, http.Handler)) name.Tag {
	t.Helper()
	registry := fake.New(fake.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { change(w, r, registry) }))
	t.Cleanup(server.Close)
	tag, err := name.NewTag(strings.TrimPrefix(server.URL, "http://") + "/tools/hello:1")
	if err != nil {
		t.Fatal(err)
	}
	return tag
}

func plain(w http.ResponseWriter, r *http.Request, next http.Handler) { next.ServeHTTP(w, r) }

func silent(Progress) {}

func TestPullRunPush(t *testing.T) {
	need.Root(t)
	tag := serve(t, plain)
	pushed := imagetest.Image(t, map[string]string{"bin/": "", "bin/hello": "one"}, map[string]string{"bin/hello": "two"})
	if err := remote.Write(tag, pushed); err != nil {
		t.Fatal(err)
	}
	c := Client{Store: imagetest.Store(t)}
	got, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Names) != 1 || got.Names[0] != tag.Name() || len(got.Digests) != 1 {
		t.Errorf("names %v, digests %v", got.Names, got.Digests)
	}
	diffs := got.Config.RootFS.DiffIDs
	if content, err := os.ReadFile(filepath.Join(c.Store.Layer(diffs[len(diffs)-1]), "bin/hello")); string(content) != "two" {
		t.Errorf("the upper layer holds %q, %v", content, err)
	}

	other := tag.Context().Tag("2")
	digest, err := c.Push(context.Background(), got, other, nil, silent)
	if err != nil {
		t.Fatal(err)
	}
	if back, err := remote.Head(other); err != nil || back.Digest != digest {
		t.Errorf("the registry has %v, %v; want %s", back, err, digest)
	}
}

// TestBrokenConnection cuts every answer with a layer after a few bytes more than before.
func TestBrokenConnection(t *testing.T) {
	need.Root(t)
	var requests, resumed atomic.Int32
	tag := serve(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method != http.MethodGet || !strings.Contains(r.URL.Path, "/blobs/") {
			next.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		from := 0
		if asked := r.Header.Get("Range"); asked != "" {
			resumed.Add(1)
			begin, _, _ := strings.Cut(strings.TrimPrefix(asked, "bytes="), "-")
			from, _ = strconv.Atoi(begin)
			r.Header.Del("Range")
		}
		next.ServeHTTP(answer, r)
		body := answer.Body.Bytes()[from:]
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		if from > 0 {
			w.WriteHeader(http.StatusPartialContent)
		}
		if requests.Add(1) < 3 && len(body) > 1000 {
			body = body[:1000] // and the connection ends
		}
		w.Write(body)
	})
	noise := make([]byte, 8000)
	for i, n := 0, uint32(1); i < len(noise); i++ {
		n = n*1664525 + 1013904223
		noise[i] = byte(n >> 24)
	}
	if err := remote.Write(tag, imagetest.Image(t, map[string]string{"noise": string(noise)})); err != nil {
		t.Fatal(err)
	}
	c := Client{Store: imagetest.Store(t)}
	if _, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent); err != nil {
		t.Fatal(err)
	}
	if resumed.Load() == 0 {
		t.Error("the layer was fetched from its beginning again")
	}
}

func TestLyingRegistry(t *testing.T) {
	tag := serve(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			// The config stays valid and keeps its size, so only its digest can tell.
			honest := httptest.NewRecorder()
			next.ServeHTTP(honest, r)
			io.WriteString(w, strings.Replace(honest.Body.String(), `"created":"0`, `"created":"1`, 1))
			return
		}
		next.ServeHTTP(w, r)
	})
	if err := remote.Write(tag, imagetest.Image(t, map[string]string{"a": "b"})); err != nil {
		t.Fatal(err)
	}
	c := Client{Store: imagetest.Store(t)}
	if _, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent); err == nil {
		t.Fatal("a registry that lies was believed")
	}
	if all, err := c.Store.List(); len(all) != 0 || err != nil {
		t.Errorf("images after a failed pull: %v, %v", all, err)
	}
}
