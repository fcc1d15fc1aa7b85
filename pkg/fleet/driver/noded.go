package driver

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
const requestTimeout = 20 * time.Second

// Noded is the Updaters of a cluster's members.
type Noded struct{ Transport nodeapi.Transport }

// Observe implements Updaters.
func (d Noded) Observe(ctx context.Context, n registry.Node) (Facts, error) {
	f, err := nodeapi.GetUpgrade.Value(ctx, d.Transport, n, requestTimeout, nodeapi.None{})
	return Facts(f), err
}

// Apply implements Updaters.
func (d Noded) Apply(ctx context.Context, n registry.Node, o nodeapi.UpgradeOrder, bundle io.Reader) error {
	line, _ := json.Marshal(o) // no field can fail
	body := io.MultiReader(bytes.NewReader(append(line, '\n')), bundle)
	deadline, _ := ctx.Deadline()
	_, err := nodeapi.SendUpgrade.Value(ctx, d.Transport, n, time.Until(deadline), nodeapi.Payload[io.Reader]{Body: body})
	return err
}

// Command implements Updaters.
func (d Noded) Command(ctx context.Context, n registry.Node, c nodeapi.UpdaterCommand) error {
	_, err := nodeapi.CommandUpdater.AskOne(ctx, d.Transport, n, time.Minute, c)
	return err
}
