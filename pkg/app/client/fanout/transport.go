package fanout

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// Nodes is the apps.Transport of a caller with this access.
type Nodes struct{ Access local.Access }

// Call implements apps.Transport.
func (t Nodes) Call(ctx context.Context, n registry.Node, r apps.Request, each func(json.RawMessage)) error {
	request := Request{Access: t.Access, Method: r.Method, Path: r.Path, Bodies: map[string][]byte{n.Name: r.Body}, Timeout: r.Timeout}
	err := get(ctx, request, n, each)
	if errors.Is(err, ErrNotFound) {
		return errors.ErrUnsupported
	}
	return err
}

// Upgrade implements apps.Transport.
func (t Nodes) Upgrade(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error) {
	return Upgrade(ctx, Request{Access: t.Access, Method: http.MethodPost, Path: path, Protocol: protocol, Timeout: time.Minute}, n)
}
