package network

import (
	"cmp"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/box/hostport"
	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// A port that is published on privateport.Address is also open on the host's other addresses, but
// only to the cluster's nodes and to this host's containers. No rule closes it to the others:
// nothing leads them anywhere, so a loss of the rules does not open it. The port of a site is not for containers.

// nodesInterval is how soon a change of the cluster's nodes takes effect, while there are private ports.
const nodesInterval = 500 * time.Millisecond

// admission is whom the rules lead to private ports.
type admission struct {
	nodes   []netip.Addr
	detours map[detour]bool
	timer   *time.Timer // nil until there is such a port
}

func (f forward) isPrivate() bool { return f.host.Addr() == privateport.Address() }

// isServedToOthers finds the programs whose clients a private port would take. Its own socket collides with few of them.
func isServedToOthers(udp bool, number uint16) bool {
	return slices.ContainsFunc(hostport.Listeners(udp, number), func(a netip.Addr) bool { return a.Is4() && !a.IsLoopback() })
}

// nodeRoot is another directory than / in tests, which run several nodes on one host.
func nodeRoot() string { return cmp.Or(os.Getenv("COREBOX_ROOT"), "/") }

func clusterNodes() []netip.Addr { return hostnet.Nodes(nodeRoot()) }

// admit gives a wall the nodes, and follows their changes while it has private ports. The caller holds mu.
func (n *Networks) admit(w *wall) {
	if n.admitted.timer != nil {
		n.admitted.timer.Stop()
	}
	w.detours = n.detours()
	if len(w.detours) > 0 || slices.ContainsFunc(w.ports, forward.isPrivate) {
		w.nodes = clusterNodes()
		n.admitted.timer = time.AfterFunc(nodesInterval, n.followNodes)
	}
}

func (n *Networks) followNodes() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.restored { // it was closed
		return
	}
	if slices.Equal(clusterNodes(), n.admitted.nodes) {
		n.admitted.timer.Reset(nodesInterval)
		return
	}
	if err := n.protect(); err != nil { // the timer is set again
		n.log.WithError(err).Error("cannot update which nodes may connect to private ports")
	}
}

// leadingNodes comes AFTER the rules of the other ports, which may have the same number on one address.
func (r ruler) leadingNodes(ports *nftables.Chain, w *wall) {
	if r.IsIPv6() || !slices.ContainsFunc(w.ports, forward.isPrivate) {
		return
	}
	targets := r.Chain("private-ports")
	nodes, clients := r.Chain("private-nodes"), r.Chain("private-clients")
	for _, f := range w.ports {
		if !f.isPrivate() || !f.to.Addr().Is4() {
			continue
		}
		admitted := clients
		if !f.udp && slices.Contains(w.sites, f.host.Port()) {
			admitted = nodes
		}
		r.Rule(ports, nft.Not(nft.ToNetwork(loopback())), nft.ToService(f.udp, f.host.Port()), nft.Jump(admitted.Name))
		r.Rule(targets, nft.ToService(f.udp, f.host.Port()), nft.DNAT(f.to.Addr(), f.to.Port()))
	}
	for _, node := range w.nodes {
		r.Rule(nodes, nft.FromNetwork(exactly(node)), nft.Jump(targets.Name))
	}
	r.Rule(clients, nft.Jump(nodes.Name))
	for _, b := range w.bridges {
		for _, subnet := range b.subnets {
			if subnet.Addr().Is4() && !b.internal && !b.foreign {
				r.Rule(clients, nft.ArrivesThrough(b.name), nft.FromNetwork(subnet), nft.Jump(targets.Name))
			}
		}
	}
}
