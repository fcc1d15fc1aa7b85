package dashboard

import (
	"context"
	"net/http"
)

// Applications gives the page what appctl shows, with the caller's role. Both results are JSON.
type Applications interface {
	Status(ctx context.Context) ([]byte, error)
	// Logs takes "" for all services.
	Logs(ctx context.Context, application, service string) ([]byte, error)
}

// ShowApplications must come before Serve. Without it, the page shows an application only as a group.
func (s *Server) ShowApplications(source Applications) { s.applications = source }

func (s *Server) handleApplications(routes *http.ServeMux) {
	if s.applications == nil {
		return
	}
	handle := func(pattern string, read func(*http.Request) ([]byte, error)) {
		routes.HandleFunc(pattern, s.authenticated(func(w http.ResponseWriter, r *http.Request) {
			text, err := read(r)
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(text) // the browser has gone
		}))
	}
	handle("GET /api/applications", func(r *http.Request) ([]byte, error) { return s.applications.Status(r.Context()) })
	handle("GET /api/logs/{name}", func(r *http.Request) ([]byte, error) {
		return s.applications.Logs(r.Context(), r.PathValue("name"), r.FormValue("service"))
	})
}
