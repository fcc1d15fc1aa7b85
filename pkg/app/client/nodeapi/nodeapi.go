// Package nodeapi is the client of noded's routes for applications. Package inspect is their server. The caller of
// package apps supplies the Transport, because only it knows the way from a workstation to the nodes.
// It runs on the workstation for packages appstatus, run and view, and on a replica for package autoupdate.
package nodeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// A Transport reaches the noded of a node. Its errors match errors.ErrUnsupported if the node's release lacks the route.
type Transport interface {
	// Call passes each JSON value of the response to each, and returns when the response has ended.
	Call(ctx context.Context, n registry.Node, r Request, each func(json.RawMessage)) error
	// Upgrade posts a request for a path, and upgrades its connection to a protocol.
	Upgrade(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error)
}

// A Request is an HTTP request to a node.
type Request struct {
	Method  string // GET if empty
	Path    string // with its query
	Body    []byte
	Timeout time.Duration // for the whole response
}

// A Response is what one node has sent. If Err is set, Values may be incomplete.
type Response[T any] struct {
	Node   string
	Values []T
	Err    error
}

// Ask sends each node its request, many at a time, and returns the responses in the order of the nodes.
func Ask[T any](ctx context.Context, t Transport, nodes []registry.Node, request func(node string) Request) []Response[T] {
	const parallel = 64
	responses := make([]Response[T], len(nodes))
	slots := make(chan struct{}, parallel)
	var calls sync.WaitGroup
	for i, n := range nodes {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			r := &responses[i]
			r.Node = n.Name
			r.Err = Each(ctx, t, n, request(n.Name), func(value T) { r.Values = append(r.Values, value) })
		})
	}
	calls.Wait()
	return responses
}

// Each passes on the values of one node's response as they arrive.
func Each[T any](ctx context.Context, t Transport, n registry.Node, r Request, each func(T)) error {
	var unreadable error
	err := t.Call(ctx, n, r, func(text json.RawMessage) {
		var value T
		if err := json.Unmarshal(text, &value); err != nil {
			unreadable = fmt.Errorf("cannot read the response: %w", err)
			return
		}
		each(value)
	})
	return cmp.Or(err, unreadable)
}
