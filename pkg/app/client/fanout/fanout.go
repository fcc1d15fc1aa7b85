// Package fanout sends one request to the noded of many nodes, for nodectl logs, ps, restart, reboot, exec and run.
// pkg/noded/internal/inspect is the server.
package fanout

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
	"sync"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	// MaxFollowed is how many nodes a request that follows may go to.
	MaxFollowed = 256
	parallel    = 64
	maxObject   = 256 << 10
	// maxObjects bounds what is kept in memory for one node.
	maxObjects = 20_000
	// maxLongObjects takes its place in a long response.
	maxLongObjects = 5_000_000
)

// ErrNotFound says that a node does not have what was asked for.
var ErrNotFound = errors.New("not found")

// A Failure is an error with which a node has ended its response, unlike a connection that broke.
type Failure string

func (f Failure) Error() string { return string(f) }

// A Refusal is the reason that a node has given for not accepting a request.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// HasResponded reports whether an error comes from the node itself, which therefore is up.
func HasResponded(err error) bool {
	return errors.As(err, new(Failure)) || errors.As(err, new(Refusal))
}

// A Request is the same for every node.
type Request struct {
	Access local.Access      // an operator's
	Method string            // GET if empty
	Path   string            // with its query
	Bodies map[string][]byte // by node
	// Meter, if it is set, gets the bytes of a body as they are sent.
	Meter io.Writer
	// Timeout is for each node's whole response or, with Follow, for its start.
	Timeout time.Duration
	Follow  bool
	// IsLong makes the Timeout one for each pause, and allows many more objects.
	IsLong bool
	// Protocol is what Upgrade asks for.
	Protocol string
}

// A Handler gets the results, one call at a time.
type Handler[T any] struct {
	Object func(node string, value T)
	End    func(node string, err error) // once for each node
}

// Run returns when the responses of all nodes have ended.
func Run[T any](ctx context.Context, r Request, nodes []registry.Node, h Handler[T]) {
	slots := make(chan struct{}, parallel)
	if r.Follow {
		slots = make(chan struct{}, len(nodes))
	}
	var handling sync.Mutex
	var requests sync.WaitGroup
	for _, n := range nodes {
		slots <- struct{}{}
		requests.Go(func() {
			defer func() { <-slots }()
			err := get(ctx, r, n, func(value T) {
				handling.Lock()
				defer handling.Unlock()
				h.Object(n.Name, value)
			})
			handling.Lock()
			defer handling.Unlock()
			h.End(n.Name, err)
		})
	}
	requests.Wait()
}

func get[T any](ctx context.Context, r Request, n registry.Node, each func(T)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := time.AfterFunc(r.Timeout, func() { cancel(fmt.Errorf("no complete response within %v", r.Timeout)) })
	defer limit.Stop()
	body, err := open(ctx, r, n)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it was only read
	if r.Follow {
		limit.Stop()
		return decode(body, math.MaxInt, each)
	}
	if r.IsLong {
		return decode(body, maxLongObjects, func(value T) {
			limit.Reset(r.Timeout)
			each(value)
		})
	}
	return decode(body, maxObjects, each)
}

func open(ctx context.Context, r Request, n registry.Node) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, local.URL(n.Address, layout.InspectPort)+r.Path, bytes.NewReader(r.Bodies[n.Name]))
	if err != nil {
		return nil, err
	}
	if r.Meter != nil {
		request.Body = io.NopCloser(io.TeeReader(request.Body, r.Meter))
	}
	transport := r.Access.RequestTransport(n)
	if r.Protocol != "" {
		transport = r.Access.NodeTransport(n)
		request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {r.Protocol}}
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
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 300)) // as much as there is
	_ = response.Body.Close()                                   // it was only read
	if response.StatusCode == http.StatusNotFound {
		return nil, ErrNotFound
	}
	if response.StatusCode == http.StatusMisdirectedRequest {
		return nil, ErrElsewhere
	}
	return nil, Refusal(bytes.TrimSpace(reason))
}

// decode reads one object a line. One with the field "error" ends the response.
func decode[T any](body io.Reader, most int, each func(T)) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxObject)
	for count := 0; lines.Scan(); count++ {
		var failure struct {
			Error string `json:"error"`
		}
		var value T
		err := cmp.Or(json.Unmarshal(lines.Bytes(), &failure), json.Unmarshal(lines.Bytes(), &value))
		switch {
		case err != nil:
			return fmt.Errorf("cannot read the response: %w", cmp.Or(lines.Err(), err))
		case failure.Error != "":
			return Failure(failure.Error)
		case count == most:
			return fmt.Errorf("the response has more than %d lines", most)
		}
		each(value)
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("cannot read the response: %w", err)
	}
	return nil
}
