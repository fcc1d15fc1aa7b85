package server

import (
	"cmp"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

//go:embed web
var web embed.FS

// The page loads only its own files, and the browser refuses to parse any string as HTML.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

func (s *Server) newRoutes() *http.ServeMux {
	anyone, node, admin := func(*http.Request) bool { return true }, s.mayAskForUpdates, s.isAdmin
	mux := http.NewServeMux()
	for _, route := range []struct {
		pattern string
		allowed func(*http.Request) bool
		handle  http.HandlerFunc
	}{
		{"GET /{$}", anyone, servePage},
		{"GET /web/{file}", anyone, servePage},
		{"GET /healthz", anyone, s.getHealth},
		{"GET /root.json", anyone, s.repository.serve},
		{"GET /metadata/", anyone, s.repository.serve},
		{"GET /targets/", anyone, s.repository.serve},
		{"POST /v1/update", node, s.postUpdate},
		{"POST /v1/update/{$}", node, s.postUpdate},
		{"GET /metrics", admin, s.getMetrics},
		{"GET /api/v1/status", admin, asJSON(s.getStatus)},
		{"GET /api/v1/groups", admin, asJSON(s.getGroups)},
		{"GET /api/v1/groups/{group}", admin, asJSON(s.getGroup)},
		{"PUT /api/v1/groups/{group}", admin, asJSON(s.putGroup)},
		{"PATCH /api/v1/groups/{group}", admin, asJSON(s.putGroup)},
		{"DELETE /api/v1/groups/{group}", admin, asJSON(s.deleteGroup)},
		{"POST /api/v1/groups/{group}/pause", admin, asJSON(s.pauseGroup)},
		{"POST /api/v1/groups/{group}/resume", admin, asJSON(s.resumeGroup, "version")},
		{"GET /api/v1/nodes", admin, asJSON(s.getNodes, "group", "search", "limit", "after")},
		{"DELETE /api/v1/nodes/{id}", admin, asJSON(s.deleteNode)},
		{"GET /api/v1/events", admin, asJSON(s.getLog(eventsBucket), "group", "node", "limit")},
		{"GET /api/v1/failures", admin, asJSON(s.getLog(failuresBucket), "group", "node", "limit")},
		{"GET /api/v1/timeline", admin, asJSON(s.getTimeline, "group", "since")},
	} {
		mux.HandleFunc(route.pattern, func(w http.ResponseWriter, r *http.Request) {
			if !route.allowed(r) {
				w.Header().Set("WWW-Authenticate", `Bearer realm="updateserver"`)
				writeError(w, refuse(http.StatusUnauthorized, "cannot authenticate: the token is missing or wrong"))
				return
			}
			route.handle(w, r)
		})
	}
	return mux
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	s.routes.ServeHTTP(w, r)
}

// isAdmin accepts no cookie and no basic authentication, which a browser would also attach
// to requests that other sites cause.
func (s *Server) isAdmin(r *http.Request) bool {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare([]byte(token), []byte(s.config.AdminToken)) == 1
}

func (s *Server) hasNodeToken(r *http.Request) bool {
	_, password, _ := r.BasicAuth()
	return subtle.ConstantTimeCompare([]byte(password), []byte(s.config.NodeToken)) == 1
}

// mayAskForUpdates lets a wrong password pass like none, because it may be that of a reverse proxy.
func (s *Server) mayAskForUpdates(r *http.Request) bool {
	return !s.config.IsPrivate || s.hasNodeToken(r)
}

func servePage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
	http.ServeFileFS(w, r, web, "web/"+cmp.Or(r.PathValue("file"), "index.html"))
}

func (s *Server) getHealth(w http.ResponseWriter, _ *http.Request) {
	if _, err := s.repository.current(); err != nil {
		http.Error(w, "cannot read the repository", http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
}

// A refusal is an error that the request is to blame for.
type refusal struct {
	error
	status int
}

func refuse(status int, format string, args ...any) error {
	return refusal{fmt.Errorf(format, args...), status}
}

// asJSON adapts a handler of the admin API that takes the named query parameters.
func asJSON[T any](handle func(*http.Request) (T, error), parameters ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := checkInput(r, parameters); err != nil {
			writeError(w, refusal{err, http.StatusBadRequest})
			return
		}
		result, err := handle(r)
		if err != nil {
			writeError(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // the client is gone
	}
}

// checkInput refuses what a handler would ignore. Without its version, a request to lift a
// halt would end a pause instead.
func checkInput(r *http.Request, parameters []string) error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return fmt.Errorf("cannot read the parameters: %w", err)
	}
	for name, values := range query {
		if !slices.Contains(parameters, name) {
			return fmt.Errorf("cannot use the parameter %q: this route takes %q", name, parameters)
		}
		emptyInChange := values[0] == "" && r.Method == http.MethodPost
		if len(values) > 1 || emptyInChange {
			return fmt.Errorf("cannot use the parameter %q: it takes one value", name)
		}
	}
	if r.Method != http.MethodPut && r.Method != http.MethodPatch {
		extra, _ := io.CopyN(io.Discard, r.Body, 1)
		if extra > 0 {
			return errors.New("cannot use a request body on this route: parameters go in the URL")
		}
	}
	return nil
}

func writeError(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	if r, ok := errors.AsType[refusal](err); ok {
		status = r.status
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()})
}
