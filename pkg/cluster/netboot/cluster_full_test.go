//go:build full

package netboot

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// TestTenHostsJoin gives the configs of ten hosts to real nodes, and uses the real commands.
func TestTenHostsJoin(t *testing.T) {
	c := clustertest.Start(t, 1)
	first := c.Nodes[0]
	store := first.Store()
	f := newFixture(t, func(s *Server) {
		s.Dir, s.Now, s.interval = Dir(first.Root.Path("/var/lib/corebox/netboot")), time.Now, 200*time.Millisecond
		s.Cluster = func(ctx context.Context, use func(context.Context, Tokens) error) error {
			return use(ctx, authority.New(store))
		}
	})
	refused := func(n *clustertest.Node, reason string, args ...string) {
		t.Helper()
		_, err := n.Run(append([]string{"nodectl"}, args...)...)
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%.60q: got %v, want %q", args, err, reason)
		}
	}
	mac := func(i int) ID { return ID(fmt.Sprintf("52:54:00:00:01:%02x", i)) }
	var spent string
	for i := range 10 {
		first.MustRun("nodectl", "netboot", "approve", string(mac(i)), "--name", fmt.Sprint("web", i), "--label", "role=web")
		base := f.boot(mac(i))
		text := f.expect(http.StatusOK, "GET", base+fileConfig, "")
		spent = tokenIn(t, text).String()
		c.Add().WriteFile(local.ConfigFile, string(load(t, text).Contents[local.ConfigFile]))
		f.report(base, installer.StatusInstalled)
	}
	refused(first, "taken by the approval of "+string(mac(3)), "netboot", "approve", string(mac1), "--name", "web3")
	for _, n := range c.Nodes[1:] {
		n.PowerOn()
	}
	for i := range 10 {
		eventually(t, string(mac(i))+" has joined", func() bool { return f.listed(mac(i)).State == Joined })
		node, _, err := registry.Get(t.Context(), store, fmt.Sprint("web", i))
		if err != nil || node.Replica || !node.WatchOnly || node.Granted.String() != "role=web" {
			t.Errorf("got %+v, %v", node, err)
		}
	}
	refused(first, "nodectl remove web3", "netboot", "approve", string(mac(3)), "--name", "web3")
	refused(c.Nodes[1], "needs the role operator", "netboot", "approve", string(mac1))

	stranger := c.Add()
	stranger.PowerOn()
	refused(stranger, "the token is spent", "join", spent)
	for _, verb := range []string{"forget", "approve"} {
		first.MustRun("nodectl", "netboot", "approve", string(mac1))
		given := f.token(f.boot(mac1))
		first.MustRun("nodectl", "netboot", verb, string(mac1))
		refused(stranger, "the token was revoked", "join", given.String())
	}

	first.MustRun("nodectl", "netboot", "approve", string(mac2), "--replica")
	stranger.MustRun("nodectl", "join", f.token(f.boot(mac2)).String(), "--name", "db")
	node, _, err := registry.Get(t.Context(), store, "db")
	if err != nil || !node.Replica {
		t.Errorf("with --replica, got %+v, %v", node, err)
	}
}
