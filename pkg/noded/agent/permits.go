package agent

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/asker"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

func newAsker(env *Env) *asker.Asker {
	return &asker.Asker{
		Store: env.Store, Node: env.Name, Report: env.Report, Migration: workload.Node{Root: env.Root}.Migration,
		Publish: func(request permit.Request) {
			env.observe(func(o *registry.Observations) { o.Permit = request })
		},
	}
}

// permitRoutes is the other side of drainer.Permit. A response cannot be written only if its client has gone.
func permitRoutes(env *Env) http.Handler {
	purposeOf := func(r *http.Request) permit.Purpose { return permit.Purpose(r.FormValue("purpose")) }
	routes := http.NewServeMux()
	routes.HandleFunc(drainer.AskPath, func(w http.ResponseWriter, r *http.Request) {
		refusal := env.asker.Ask(r.Context(), purposeOf(r), r.FormValue("repair") == "true")
		if asker.IsSilence(refusal) {
			if !env.isOnlyNode(r.Context()) {
				http.Error(w, "the cluster's coordinator does not respond", http.StatusServiceUnavailable)
				return
			}
			refusal = nil // no other node can be in the way
		}
		_ = json.NewEncoder(w).Encode(refusal)
	})
	routes.HandleFunc(drainer.RenewPath, func(w http.ResponseWriter, r *http.Request) {
		env.asker.Renew(purposeOf(r))
		_ = json.NewEncoder(w).Encode(true)
	})
	routes.HandleFunc(drainer.ReturnPath, func(w http.ResponseWriter, r *http.Request) {
		env.asker.Return(purposeOf(r))
		_ = json.NewEncoder(w).Encode(true)
	})
	routes.HandleFunc(drainer.MigrationPath, func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(env.asker.Migration(r.Context()))
	})
	return routes
}

// isOnlyNode reports whether the node has the only replica, and that knows of no other node or is down.
func (e *Env) isOnlyNode(ctx context.Context) bool {
	state, _ := e.state.get()
	if !state.Node.Replica || len(state.Replicas) > 1 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	nodes, _ := registry.Nodes.List(ctx, e.Store, keyspace.Stale())
	return len(nodes) <= 1
}
