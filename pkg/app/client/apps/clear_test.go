package apps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

func TestAPlanNamesTheProxysHopBetweenNodesWithoutATunnel(t *testing.T) {
	c := newSite(t)
	status := registry.Status{Compose: project.BaseAbility}
	status.Tunnel = tunnel.Report{Phase: tunnel.Running, Peers: map[string]tunnel.State{"n2": tunnel.Clear}}
	c.put(layout.Live+"n1", encode(status))
	planOf := func(i plan.Intent) string {
		i.DryRun = true
		o := c.do(command{Intent: i})
		require.NoError(t, o.err)
		return strings.Join(o.output, "\n")
	}
	const risk = "what visitors send to a.test, passwords and cookies too, crosses unencrypted from "
	require.Contains(t, planOf(plan.Intent{Verb: plan.Move, Application: "shop", Node: "n2"}), risk+"n1")
	require.Contains(t, planOf(plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Proxy: plan.ProxyOptions{Node: "n2"}}), risk+"n2")
	require.NotContains(t, planOf(plan.Intent{Verb: plan.Move, Application: "shop", Node: "n3"}), "unencrypted")
}
