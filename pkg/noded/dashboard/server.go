// Package dashboard is the cluster's web page: applications, nodes, versions, services, rollouts and keys,
// live and read-only. `nodectl dashboard` serves it with the caller's own credentials, so it
// shows nothing that the caller could not read with kvctl and appctl. The package also sets the
// webhook and the heartbeat, for `nodectl notify`.
package dashboard

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

//go:embed web
var web embed.FS

// The page loads only its own files, and the browser refuses to parse any string as HTML.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// A Server serves the page to whoever has its URL.
type Server struct {
	store    *clientv3.Client
	listener net.Listener
	token    string

	applications Applications
}

// Listen accepts only a loopback address, because the page is plain HTTP.
func Listen(store *clientv3.Client, address string) (*Server, error) {
	if host, port, err := net.SplitHostPort(address); err == nil && host == "localhost" {
		address = net.JoinHostPort("127.0.0.1", port)
	}
	if parsed, err := netip.ParseAddrPort(address); err != nil || !parsed.Addr().IsLoopback() {
		return nil, fmt.Errorf("cannot listen on %q: use a loopback address such as 127.0.0.1:8480; from another host, use 'ssh -L' or run this there with --credentials", address)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot serve the dashboard: %w", err)
	}
	return &Server{store: store, listener: listener, token: rand.Text()}, nil
}

// URL holds the token in its fragment, which browsers send to no server.
func (s *Server) URL() string { return "http://" + s.listener.Addr().String() + "/#token=" + s.token }

// Serve runs until ctx ends.
func (s *Server) Serve(ctx context.Context) error {
	routes := http.NewServeMux()
	routes.HandleFunc("GET /{$}", servePage)
	routes.HandleFunc("GET /web/{file}", servePage)
	routes.HandleFunc("GET /api/live", s.authenticated(s.stream))
	s.handleApplications(routes)
	server := &http.Server{
		ReadHeaderTimeout: 30 * time.Second, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
			w.Header().Set("X-Content-Type-Options", "nosniff")
			w.Header().Set("Cache-Control", "no-store")
			routes.ServeHTTP(w, r)
		}),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// authenticated accepts no cookie, which a browser would also send to other ports of the
// host and with requests that other sites cause.
func (s *Server) authenticated(handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !bearer || subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) != 1 {
			w.Header().Set("WWW-Authenticate", `Bearer realm="corebox"`)
			http.Error(w, "cannot authenticate: open the URL that 'nodectl dashboard' printed", http.StatusUnauthorized)
			return
		}
		handle(w, r)
	}
}

func servePage(w http.ResponseWriter, r *http.Request) {
	http.ServeFileFS(w, r, web, "web/"+cmp.Or(r.PathValue("file"), "index.html"))
}
