package nodeapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// withWeb is a node that runs only the container web. It records the paths that it was asked for.
type withWeb struct {
	Transport
	isDown bool
	paths  []string
}

func (n *withWeb) Call(_ context.Context, _ registry.Node, r Request, each func(json.RawMessage) error) error {
	address, err := url.Parse(r.Path)
	if err != nil {
		return err
	}
	n.paths = append(n.paths, address.Path)
	switch {
	case n.isDown:
		return errors.New("no route to host")
	case address.Query().Get("name") == "web":
		return each(json.RawMessage(`{"state": "would restart", "names": ["web"]}`))
	}
	return each(json.RawMessage(`{"state": "absent"}`))
}

func TestADryRunOfARestartChecksItsInput(t *testing.T) {
	node := &withWeb{}
	try := func(name string, timeout time.Duration) error {
		r := Restart{Name: name, Timeout: timeout, DryRun: true, Say: func(string) {}, Warn: func(string) {}}
		return r.Run(t.Context(), node, []registry.Node{{Name: "n1"}})
	}
	require.ErrorContains(t, try("web", 0), "the timeout must be above 0")
	require.Empty(t, node.paths)
	require.NoError(t, try("web", time.Minute))
	require.ErrorContains(t, try("wbe", time.Minute), "none of the nodes runs")
	node.isDown = true
	require.ErrorContains(t, try("web", time.Minute), "1 could not be asked")
	require.NotContains(t, node.paths, "/v1/restart")
}
