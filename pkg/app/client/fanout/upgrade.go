package fanout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// ErrElsewhere says that a node does not run the service that was asked for.
var ErrElsewhere = errors.New("the service is not on this node")

// Upgrade returns the connection to a node that has accepted Request.Protocol within Request.Timeout.
func Upgrade(ctx context.Context, r Request, n registry.Node) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil) // an upgraded connection outlives it
	limit := time.AfterFunc(r.Timeout, func() { cancel(fmt.Errorf("no response within %v", r.Timeout)) })
	defer limit.Stop()
	body, err := open(ctx, r, n)
	if err != nil {
		return nil, err
	}
	conn, isUpgraded := body.(io.ReadWriteCloser)
	if !isUpgraded {
		_ = body.Close() // it was not read
		return nil, fmt.Errorf("it has not switched to the protocol %s", r.Protocol)
	}
	return conn, nil
}
