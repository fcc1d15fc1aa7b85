package inspect

import (
	"context"
	"net/http"
	"os"
	"path"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// transfer upgrades the connection to package transfer's protocol, and hands it to a process that links Compose.
// The end of the route is that process's verb.
func (s Server) transfer(w http.ResponseWriter, r *http.Request) {
	l := projectdir.Local{Root: string(s.Root), Group: r.PathValue("name")}
	if err := registry.CheckName(l.Group); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if r.Header.Get("Upgrade") != transfer.Protocol {
		http.Error(w, "this needs the protocol "+transfer.Protocol, http.StatusUpgradeRequired)
		return
	}
	conn, err := upgrade(w, transfer.Protocol)
	if err != nil {
		return // the client has left
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // the client knows what it has had a reply to
	if err := helpercall.ServeTransfer(l, path.Base(r.Pattern), conn, os.Stderr); err != nil {
		s.Log.WithError(err).WithField("group", l.Group).Debug("a transfer has ended early")
	}
}
