//go:build full

package bench

import (
	"context"
	"flag"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

var (
	realNodes     = flag.Int("nodes", 200, "the size of BenchmarkNodes' cluster, from 4 to 250")
	realHeartbeat = flag.Duration("nodes-heartbeat", registry.DefaultHeartbeat, "its heartbeat")
)

// BenchmarkNodes measures a cluster in which every node runs noded, and asks each node's DNS.
func BenchmarkNodes(b *testing.B) {
	if *realNodes > 250 {
		b.Fatal("the switch has addresses for 250 nodes")
	}
	f := newFleet(b, *realNodes, *realHeartbeat)
	for range f.size - 3 {
		n := f.cluster.Add()
		for _, replica := range f.replicas {
			introduce(b, n, replica)
			introduce(b, replica, n)
		}
		n.PowerOn()
	}
	watchers, token := f.cluster.Nodes[3:], f.ticket()
	f.step("join", 8, func(_ context.Context, i int) error {
		_, err := watchers[i].Run("nodectl", "join", token)
		return err
	})
	conns := map[*node]net.Conn{}
	for _, n := range f.cluster.Nodes {
		register(b, n, n.Name)
		conns[n] = dialDNS(b, n, local)
	}
	f.await = func(name string, exists bool) {
		for _, n := range slices.Concat(f.replicas, watchers) {
			awaitName(b, conns[n], name, exists)
		}
	}
	f.reconnected = func(*node) {} // DNS has a change only after that
	f.measure()
	reportMemory(b, fmt.Sprint("largest of ", len(watchers), " watchers"), watchers)
}

// introduce gives a node a permanent ARP entry for another. All namespaces share the kernel's
// limit for the others, which is 1,024 by default.
func introduce(b *testing.B, to, other *node) {
	var address net.HardwareAddr
	require.NoError(b, other.Do(func() error {
		link, err := netlink.LinkByName("eth0")
		if err == nil {
			address = link.Attrs().HardwareAddr
		}
		return err
	}))
	require.NoError(b, to.Do(func() error {
		link, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return netlink.NeighSet(&netlink.Neigh{LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: other.Address.AsSlice(), HardwareAddr: address})
	}))
}
