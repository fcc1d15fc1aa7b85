// Package v2api speaks the HTTP and JSON of etcd 2: /v2/keys over the one store that the v3
// APIs use as well, and beside it members, statistics and users. Package daemon puts its
// handler behind the client URLs. What files and directories are, and what a write does, is
// in package v2store; nothing here changes state but by server.Do.
package v2api

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// Config says how the API serves.
type Config struct {
	// Timeout is how long a request may take that does not wait for a change; 7 s when zero.
	Timeout time.Duration
	// Callers knows who makes a request: by passwords alone when it is nil.
	Callers *identity.Authority
}

type api struct {
	server  *server.Server
	config  Config
	cluster []string // the header's value
	counts  counts
	started time.Time
	others  *http.ServeMux // what is not about keys
}

// New returns the handler of everything below /v2/.
func New(s *server.Server, config Config) http.Handler {
	config.Timeout = cmp.Or(config.Timeout, 7*time.Second)
	if config.Callers == nil {
		config.Callers, _ = identity.New(s, identity.Config{}) // which cannot be wrong
	}
	a := &api{
		server: s, config: config, started: time.Now(), others: http.NewServeMux(),
		cluster: []string{strconv.FormatUint(s.ClusterID(), 16)},
	}
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /v2/machines": a.machines,
		"GET /v2/leader":   a.leader,

		"GET /v2/members":         a.listMembers,
		"GET /v2/members/leader":  a.leadingMember,
		"POST /v2/members":        a.admin(a.addMember),
		"PUT /v2/members/{id}":    a.admin(a.updateMember),
		"DELETE /v2/members/{id}": a.admin(a.removeMember),

		"GET /v2/stats/self":   a.selfStats,
		"GET /v2/stats/leader": a.leaderStats,
		"GET /v2/stats/store":  a.storeStats,
	} {
		a.others.HandleFunc(pattern, serve)
	}
	for pattern, serve := range a.authRoutes() {
		a.others.HandleFunc(pattern, serve)
	}
	return a
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header()["X-Etcd-Cluster-Id"] = a.cluster
	if path, ok := strings.CutPrefix(r.URL.Path, "/v2/keys"); ok && (path == "" || path[0] == '/') {
		a.keysOrAbort(w, r, path)
		return
	}
	a.others.ServeHTTP(w, r)
}

// keysOrAbort breaks the connection if a value cannot be read after the status was sent: the client
// must not take a part for the whole.
func (a *api) keysOrAbort(w http.ResponseWriter, r *http.Request, path string) {
	out := &response{ResponseWriter: w}
	defer mvcc.Catch(func(cause error) {
		if out.begun {
			panic(http.ErrAbortHandler)
		}
		a.fail(w, cause)
	})
	a.keys(out, r, path)
}

// A response remembers whether anything of it was written.
type response struct {
	http.ResponseWriter
	begun bool
}

func (r *response) WriteHeader(code int) {
	r.begun = true
	r.ResponseWriter.WriteHeader(code)
}

func (r *response) Write(data []byte) (int, error) {
	r.begun = true
	return r.ResponseWriter.Write(data)
}

// FlushError is for http.ResponseController.
func (r *response) FlushError() error {
	r.begun = true
	return http.NewResponseController(r.ResponseWriter).Flush()
}
