package registry

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

type middleware = func(http.ResponseWriter, *http.Request, http.Handler)

// stocked returns an image with one layer in a registry that behaves as change says.
func stocked(t *testing.T, change middleware) (tag name.Tag, layer string) {
	t.Helper()
	var filled atomic.Bool
	tag = serve(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if filled.Load() {
			change(w, r, next)
		} else {
			next.ServeHTTP(w, r)
		}
	})
	pushed := imagetest.Image(t, map[string]string{"file": "content"})
	manifest, err := pushed.Manifest()
	if err := errors.Join(err, remote.Write(tag, pushed)); err != nil {
		t.Fatal(err)
	}
	filled.Store(true)
	return tag, manifest.Layers[0].Digest.String()
}

func TestBusyRegistry(t *testing.T) {
	need.Root(t)
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		var refused sync.Map // time by request
		tag, _ := stocked(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			slow := status == http.StatusTooManyRequests && r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/")
			if at, again := refused.LoadOrStore(r.Method+r.URL.Path, time.Now()); again {
				if slow && time.Since(at.(time.Time)) < time.Second {
					t.Error("Retry-After was not honoured")
				}
				next.ServeHTTP(w, r)
				return
			}
			if w.Header().Set("Retry-After", "0"); slow {
				w.Header().Set("Retry-After", "1")
			}
			w.WriteHeader(status)
		})
		c := Client{Store: imagetest.Store(t)}
		got, err := c.Pull(t.Context(), tag, nil, image.Platform(), silent)
		if err != nil {
			t.Fatalf("%d: %v", status, err)
		}
		if _, err := c.Push(t.Context(), got, tag.Context().Tag("2"), nil, silent); err != nil {
			t.Errorf("%d: %v", status, err)
		}
	}
}

func TestRetriesEnd(t *testing.T) {
	for wait, want := range map[string]int32{"0": 3, "3600": 1} {
		var requests atomic.Int32
		tag, _ := stocked(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if !strings.Contains(r.URL.Path, "/manifests/") {
				next.ServeHTTP(w, r)
				return
			}
			requests.Add(1)
			w.Header().Set("Retry-After", wait)
			w.WriteHeader(http.StatusTooManyRequests)
		})
		c := Client{Store: imagetest.Store(t), Attempts: 3}
		if _, err := c.Pull(t.Context(), tag, nil, image.Platform(), silent); err == nil || !strings.Contains(err.Error(), "429") || requests.Load() != want {
			t.Errorf("Retry-After %s: %d requests, want %d: %v", wait, requests.Load(), want, err)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{"7": 7 * time.Second, "Thu, 01 Jan 2026 00:00:09 GMT": 9 * time.Second, "Wed, 31 Dec 2025 00:00:00 GMT": 1, "-1": 1, "": 1} {
		if got := retryAfter(header, now, 1); got != want {
			t.Errorf("%q: %v, want %v", header, got, want)
		}
	}
}

// stalling returns an image whose layer hangs the first time, and a channel that says when.
func stalling(t *testing.T, afterHeader bool) (name.Tag, <-chan struct{}) {
	var layer atomic.Pointer[string]
	var once atomic.Bool
	stalled := make(chan struct{})
	tag, digest := stocked(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasSuffix(r.URL.Path, *layer.Load()) || once.Swap(true) {
			next.ServeHTTP(w, r)
			return
		}
		if afterHeader {
			_ = http.NewResponseController(w).Flush()
		}
		close(stalled)
		<-r.Context().Done()
	})
	layer.Store(&digest)
	return tag, stalled
}

func TestStalledLayerIsFetchedAgain(t *testing.T) {
	need.Root(t)
	for _, afterHeader := range []bool{false, true} {
		t.Run(fmt.Sprint(afterHeader), func(t *testing.T) {
			t.Parallel()
			tag, _ := stalling(t, afterHeader)
			c := Client{Store: imagetest.Store(t), Stall: 3 * time.Second}
			if _, err := c.Pull(t.Context(), tag, nil, image.Platform(), silent); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestWaitingPullKeepsItsDeadline(t *testing.T) {
	tag, stalled := stalling(t, true)
	c := Client{Store: imagetest.Store(t), Stall: time.Hour}
	first, cancel := context.WithCancel(t.Context())
	var pulling sync.WaitGroup
	defer pulling.Wait()
	defer cancel()
	pulling.Go(func() { _, _ = c.Pull(first, tag, nil, image.Platform(), silent) })
	<-stalled
	second, stop := context.WithCancel(t.Context())
	defer stop()
	_, err := c.Pull(second, tag, nil, image.Platform(), func(p Progress) {
		if p.Status == "Pulling fs layer" {
			time.AfterFunc(100*time.Millisecond, stop)
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the second pull: %v", err)
	}
}

// beside starts a server on another loopback address than the registry's.
func beside(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func TestPrivateTokenServiceAndBlobStore(t *testing.T) {
	need.Root(t)
	var scopes []string
	var token atomic.Int32 // only the newest is valid
	var registry atomic.Pointer[http.Handler]
	var mu sync.Mutex
	tokens := beside(t, func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "me" || password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		scopes = append(scopes, fmt.Sprint(r.URL.Query()["scope"]))
		_, _ = fmt.Fprintf(w, `{"token": "%d"}`, token.Add(1))
	})
	blobs := beside(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the blob store got the registry's token")
		}
		(*registry.Load()).ServeHTTP(w, r)
	})
	tag, _ := stocked(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		switch registry.Store(&next); {
		case r.Header.Get("Authorization") != fmt.Sprint("Bearer ", token.Load()):
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="%s/token",service="test"`, tokens))
			w.WriteHeader(http.StatusUnauthorized)
		case strings.Contains(r.URL.Path, "/blobs/"):
			http.Redirect(w, r, blobs+r.URL.Path, http.StatusTemporaryRedirect)
		default:
			if strings.Contains(r.URL.Path, "/manifests/") {
				token.Add(1) // it expires
			}
			next.ServeHTTP(w, r)
		}
	})
	c, me := Client{Store: imagetest.Store(t)}, &authn.Basic{Username: "me", Password: "secret"}
	if err := c.Login(t.Context(), tag.RegistryStr(), &authn.Basic{Username: "me", Password: "wrong"}); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("a wrong password: %v", err)
	}
	if err := c.Login(t.Context(), tag.RegistryStr(), me); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Pull(t.Context(), tag, me, image.Platform(), silent); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(scopes, ""), "[][repository:tools/hello:pull][repository:tools/hello:pull]"; got != want {
		t.Errorf("tokens were requested for %s, want %s", got, want)
	}
}

// A token service may lock an account after a few attempts.
func TestAWrongPasswordIsSentOnce(t *testing.T) {
	var attempts atomic.Int32
	tag, _ := stocked(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		if r.URL.Path == "/token" {
			attempts.Add(1)
			http.Error(w, "invalid realm", http.StatusUnauthorized)
			return
		}
		w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	c := Client{Store: imagetest.Store(t)}
	err := c.Login(t.Context(), tag.RegistryStr(), &authn.Basic{Username: "me", Password: "wrong"})
	if err == nil || attempts.Load() != 1 {
		t.Errorf("after %d attempts: %v", attempts.Load(), err)
	}
}

// TestMayRefer only evaluates the rule; it opens no connection.
func TestMayRefer(t *testing.T) {
	for _, test := range []struct {
		registry, to  string
		trusted, want bool
	}{
		{"10.0.0.1", "192.168.0.1", false, true}, {"::ffff:10.0.0.1", "fd00::1", false, true}, {"127.0.0.1", "127.0.0.2", false, true},
		{"10.0.0.1", "fd00:ec2:1::1", true, false},
		{"192.0.2.1", "10.0.0.1", false, false}, {"192.0.2.1", "10.0.0.1", true, true},
		{"10.0.0.1", "127.0.0.1", true, false}, {"10.0.0.1", "::ffff:127.0.0.1", true, false}, {"10.0.0.1", "fe80::1", true, false}, {"127.0.0.1", "0.0.0.0", true, false},
	} {
		if got := mayRefer([]netip.Addr{netip.MustParseAddr(test.registry)}, test.trusted, netip.MustParseAddr(test.to)); got != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
}
