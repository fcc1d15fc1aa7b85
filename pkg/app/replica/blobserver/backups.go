//go:build !client

package blobserver

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"net/http"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// serveBackups gives a node the repository and the password of one application, and never the cluster's own password.
func (d *Server) serveBackups(w http.ResponseWriter, r *http.Request, group, _ string) {
	setting, err := keys.BackupsAccess.Read(r.Context(), d.Store)
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case setting.Value == nil:
		http.Error(w, "the cluster has no destination for backups", http.StatusNotFound)
	default:
		_ = json.NewEncoder(w).Encode(setting.Value.For(group)) // the node asks again
	}
}

// keepsData returns nil if the client is a node to which one of the group's services is tied, or the only node that runs
// any. It must match by labels that an operator has granted.
func (d *Server) keepsData(ctx context.Context, chain []*x509.Certificate, group, _ string) error {
	n, err := d.member(ctx, chain)
	if err != nil {
		return err
	}
	goal, _, err := records.ReadGoal(ctx, d.Store, group)
	if err != nil {
		return err
	}
	isSole, err := records.IsSoleNode(ctx, d.Store, goal, n.Name)
	if err != nil {
		return err
	}
	return d.runs(ctx, n, group, func(e *project.Entry) bool {
		e.Private = true
		return e.DataNode.Node == n.Name || isSole
	})
}
