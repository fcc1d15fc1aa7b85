//go:build !client

package blobserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// serveGather handles a blobstore.Wanted of a client that may write the group.
func (d *Server) serveGather(w http.ResponseWriter, r *http.Request, group, _ string) {
	var wanted blobstore.Wanted
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, blobstore.MaxWanted)).Decode(&wanted)
	if err != nil || slices.ContainsFunc(wanted.Digests, func(digest string) bool { return !rollout.IsHex(digest, 64) }) {
		http.Error(w, fmt.Sprintf("expected SHA-256 digests in at most %d MiB of JSON", blobstore.MaxWanted>>20), http.StatusBadRequest)
		return
	}
	// The replica reads with its own role, so a deployer must get nothing but the blobs of its group.
	isOperator := gateway.GroupsOf(r.TLS.PeerCertificates[0]) == nil
	if wanted.Builder != "" && !isOperator {
		http.Error(w, "permission denied: only an operator may use the engine of a node", http.StatusForbidden)
		return
	}
	d.blobs().Admit(w, r, func(ctx context.Context) {
		_ = http.NewResponseController(w).Flush() // the client waits only a minute for the header
		sources, problem := d.sources(ctx, wanted)
		sources.Local = isOperator
		gathered := d.blobs().Gather(ctx, group, wanted.Digests, sources)
		gathered.Pieces = d.blobs().Describe(group, gathered.Missing, wanted.Bases)
		if problem != nil {
			gathered.Problem = problem.Error()
		}
		_ = json.NewEncoder(w).Encode(gathered) // the client sees that it is cut short
	})
}

// sources finds the nodes that a request names, and leaves out a node that it cannot find.
// The addresses come from the cluster's records, and never from the client.
func (d *Server) sources(ctx context.Context, wanted blobstore.Wanted) (s blobstore.Sources, problem error) {
	if wanted.Replica != "" {
		s.Replicas, problem = blobstore.ReplicasOf(d.Root, local.OperatorFile)
	}
	if _, isKnown := s.Replicas.Addresses[wanted.Replica]; isKnown {
		s.Replica = wanted.Replica
	}
	if wanted.Builder == "" {
		return s, problem
	}
	builder, _, err := registry.Get(ctx, d.Store, wanted.Builder)
	if err == nil {
		s.Builder = &blobstore.Engine{Access: d.Root.Access(local.OperatorFile), Node: builder}
	}
	return s, errors.Join(problem, err)
}
