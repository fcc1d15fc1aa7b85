package peer

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"google.golang.org/grpc/status"
)

// A Route answers what members ask with Post or Call.
type Route struct {
	Path    string
	Handler http.Handler
	// Open is for whoever has no place in the cluster yet.
	Open bool
}

// Handler returns what belongs behind the peer URLs: the streams, and the routes.
func (n *Network) Handler(routes []Route) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/raft", n.members(http.HandlerFunc(n.stream)))
	for _, r := range routes {
		if !r.Open {
			r.Handler = n.members(r.Handler)
		}
		mux.Handle(r.Path, r.Handler)
	}
	return mux
}

type callerKey struct{}

func callerOf(r *http.Request) Caller {
	c, _ := r.Context().Value(callerKey{}).(Caller)
	return c
}

// members lets only members of the same cluster through.
func (n *Network) members(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cluster := r.Header.Get(headCluster); cluster != Hex(n.config.Cluster) {
			http.Error(w, fmt.Sprintf("cluster ID mismatch: this is cluster %s, the sender is in %q; remove the data directory of the member that does not belong", Hex(n.config.Cluster), cluster), http.StatusPreconditionFailed)
			return
		}
		if err := n.checkFounding(foundingOf(r)); err != nil {
			http.Error(w, err.Error(), http.StatusPreconditionFailed)
			return
		}
		id, err := strconv.ParseUint(r.Header.Get(headFrom), 16, 64)
		if err != nil {
			http.Error(w, "cannot identify the requesting member: "+err.Error(), http.StatusBadRequest)
			return
		}
		caller := Caller{ID: id, New: r.Header.Get(headNew) != "", URLs: r.Header[headURLs]}
		if err := n.config.Admit(caller); err != nil {
			Refuse(w, err)
			return
		}
		n.meet(caller, n.isBehind(r))
		if !n.enter() {
			http.Error(w, "this member is stopping", http.StatusServiceUnavailable)
			return
		}
		defer n.wait.Done()
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
	})
}

// enter notes one more to wait for in Close, which the caller takes off again.
func (n *Network) enter() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.wait.Add(1)
	return true
}

// Refuse answers with an error, which the caller gets as it is when it has a gRPC status.
func Refuse(w http.ResponseWriter, err error) {
	s, ok := status.FromError(err)
	if !ok {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set(headCode, strconv.Itoa(int(s.Code())))
	http.Error(w, s.Message(), http.StatusConflict)
}

// Answer makes a handler of a function over JSON.
func Answer[Request, Response any](f func(context.Context, Request) (Response, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&request); err != nil {
			http.Error(w, "cannot decode the request: "+err.Error(), http.StatusBadRequest)
			return
		}
		response, err := f(r.Context(), request)
		if err != nil {
			Refuse(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(response)
	})
}
