package httpprobe

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func check(t *testing.T, l net.Listener) Result {
	return Check(t.Context(), netip.MustParseAddrPort(l.Addr().String()), project.Route{Host: "shop.test"}, Brief).Result
}

func TestAnyWebServerPassesUnlessItHasTLS(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"400":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) },
		"502":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		"slow":  func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"drops": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		for want, server := range map[Result]*httptest.Server{Plausible: httptest.NewServer(handler), TLS: httptest.NewTLSServer(handler)} {
			t.Cleanup(server.Close)
			require.Equal(t, want, check(t, server.Listener), name)
		}
	}
}

func TestOtherProtocols(t *testing.T) {
	for response, want := range map[string]Result{"": Closes, "-ERR\r\n": Foreign, "SSH-2.0-OpenSSH\r\n": Foreign} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				_, _ = conn.Read(make([]byte, 4096)) // the result shows any failure
				_, _ = io.WriteString(conn, response)
				_ = conn.Close()
			}
		}()
		require.Equal(t, want, check(t, l))
		require.NoError(t, l.Close())
	}
}

func TestTheStatusIsThatOfTheFinalResponseForTheRoutesPath(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "shop.test" || r.UserAgent() != Mark || !r.URL.Query().Has(Mark) {
			return
		}
		w.Header().Set("Location", "https://elsewhere.test/")
		w.WriteHeader(http.StatusEarlyHints)
		status, _ := strconv.Atoi(r.URL.Query().Get("status"))
		w.WriteHeader(cmp.Or(status, http.StatusNotFound))
	})
	container, proxy := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer container.Close()
	for path, want := range map[string]project.Status{"": 404, "/a?status=302": 302, "/a?status=503": 503} {
		route := project.Route{Host: "shop.test", Path: path}
		require.Equal(t, Response{Plausible, want}, Check(t.Context(), netip.MustParseAddrPort(container.Listener.Addr().String()), route, Patient))
		status, err := Visit(t.Context(), proxy.Listener.Addr().String(), route, "")
		require.NoError(t, err)
		require.Equal(t, want, status)
	}
	www := project.Route{Host: "www.shop.test", SiteSettings: project.SiteSettings{Redirect: "shop.test"}}
	require.Equal(t, Response{Plausible, 404}, Check(t.Context(), netip.MustParseAddrPort(container.Listener.Addr().String()), www, Patient))
	proxy.Close()
	_, err := Visit(t.Context(), proxy.Listener.Addr().String(), project.Route{Host: "shop.test"}, "")
	require.Error(t, err)
}

func TestASiteThatHangsGivesNoResponse(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	proxy := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer proxy.Close()
	began := time.Now()
	status, err := Visit(ctx, proxy.Listener.Addr().String(), project.Route{Host: "shop.test"}, "")
	require.NoError(t, err)
	require.Equal(t, project.NoResponse, status)
	require.Less(t, time.Since(began), Brief, "a command waits hardly longer than the request's deadline")
}

func TestAnExcerptHasTheNewestOwnLinesAndAFewProbes(t *testing.T) {
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	for range 200 {
		excerpt := Excerpt[string]{Limit: random.IntN(30), Text: func(line string) string { return line }}
		var all []string
		for number, oneIn := 0, 1+random.IntN(100); number < 500; number++ {
			line := strconv.Itoa(number)
			if random.IntN(oneIn) > 0 {
				line += " GET /?" + Mark
			}
			all = append(all, line)
			excerpt.Add(line)
		}
		var want []string
		probes := 0
		for _, line := range slices.Backward(all) {
			isProbe := strings.Contains(line, Mark)
			if isProbe {
				probes++
			}
			if len(want) < excerpt.Limit && (!isProbe || probes <= min(KeptLines, excerpt.Limit/2)) {
				want = slices.Insert(want, 0, line)
			}
		}
		require.Equal(t, fmt.Sprint(want), fmt.Sprint(excerpt.Lines()))
		require.Equal(t, len(want) < excerpt.Limit, excerpt.IsShort())
	}
}
