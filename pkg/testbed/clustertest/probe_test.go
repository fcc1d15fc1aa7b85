package clustertest_test

import (
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// filter replaces a node's packet filter, which stands for a provider's, with one rule.
func filter(n *node, hook, rule string) {
	n.MustRun("nft", "add table ip site; delete table ip site; table ip site { chain only { type filter hook "+hook+" priority 0; "+rule+"; }; }")
}

func TestJoinTestsBothDirections(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	first, n := c.Nodes[0], add(c)
	token := first.MustRun("nodectl", "ticket")
	n.WriteFile("/etc/corebox/firewall.conf", "allow tcp 22\nallow cluster from 192.0.2.0/24\n")
	n.MustRun("nodectl", "firewall", "reload")

	for _, port := range []string{"2379", "2380", "2381", "2382"} {
		filter(n, "input", "iif eth0 tcp dport "+port+" reject with tcp reset")
		refused(t, n, "the cluster cannot connect to this node at 10.77.0.2 (port "+port+": connection refused)", "nodectl", "join", token)
	}
	filter(n, "output", "oif eth0 tcp dport 2379-2380 reject with tcp reset")
	refused(t, n, "this node cannot connect to the replica at 10.77.0.1 (port 2379, 2380: ", "nodectl", "join", token)
	require.NotContains(t, first.MustRun("nodectl", "nodes"), "n2")
	require.Contains(t, first.MustRun("nodectl", "ticket", "--list"), "0/1")
	require.NotContains(t, n.MustRun("nft", "list table inet corebox-firewall"), "2382")

	filter(n, "input", "iif eth0 tcp dport 2379-2381 drop") // which a watcher does not need
	n.MustRun("nodectl", "join", first.MustRun("nodectl", "ticket", "--watcher"))
}

func TestJoinFromBehindNAT(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 1)
	first, router, n := c.Nodes[0], c.Add(), add(c)
	both(router, `ip address add 192.168.1.1/24 dev eth0; echo 1 >/proc/sys/net/ipv4/ip_forward
		nft 'table ip home { chain post { type nat hook postrouting priority 100; masquerade; }; }'`)
	both(n, "ip address flush dev eth0; ip address add 192.168.1.5/24 dev eth0; ip route add default via 192.168.1.1")
	token := first.MustRun("nodectl", "ticket", "--watcher")
	refused(t, n, "this node is behind NAT, and appears there as 10.77.0.2", "nodectl", "join", token)

	// In the cluster's network, the same address belongs to another host.
	both(first, `echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore; ip address add 192.168.1.5/32 dev lo
		nft 'table ip other { chain out { type nat hook output priority -100; ip daddr 192.168.1.5 tcp dport 2382 dnat to 192.168.1.5:80; }; }'`)
	var other net.Listener
	require.NoError(t, first.Do(func() (err error) {
		other, err = net.Listen("tcp", ":80")
		return err
	}))
	server := &http.Server{ReadTimeout: 1}
	go func() { _ = server.Serve(other) }() // until Close
	defer func() { require.NoError(t, server.Close()) }()
	refused(t, n, "another host responds", "nodectl", "join", token)

	n.MustRun("nodectl", "join", token, "--skip-probe")
}
