package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

type fixture struct {
	*testing.T
	kvd        *storetest.Store
	store      *clientv3.Client
	server     *Server
	stopServer func()
}

func newFixture(t *testing.T, setUp ...func(*Server)) *fixture {
	f := &fixture{T: t, kvd: storetest.Start(t)}
	f.store = f.kvd.Client()
	var err error
	f.server, err = Listen(f.store, "localhost:0")
	f.must(err)
	for _, change := range setUp {
		change(f.server)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := f.server.Serve(ctx); err != nil {
			t.Error(err)
		}
	})
	f.stopServer = cancel
	t.Cleanup(running.Wait)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) put(key, value string) {
	f.Helper()
	_, err := f.store.Put(f.Context(), key, value)
	f.must(err)
}

func (f *fixture) get(path, authorization string) *http.Response {
	request, err := http.NewRequestWithContext(f.Context(), "GET", "http://"+f.server.listener.Addr().String()+path, nil)
	f.must(err)
	request.Header.Set("Authorization", authorization)
	response, err := (&http.Client{Timeout: 2 * time.Minute}).Do(request)
	f.must(err)
	f.Cleanup(func() { _ = response.Body.Close() })
	return response
}

// live returns a function that waits for the next snapshot.
func (f *fixture) live(query string) func() snapshot {
	lines := json.NewDecoder(f.get("/api/live?"+query, "Bearer "+f.server.token).Body)
	return func() snapshot {
		var m message
		for m.Snapshot == nil {
			f.must(lines.Decode(&m))
		}
		return *m.Snapshot
	}
}

func names(p page) (list []string) {
	for _, k := range p.Keys {
		list = append(list, k.Name)
	}
	return list
}

func TestAccess(t *testing.T) {
	f := newFixture(t)
	for _, authorization := range []string{"", "Bearer ", "Bearer guess", f.server.token, "Basic " + f.server.token} {
		if status := f.get("/api/live?token="+f.server.token, authorization).StatusCode; status != http.StatusUnauthorized {
			t.Errorf("%q: %d", authorization, status)
		}
	}
	if page := f.get("/", ""); page.StatusCode != http.StatusOK || page.Header.Get("Content-Security-Policy") == "" {
		t.Errorf("the page: %v", page)
	}
	for _, address := range []string{":0", "0.0.0.0:0", "[::]:0", "8480", ""} {
		if _, err := Listen(f.store, address); err == nil {
			t.Errorf("listens on %q", address)
		}
	}
}

func TestKeys(t *testing.T) {
	f := newFixture(t)
	for _, key := range []string{"/a", "/corebox", layout.CAKeys, layout.Groups + "x", layout.Updates + "lock", "/corebox0", "z", "\xff"} {
		f.put(key, "v")
	}
	for prefix, want := range map[string][]string{
		"": {"/a", "/corebox", "/corebox0", "z", `"\xff"`}, "/c": {"/corebox", "/corebox0"},
		"/a": {"/a"}, "%ff": {`"\xff"`}, layout.Root: nil, layout.CAKeys: nil,
	} {
		if got := f.live("prefix=" + prefix)().Keys; !slices.Equal(names(got), want) || got.Total != int64(len(want)) {
			t.Errorf("prefix %q: %+v", prefix, got)
		}
	}

	next := f.live("prefix=/a")
	next()
	f.put("/a", "x"+strings.Repeat("é", maxShown))
	if k := next().Keys.Keys[0]; k.Value != "x"+strings.Repeat("é", maxShown/2-1)+"…" || k.Size != 2*maxShown+1 {
		t.Errorf("a long value: %+v", k)
	}

	for i := range pageSize {
		f.put(fmt.Sprintf("/b/%02d", i), "")
	}
	second := f.live("from=" + f.live("")().Keys.Next)().Keys
	if got := names(second); len(got) != 5 || got[0] != "/b/49" || second.Next != "" || second.Total != pageSize+5 {
		t.Errorf("the second page: %+v", second)
	}
}

// The restored store gives the key's last revision to another value.
func TestRestoredStore(t *testing.T) {
	f := newFixture(t)
	f.put("/a", "first")
	restore := f.kvd.Backup()
	f.store = f.kvd.Client() // the old one may not have noticed the restart
	f.put("/a", "lost")
	next := f.live("")
	sees := func(want string) {
		for got := ""; got != want; {
			got = next().Keys.Keys[0].Value
		}
	}
	sees("lost")
	restore()
	f.store = f.kvd.Client()
	f.put("/a", "new")
	sees("new")
}

// A page of another site, or one whose name was rebound to loopback, can send requests but has no token.
func TestOtherSitesGetNoData(t *testing.T) {
	f := newFixture(t)
	for _, method := range []string{"GET", "OPTIONS"} {
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+f.server.listener.Addr().String()+"/api/live", nil)
		f.must(err)
		request.Host = "rebound.example"
		request.Header = http.Header{"Origin": {"http://rebound.example"}, "Cookie": {"token=" + f.server.token}}
		response, err := http.DefaultClient.Do(request)
		f.must(err)
		if f.must(response.Body.Close()); response.StatusCode < 400 || response.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s: %v", method, response)
		}
	}
}

func TestOnlyTheTokenReachesAHandler(t *testing.T) {
	handler := (&Server{token: "secret"}).authenticated(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	for token, want := range map[string]int{"secret": http.StatusNoContent, "guess": http.StatusUnauthorized} {
		request, response := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+token)
		handler(response, request)
		require.Equal(t, want, response.Code)
		require.Equal(t, want == http.StatusUnauthorized, response.Header().Get("WWW-Authenticate") != "")
	}
}
