// Package nodeapi has the table of the routes that noded serves to operators and deployers, and their client.
// Package inspect is their server. Clients run on the workstation, and on a replica for automatic updates and the saved cluster.
//
// A route that does not upgrade its connection responds with one JSON value a line. An error is either an HTTP status with
// its text and errcode.Header or, once the response has begun, a Failure in the last line.
package nodeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

const (
	// MaxFollowed is how many nodes Follow may be given.
	MaxFollowed = 256
	parallel    = 64
)

// A Transport reaches the noded of a node. It is HTTP, except in tests.
type Transport interface {
	// Call passes each value of the response to each, until that fails or the response ends.
	Call(ctx context.Context, n registry.Node, r Request, each func(json.RawMessage) error) error
	// Upgrade returns the connection once the node has accepted Request.Protocol. The connection outlives ctx.
	Upgrade(ctx context.Context, n registry.Node, r Request) (io.ReadWriteCloser, error)
}

// A Request is what a Route has made of its request.
type Request struct {
	Method   string
	Path     string // with its query
	Body     io.Reader
	Protocol string
	// Timeout is for the whole response. With Follow it is for the start, and with IsLong for each pause.
	Timeout        time.Duration
	Follow, IsLong bool
}

// A Response is what one node has sent. If Err is set, Values may be incomplete.
type Response[R any] struct {
	Node   string
	Values []R
	Err    error
}

// Each passes on the values of one node's response as they arrive.
func (r Route[Q, R]) Each(ctx context.Context, t Transport, n registry.Node, timeout time.Duration, q Q, each func(R)) error {
	request, err := r.encode(q, timeout)
	if err != nil {
		return err
	}
	return t.Call(ctx, n, request, func(text json.RawMessage) error {
		var value R
		if err := json.Unmarshal(text, &value); err != nil {
			return fmt.Errorf("cannot read the response: %w", err)
		}
		each(value)
		return nil
	})
}

// AskOne returns the values of one node's response.
func (r Route[Q, R]) AskOne(ctx context.Context, t Transport, n registry.Node, timeout time.Duration, q Q) (values []R, err error) {
	err = r.Each(ctx, t, n, timeout, q, func(value R) { values = append(values, value) })
	return values, err
}

// Value is AskOne for a route that responds with one value.
func (r Route[Q, R]) Value(ctx context.Context, t Transport, n registry.Node, timeout time.Duration, q Q) (value R, err error) {
	values, err := r.AskOne(ctx, t, n, timeout, q)
	if err != nil || len(values) == 0 {
		return value, cmp.Or(err, errors.New("its response is empty"))
	}
	return values[0], nil
}

// Ask sends a request to many nodes at a time, and returns the responses in the order of the nodes.
func (r Route[Q, R]) Ask(ctx context.Context, t Transport, nodes []registry.Node, timeout time.Duration, q Q) []Response[R] {
	return r.AskEach(ctx, t, nodes, timeout, func(string) Q { return q })
}

// AskEach is Ask with a request for each node.
func (r Route[Q, R]) AskEach(ctx context.Context, t Transport, nodes []registry.Node, timeout time.Duration, request func(node string) Q) []Response[R] {
	responses := make([]Response[R], len(nodes))
	fanOut(nodes, parallel, func(i int, n registry.Node) {
		values, err := r.AskOne(ctx, t, n, timeout, request(n.Name))
		responses[i] = Response[R]{n.Name, values, err}
	})
	return responses
}

// Follow asks all nodes at once, and passes on their values and the end of each response, one call at a time.
func (r Route[Q, R]) Follow(ctx context.Context, t Transport, nodes []registry.Node, timeout time.Duration, q Q, each func(node string, value R), end func(node string, err error)) {
	var handling sync.Mutex
	fanOut(nodes, MaxFollowed, func(_ int, n registry.Node) {
		err := r.Each(ctx, t, n, timeout, q, func(value R) {
			handling.Lock()
			defer handling.Unlock()
			each(n.Name, value)
		})
		handling.Lock()
		defer handling.Unlock()
		end(n.Name, err)
	})
}

// Open returns the connection of a route that has a Protocol.
func (r Route[Q, R]) Open(ctx context.Context, t Transport, n registry.Node, timeout time.Duration, q Q) (io.ReadWriteCloser, error) {
	request, err := r.encode(q, timeout)
	if err != nil {
		return nil, err
	}
	return t.Upgrade(ctx, n, request)
}

func fanOut(nodes []registry.Node, atOnce int, call func(int, registry.Node)) {
	slots := make(chan struct{}, atOnce)
	var calls sync.WaitGroup
	for i, n := range nodes {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			call(i, n)
		})
	}
	calls.Wait()
}
