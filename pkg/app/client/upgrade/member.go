package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/fanout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// requestTimeout also bounds how long a connection to a node that has rebooted can hang.
const requestTimeout = time.Minute

// A member is reached through noded.
type member struct {
	access local.Access
	node   registry.Entry // from before the upgrade
}

// Member returns a node as an operator reaches it.
func Member(access local.Access, node registry.Entry) Node {
	return &member{access: access, node: node}
}

func (m *member) name() string { return m.node.Name }

func (m *member) observe(ctx context.Context) (facts, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return m.request(ctx, http.MethodGet, nil, nil)
}

func (m *member) status() *registry.Status { return m.node.Status }

func (m *member) apply(ctx context.Context, o order, bundle []byte, sent io.Writer) error {
	line, _ := json.Marshal(o) // no field can fail
	_, err := m.request(ctx, http.MethodPost, slices.Concat(line, []byte("\n"), bundle), sent)
	return err
}

func (m *member) confirm(ctx context.Context) (err error) {
	r := fanout.Request{Access: m.access, Method: http.MethodPost, Path: "/v1/upgrade/confirm", Timeout: requestTimeout}
	fanout.Run(ctx, r, []registry.Node{m.node.Node}, fanout.Handler[facts]{
		Object: func(string, facts) {},
		End:    func(_ string, failure error) { err = failure },
	})
	return err
}

// request needs a context with a deadline.
func (m *member) request(ctx context.Context, method string, body []byte, sent io.Writer) (f facts, err error) {
	deadline, _ := ctx.Deadline()
	r := fanout.Request{Access: m.access, Method: method, Path: "/v1/upgrade", Bodies: map[string][]byte{m.name(): body}, Timeout: time.Until(deadline)}
	r.Meter = sent
	fanout.Run(ctx, r, []registry.Node{m.node.Node}, fanout.Handler[facts]{
		Object: func(_ string, got facts) { f = got },
		End:    func(_ string, failure error) { err = failure },
	})
	if err == nil && f.Status.State == "" {
		err = errors.New("its response is empty")
	}
	return f, err
}
