package blobstore

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// An Engine is the container engine of the node which has built an image. Access needs the role operator.
type Engine struct {
	Access local.Access
	Node   registry.Node
}

// Open downloads the config or a layer of an image. It fails with ErrAbsent if the engine has no such blob.
func (e Engine) Open(ctx context.Context, digest string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, local.URL(e.Node.Address, layout.EnginePort)+"/blobs/sha256:"+digest, nil)
	if err != nil {
		return nil, err
	}
	body, err := roundTrip(e.Access.NodeTransport(e.Node), request)
	if err != nil {
		return nil, fmt.Errorf("cannot get the blob %.12s from the engine of %s: %w", digest, e.Node.Name, err)
	}
	return body, nil
}
