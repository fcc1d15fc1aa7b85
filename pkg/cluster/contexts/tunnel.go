package contexts

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/bulk"
)

// unreachable says that the relay works, but could not connect to a node.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// A tunnel is a connection to a port of a node, through a relay. It can be written to before the relay has connected, which
// saves a round trip. If the relay cannot connect, reads and writes say why.
type tunnel struct {
	net.Conn
	in       *bulk.Reader
	answered chan struct{} // by the relay
	failure  error
}

// dial returns at once. The relay has until the deadline of ctx to connect.
func (r *relay) dial(ctx context.Context, address string) *tunnel {
	open, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	near, far := net.Pipe() // which gives the stream deadlines
	t := &tunnel{Conn: near, in: bulk.NewReader(near), answered: make(chan struct{})}
	// net/http closes the request's body when the node is done, perhaps before its last bytes were read.
	body, sent := io.Pipe()
	go func() {
		_, _ = io.Copy(sent, far)       // either way, the request ends
		_, _ = io.Copy(io.Discard, far) // so that a write does not block
		_ = sent.Close()
	}()
	deadline, isLimited := ctx.Deadline()
	if !isLimited {
		deadline = time.Now().Add(openTimeout)
	}
	limit := time.AfterFunc(time.Until(deadline), func() { cancel(context.DeadlineExceeded) })
	go func() {
		defer cancel(nil)
		defer func() { _ = far.Close() }() // a pipe always closes
		received, err := r.connectTo(open, address, body)
		limit.Stop()
		t.failure = err
		close(t.answered)
		if err != nil {
			return
		}
		_, _ = bulk.Copy(far, received) // TLS tells a broken stream from a complete one
		_ = received.Close()            // it was only read
	}()
	return t
}

// connectTo returns what a port sends, and passes it the body.
func (r *relay) connectTo(ctx context.Context, address string, body io.ReadCloser) (io.ReadCloser, error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Scheme: "http", Host: address}, Header: http.Header{}, Body: body}
	response, err := r.streams.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return nil, fmt.Errorf("cannot reach %s through %s: %w", address, r.address, cmp.Or(context.Cause(ctx), err))
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	reason := reasonOf(response)
	if response.StatusCode == http.StatusServiceUnavailable {
		reason = syscall.ECONNREFUSED
	}
	return nil, unreachable{fmt.Errorf("cannot reach %s through %s: %w", address, r.address, reason)}
}

// await returns when the relay has connected. If it fails, the tunnel is closed.
func (t *tunnel) await(ctx context.Context) (err error) {
	select {
	case <-t.answered:
		err = t.failure
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		_ = t.Close() // a pipe always closes
	}
	return err
}

func (t *tunnel) Read(p []byte) (int, error) {
	n, err := t.in.Read(p)
	return n, t.explain(err)
}

func (t *tunnel) Write(p []byte) (int, error) {
	n, err := t.Conn.Write(p)
	return n, t.explain(err)
}

func (t *tunnel) explain(err error) error {
	select {
	case <-t.answered:
		return cmp.Or(t.failure, err)
	default:
		return err
	}
}
