package nodeapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Dialer is the Transport of a caller that can only upgrade connections.
type Dialer func(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error)

// Call fails.
func (Dialer) Call(context.Context, registry.Node, Request, func(json.RawMessage)) error {
	return errors.New("this program asks the nodes by itself")
}

// Upgrade calls d.
func (d Dialer) Upgrade(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error) {
	return d(ctx, n, path, protocol)
}

// DialerOf returns the Dialer with which a node reaches the others.
func DialerOf(access local.Access) Dialer {
	return func(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, local.URL(n.Address, layout.InspectPort)+path, nil)
		if err != nil {
			return nil, err
		}
		request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {protocol}}
		response, err := access.NodeTransport(n).RoundTrip(request)
		if err != nil {
			return nil, err
		}
		conn, isUpgraded := response.Body.(io.ReadWriteCloser)
		if !isUpgraded {
			_ = response.Body.Close() // it was not read
			return nil, fmt.Errorf("it has responded with %s", response.Status)
		}
		return conn, nil
	}
}
