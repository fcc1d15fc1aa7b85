package discovery

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/kv/internal/v2api"
	"github.com/corebox-os/corebox/pkg/kv/internal/v3api"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

func quiet() *logrus.Entry {
	log := logrus.New()
	log.SetOutput(io.Discard)
	return logrus.NewEntry(log)
}

// store runs a member that keeps lists for others, and returns its addresses.
func store(t *testing.T) (web, rpc string) {
	t.Helper()
	s, err := server.Start(server.Config{Dir: t.TempDir(), Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	<-s.Ready()
	mux := http.NewServeMux()
	mux.Handle("/v2/", v2api.New(s, v2api.Config{}))
	mux.Handle("GET /new", New(s))
	front := httptest.NewServer(mux)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	api := v3api.New(s, v3api.Config{Log: quiet()})
	go api.Serve(listener)
	t.Cleanup(func() {
		front.Close()
		api.Stop()
		s.Stop()
	})
	return front.URL, listener.Addr().String()
}

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func TestJoin(t *testing.T) {
	web, rpc := store(t)
	_, list := get(t, web+"/new?size=3")
	join := func(self string) (string, error) {
		return Join(t.Context(), http.DefaultClient, list, self, quiet())
	}
	t.Run("URL", func(t *testing.T) { three(t, join) })
	_, list = get(t, web+"/new?size=3")
	join = func(self string) (string, error) {
		other := Store{Endpoints: []string{"http://127.0.0.1:1", rpc}}
		return JoinToken(t.Context(), other, list[strings.LastIndexByte(list, '/')+1:], self, quiet())
	}
	t.Run("token", func(t *testing.T) { three(t, join) })
}

// three has three members find each other.
func three(t *testing.T, join func(self string) (string, error)) {
	found := make([]string, 3)
	var members sync.WaitGroup
	for i := range found {
		members.Go(func() {
			var err error
			if found[i], err = join(fmt.Sprintf("m%d=http://127.0.0.1:%d", i, i)); err != nil {
				t.Error(err)
			}
		})
	}
	members.Wait()
	parts := strings.Split(found[0], ",")
	slices.Sort(parts)
	if want := "m0=http://127.0.0.1:0,m1=http://127.0.0.1:1,m2=http://127.0.0.1:2"; strings.Join(parts, ",") != want {
		t.Errorf("found %s", found[0])
	}
	if found[1] != found[0] || found[2] != found[0] {
		t.Errorf("the members found %q", found)
	}

	// A member that starts again finds the same, one more is too many.
	if again, err := join("m1=http://127.0.0.1:1"); err != nil || again != found[0] {
		t.Errorf("the second time: %s, %v", again, err)
	}
	if _, err := join("m3=http://127.0.0.1:3"); !errors.Is(err, ErrFull) {
		t.Errorf("a fourth member gets %v", err)
	}
}

func TestRefused(t *testing.T) {
	address, _ := store(t)
	if status, _ := get(t, address+"/new?size=none"); status != http.StatusBadRequest {
		t.Errorf("a size that is none gets %d", status)
	}
	_, one := get(t, address+"/new?size=1")
	for _, test := range []struct{ list, self, want string }{
		{"here", "a=http://a", "expected https://host/token"},
		{address + "/v2/keys/nothing", "a=http://a", "has no cluster size"},
		{address + "/new", "a=http://a", "is not a discovery URL"},
		{one, "a", "not of the form name=URL"},
	} {
		if _, err := Join(t.Context(), http.DefaultClient, test.list, test.self, quiet()); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", test.list, err)
		}
	}
}
