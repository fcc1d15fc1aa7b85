package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
)

// Sessions opens the sessions of package transfer, in which a node copies, backs up and restores data.
type Sessions struct {
	Transport Transport
	Catalog   *catalog.Catalog
	Say       func(line string)
}

// NewClient returns a client for the sessions of an operation on data. It prints what the nodes say.
func (s Sessions) NewClient(ctx context.Context) *transfer.Client {
	return transfer.NewClient(ctx, func(node, text string) { s.Say(node + ": " + text) })
}

// ErrNoConnection marks the failure to open a session.
var ErrNoConnection = errors.New("cannot connect")

// Connect opens a session with a node.
func (s Sessions) Connect(ctx context.Context, client *transfer.Client, group, node string) (*transfer.Session, error) {
	route := Transfer
	if s.Catalog.IsDeployer() {
		route = BackUp
	}
	conn, err := route.Open(ctx, s.Transport, s.Catalog.Nodes[node], time.Minute, Group{group})
	if err != nil {
		return nil, fmt.Errorf("%w to %s: %w", ErrNoConnection, node, err)
	}
	return client.Open(node, conn), nil
}

// Call makes a request in a session of its own.
func (s Sessions) Call(ctx context.Context, group, node string, request transfer.Request) (transfer.Reply, error) {
	if err := s.Catalog.RequireUpdated(node); err != nil {
		return transfer.Reply{}, err
	}
	services, err := s.Catalog.WithAccess(ctx, group, request.Services)
	if err != nil {
		return transfer.Reply{}, err
	}
	request.Services = services
	client := s.NewClient(ctx)
	defer client.Close()
	session, err := s.Connect(ctx, client, group, node)
	if err != nil {
		return transfer.Reply{}, err
	}
	return session.Call(request)
}
