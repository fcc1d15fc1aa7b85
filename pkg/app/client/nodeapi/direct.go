package nodeapi

import (
	"bytes"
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

// maxResponse bounds what a replica reads from a node.
const maxResponse = 64 << 20

// Direct is the Transport of a node, which reaches the others without a relay. It returns the way to one of them.
type Direct func(registry.Node) http.RoundTripper

// DirectAs returns the Transport of a node that has some access.
func DirectAs(access local.Access) Direct {
	return func(n registry.Node) http.RoundTripper { return access.NodeTransport(n) }
}

// Call implements Transport. A value with the field "error" ends the response.
func (d Direct) Call(ctx context.Context, n registry.Node, r Request, each func(json.RawMessage)) error {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	body, err := d.open(ctx, n, r, http.Header{"Connection": {"close"}})
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it was only read
	values := json.NewDecoder(http.MaxBytesReader(nil, body, maxResponse))
	for {
		var value json.RawMessage
		err := values.Decode(&value)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot read the response: %w", err)
		}
		var failure struct{ Error string }
		if json.Unmarshal(value, &failure) == nil && failure.Error != "" {
			return errors.New(failure.Error)
		}
		each(value)
	}
}

// Upgrade implements Transport.
func (d Direct) Upgrade(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error) {
	body, err := d.open(ctx, n, Request{Method: http.MethodPost, Path: path}, http.Header{"Connection": {"Upgrade"}, "Upgrade": {protocol}})
	if err != nil {
		return nil, err
	}
	conn, isUpgraded := body.(io.ReadWriteCloser)
	if !isUpgraded {
		_ = body.Close() // it was not read
		return nil, errors.New("it has not upgraded the connection")
	}
	return conn, nil
}

func (d Direct) open(ctx context.Context, n registry.Node, r Request, header http.Header) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, local.URL(n.Address, layout.InspectPort)+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	response, err := d(n).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK || response.StatusCode == http.StatusSwitchingProtocols {
		return response.Body, nil
	}
	_ = response.Body.Close() // it was not read
	if response.StatusCode == http.StatusNotFound {
		return nil, errors.ErrUnsupported
	}
	return nil, fmt.Errorf("it has responded with %s", response.Status)
}
