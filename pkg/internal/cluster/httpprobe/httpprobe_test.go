package httpprobe

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func check(t *testing.T, l net.Listener) Result {
	return Check(t.Context(), netip.MustParseAddrPort(l.Addr().String()), "shop.test")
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
