package boxd

import (
	"context"
	"net/http"
	"strings"
)

// endEvents ends the streams of events when stopping ends. Proxies always have one open, and would
// delay every restart of the daemon by lastAnswers.
func endEvents(stopping context.Context, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/events") {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(stopping, cancel)()
			r = r.WithContext(ctx)
		}
		next.ServeHTTP(w, r)
	})
}
