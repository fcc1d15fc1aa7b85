package nodeapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The limits of one node's response.
const (
	maxValue      = 256 << 10
	maxValues     = 20_000
	maxLongValues = 5_000_000
	maxReason     = 2 << 10
)

// AuthorHeader has "cluster" if a replica's controller makes the request. Root on that replica has the same certificate.
const AuthorHeader = "Corebox-Author"

// A Failure is the last line of a response that has ended early.
type Failure struct {
	Text string       `json:"error"`
	Code errcode.Code `json:"code"`
}

// HTTP is the Transport of a caller with this access.
type HTTP struct{ Access local.Access }

// Call implements Transport.
func (h HTTP) Call(ctx context.Context, n registry.Node, r Request, each func(json.RawMessage) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := time.AfterFunc(r.Timeout, func() { cancel(fmt.Errorf("no complete response within %v", r.Timeout)) })
	defer limit.Stop()
	body, err := open(ctx, h.Access.RequestTransport(n), n, r)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it was only read
	switch {
	case r.Follow:
		limit.Stop()
		return readValues(body, math.MaxInt, each)
	case r.IsLong:
		return readValues(body, maxLongValues, func(value json.RawMessage) error {
			limit.Reset(r.Timeout)
			return each(value)
		})
	}
	return readValues(body, maxValues, each)
}

// Upgrade implements Transport.
func (h HTTP) Upgrade(ctx context.Context, n registry.Node, r Request) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.Timeout, fmt.Errorf("no response within %v", r.Timeout))
	defer cancel()
	body, err := open(ctx, h.Access.NodeTransport(n), n, r)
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

func open(ctx context.Context, transport http.RoundTripper, n registry.Node, r Request) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, local.URL(n.Address, layout.InspectPort)+r.Path, r.Body)
	if err != nil {
		return nil, err
	}
	if r.Protocol != "" {
		request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {r.Protocol}}
	}
	if role := events.RoleOf(ctx); role == events.Cluster {
		request.Header.Set(AuthorHeader, string(role))
	}
	response, err := transport.RoundTrip(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, fmt.Errorf("nothing listens on port %d: its noded is stopped", layout.InspectPort)
	}
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK || response.StatusCode == http.StatusSwitchingProtocols {
		return response.Body, nil
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, maxReason)) // as much as there is
	_ = response.Body.Close()                                         // it was only read
	code := errcode.Code(response.Header.Get(errcode.Header))
	switch response.StatusCode { // these two have a meaning in every release
	case http.StatusNotFound:
		code = errcode.NotFound
	case http.StatusMisdirectedRequest:
		code = errcode.Elsewhere
	}
	return nil, Failure{cmp.Or(string(bytes.TrimSpace(reason)), response.Status), code}.Err()
}

// A responseError comes from the node, unlike the error of a connection that has broken.
type responseError struct{ error }

func (e responseError) Unwrap() error { return e.error }

// Err returns the failure as the client's error.
func (f Failure) Err() error { return responseError{f.Code.Received(f.Text)} }

// HasResponded reports whether an error comes from the node itself, which therefore is up.
func HasResponded(err error) bool { return errors.As(err, new(responseError)) }

func readValues(body io.Reader, most int, each func(json.RawMessage) error) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxValue)
	for count := 0; lines.Scan(); count++ {
		var failure Failure
		err := json.Unmarshal(lines.Bytes(), &failure)
		switch {
		case err != nil:
			return fmt.Errorf("cannot read the response: %w", cmp.Or(lines.Err(), err))
		case failure.Text != "":
			return failure.Err()
		case count == most:
			return fmt.Errorf("the response has more than %d lines", most)
		}
		if err := each(lines.Bytes()); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("cannot read the response: %w", err)
	}
	return nil
}
