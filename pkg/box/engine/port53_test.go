package engine_test

import (
	"net"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	boxnet "github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestPort53BesideTheNodesResolver(t *testing.T) {
	e := enginetest.Start(t)
	lo, err := netlink.LinkByName("lo")
	require.NoError(t, err)
	address, err := netlink.ParseAddr(boxnet.NodeResolver + "/32")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrAdd(lo, address))
	defer func() { require.NoError(t, netlink.AddrDel(lo, address)) }()
	resolver, err := net.Listen("tcp", boxnet.NodeResolver+":53")
	require.NoError(t, err)

	ask := func() container.CreateRequest {
		ports := network.PortMap{network.MustParsePort("80/tcp"): {{HostPort: "53"}}}
		return container.CreateRequest{Config: shell(serve), HostConfig: &container.HostConfig{PortBindings: ports}}
	}
	r := start(t, e, "dns", ask()).Record()
	require.Equal(t, "hello\n", hear(t, r.Networks["bridge"].Gateway.String()+":53"))

	// noded can restart meanwhile, and its clients still reach it.
	require.NoError(t, resolver.Close())
	resolver, err = net.Listen("tcp", boxnet.NodeResolver+":53")
	require.NoError(t, err)
	defer func() { _ = resolver.Close() }()
	go func() {
		if conn, err := resolver.Accept(); err == nil {
			_, _ = conn.Write([]byte("noded")) // hear reports a failure
			_ = conn.Close()
		}
	}()
	require.Equal(t, "noded", hear(t, boxnet.NodeResolver+":53"))

	second, err := e.Create("second", ask())
	require.NoError(t, err)
	require.ErrorContains(t, e.Start(second), "port is already allocated")

	onOneAddress := ask()
	onOneAddress.HostConfig.PortBindings[network.MustParsePort("80/tcp")][0].HostIP = r.Networks["bridge"].Gateway
	third, err := e.Create("third", onOneAddress)
	require.NoError(t, err)
	require.ErrorContains(t, e.Start(third), "port is already allocated")
}
