package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func (p peer) dial(address netip.Addr) (conn net.Conn) {
	require.NoError(p.t, p.in(func() (err error) {
		conn, err = net.DialTimeout("tcp", at(address, 80), time.Minute)
		return err
	}))
	return conn
}

func (p peer) nameAt(address netip.Addr) string {
	conn := p.dial(address)
	defer func() { _ = conn.Close() }() // it has answered
	return nameOn(conn)
}

func TestEveryAddressOfAReplicaLeadsToTheContainerThatServes(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "shop", EnableIPv6: new(true)})
	old, proxy := d.greet(d.replica("v0", "1", netip.Addr{})), peerOn(t, d.Engine, "shop", nil)
	resolved := []netip.Addr{old.on("shop").IPAddress, old.on("shop").GlobalIPv6Address}
	had := map[netip.Addr]bool{resolved[0]: true}
	for version := 1; version <= 3; version++ {
		oldName, nextName := old.Record().Name, fmt.Sprint("v", version)
		open := []net.Conn{proxy.dial(resolved[0]), proxy.dial(resolved[1])}
		next := d.greet(d.replica(nextName, "1", netip.Addr{}))
		had[next.on("shop").IPAddress] = true
		for address := range had {
			require.Equal(t, oldName, proxy.nameAt(address))
		}
		require.Equal(t, nextName, nameAt(at(next.on("shop").IPAddress, 80)), "the host can probe it")

		stopped := make(chan error, 1)
		go func() { stopped <- d.Stop(old.Container, engine.Halt{}) }()
		for i, conn := range open {
			eventually(t, "the address leads to the successor", func() bool { return proxy.nameAt(resolved[i]) == nextName })
			require.Equal(t, oldName, nameOn(conn))
			require.NoError(t, conn.Close())
		}
		require.NoError(t, <-stopped)
		d.restart()
		old.Container = d.named(nextName)
		require.NotContains(t, had, peerOn(t, d.Engine, "shop", nil).on("shop").IPAddress)
		require.Equal(t, nextName, proxy.nameAt(resolved[0]))
	}
	require.Len(t, had, 2)

	require.NoError(t, d.Remove(old.Container, engine.Removal{Force: true}))
	require.NotContains(t, had, peerOn(t, d.Engine, "shop", nil).on("shop").IPAddress)
	d.greet(d.replica("stopped-first", "1", netip.Addr{}))
	require.Equal(t, "stopped-first", proxy.nameAt(resolved[0]))
}

func TestAFullSubnetGivesUpAReservedAddress(t *testing.T) {
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "shop", IPAM: subnets("10.83.0.0/30")})
	web := d.greet(d.replica("web", "1", netip.Addr{}))
	only := web.on("shop").IPAddress
	require.NoError(t, d.Remove(web.Container, engine.Removal{Force: true}))
	require.Equal(t, only, peerOn(t, d.Engine, "shop", nil).on("shop").IPAddress)
}
