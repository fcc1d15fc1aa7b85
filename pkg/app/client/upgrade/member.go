package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// requestTimeout also bounds how long a connection to a node that has rebooted can hang.
const requestTimeout = time.Minute

// A member is reached through noded.
type member struct {
	transport nodeapi.Transport
	node      registry.Entry // from before the upgrade
}

// Member returns a node as an operator reaches it.
func Member(transport nodeapi.Transport, node registry.Entry) Node {
	return &member{transport: transport, node: node}
}

func (m *member) name() string { return m.node.Name }

func (m *member) observe(ctx context.Context) (facts, error) {
	f, err := nodeapi.GetUpgrade.Value(ctx, m.transport, m.node.Node, requestTimeout, nodeapi.None{})
	return facts(f), err
}

func (m *member) status() *registry.Status { return m.node.Status }

// apply needs a context with a deadline.
func (m *member) apply(ctx context.Context, o order, bundle []byte, sent io.Writer) error {
	line, _ := json.Marshal(o) // no field can fail
	body := io.MultiReader(bytes.NewReader(append(line, '\n')), io.TeeReader(bytes.NewReader(bundle), sent))
	deadline, _ := ctx.Deadline()
	_, err := nodeapi.SendUpgrade.Value(ctx, m.transport, m.node.Node, time.Until(deadline), nodeapi.Payload[io.Reader]{Body: body})
	return err
}

func (m *member) confirm(ctx context.Context) error {
	_, err := nodeapi.ConfirmVersion.AskOne(ctx, m.transport, m.node.Node, requestTimeout, nodeapi.None{})
	return err
}
