package daemon

import (
	"encoding/json"
	"expvar"
	"math"
	"net/http"
	"net/http/pprof"

	"github.com/corebox-os/corebox/pkg/kv/internal/discovery"
	"github.com/corebox-os/corebox/pkg/kv/internal/v2api"
)

// routes is what clients get over HTTP.
func (s *service) routes() http.Handler {
	mux := http.NewServeMux()
	s.monitoring(mux)
	mux.HandleFunc("GET /version", s.version)
	mux.Handle("GET /debug/vars", expvar.Handler())
	if s.config.Gateway {
		limited := limit(s.json, s.config.MaxStreams)
		for _, prefix := range []string{"/v3/", "/v3beta/", "/v3alpha/"} {
			mux.Handle(prefix, limited)
		}
	}
	if s.config.V2 {
		mux.Handle("/v2/", v2api.New(s.member, v2api.Config{Timeout: s.requestTimeout(), Callers: s.callers}))
		mux.Handle("GET /new", discovery.New(s.member))
	}
	if s.config.Profile || s.config.LogLevel == "debug" {
		mux.HandleFunc("/debug/pprof/", pprof.Index)
		mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
		mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	}
	return &access{s.config.CORS, s.config.Hosts, s.guard.handler(mux)}
}

// limit lets n requests be served at a time; more than that have to wait.
func limit(next http.Handler, n uint32) http.Handler {
	if n == math.MaxUint32 {
		return next
	}
	places := make(chan struct{}, n)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
			next.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
}

// monitoring is also served at --listen-metrics-urls.
func (s *service) monitoring(mux *http.ServeMux) {
	s.probes.register(mux)
	mux.HandleFunc("GET /metrics", s.serveMetrics)
}

func (s *service) version(w http.ResponseWriter, r *http.Request) {
	answer(w, http.StatusOK, s.member.Versions())
}

func answer(w http.ResponseWriter, code int, body any) {
	text, err := json.Marshal(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	w.Write(text)
}
