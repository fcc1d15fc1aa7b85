package engine_test

import (
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestASharedNamespaceOutlastsARenameAndAReplacement(t *testing.T) {
	e := enginetest.Start(t)
	lender := container.HostConfig{IpcMode: "shareable"}
	create := func(host container.HostConfig) *engine.Container {
		c, err := e.Create("", container.CreateRequest{Config: shell("echo joined"), HostConfig: &host})
		require.NoError(t, err)
		return c
	}
	requireJoins := func(c *engine.Container, other peer) {
		t.Helper()
		output, _ := follow(t, e, c)
		require.Equal(t, "joined\n", output)
		host, want := c.Record().Host, "container:"+other.Record().ID
		require.Equal(t, []string{want, want}, []string{string(host.NetworkMode), string(host.IpcMode)})
	}
	early := create(container.HostConfig{NetworkMode: "container:tunnel", IpcMode: "container:tunnel"})
	first := newPeer(t, e, "tunnel", lender)
	requireJoins(early, first)

	all := container.HostConfig{NetworkMode: "container:tunnel", IpcMode: "container:tunnel", PidMode: "container:tunnel"}
	guest, later := create(all), create(all)
	require.NoError(t, e.Rename(first.Container, "gateway"))
	second := newPeer(t, e, "tunnel", lender)
	requireJoins(guest, first)

	require.NoError(t, e.Remove(first.Container, engine.Removal{Force: true}))
	requireJoins(later, second)
}
