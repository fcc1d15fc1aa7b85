package inspect

import (
	"context"
	"encoding/json"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/relay"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// transfer returns the handler that passes the connection to a verb of the process that links Compose.
func (s Server) transfer(verb string) handler[nodeapi.Group, none] {
	return func(ctx context.Context, g nodeapi.Group, out *response[none]) error {
		conn, err := out.upgrade()
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // the client knows what it has had a reply to
		client := io.ReadWriter(conn)
		if verb == project.TransferVerb { // the other one only backs up
			client = out.deed.watchTransfer(conn)
		}
		if err := helpercall.ServeTransfer(projectdir.Local{Root: string(s.Root), Group: g.Name}, verb, client, os.Stderr); err != nil {
			s.Log.WithError(err).WithField("group", g.Name).Debug("a transfer has ended early")
		}
		return nil
	}
}

func (s Server) relay(ctx context.Context, _ none, out *response[none]) error {
	status, _ := json.Marshal(s.Relay.Status()) // no field can fail
	out.w.Header().Set(relay.StatusHeader, string(status))
	conn, err := out.upgrade()
	if err != nil {
		return err
	}
	s.Relay.Serve(ctx, conn, out.request.TLS.PeerCertificates[0])
	return nil
}
