package firewall

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// This file has what the tunnel between the nodes adds to the table.

const (
	tunnelPortSet  = "tunnel_port"
	tunnelPeersSet = "tunnel_peers"
)

// allowTunnel opens the tunnel's port to the other nodes. Its counter adds to that of the built-in rule for the cluster.
func (b *batch) allowTunnel(chain *nftables.Chain, name string) {
	for _, f := range []family{ipv4, ipv6} {
		b.rule(chain, name, expr.VerdictAccept, f.is(), f.fromSet(f.setName(tunnelPeersSet)), nft.Protocol(unix.IPPROTO_UDP), nft.DestinationPort().In(tunnelPortSet))
	}
}

// arrivals returns the alternatives by which a rule's interface matches. What comes through the tunnel counts as coming
// through the interface on which its sender is reached. If it is for a floating address, it also counts for that address's interface.
func arrivals(name string, r rules.Rule) []nft.Match {
	if r.Interface == "" {
		return []nft.Match{{}}
	}
	all := []nft.Match{onInterface(r.Interface)}
	for _, f := range []family{ipv4, ipv6} {
		all = append(all, slices.Concat(onInterface(tunnel.Interface), f.is(), f.fromSet(f.setName(name+"_tunnel"))))
		toFloating := nft.Destination(f == ipv6).In(f.setName(name + "_floating"))
		all = append(all, slices.Concat(onInterface(tunnel.Interface), f.is(), toFloating))
	}
	return all
}

// tunnelSets returns the port, the peers, and for each rule with an interface the peers and the floating addresses on that.
func tunnelSets(list []rules.Rule, c tunnel.Config) []set {
	port := set{name: tunnelPortSet, key: nftables.TypeInetService}
	if c.Port != 0 {
		port.elements = nft.Ports(c.Port)
	}
	sets := append(peerSets(tunnelPeersSet, c.Peers, "*"), port)
	for i, r := range list {
		if r.Interface != "" {
			sets = append(sets, peerSets(ruleComment(i)+"_tunnel", c.Peers, r.Interface)...)
			sets = append(sets, floatingSets(ruleComment(i)+"_floating", c.Floating, r.Interface)...)
		}
	}
	return sets
}

// peerSets returns one set for each family, with the peers whose interface matches a pattern.
func peerSets(name string, peers []tunnel.Peer, pattern string) []set {
	var addresses []netip.Addr
	for _, p := range peers {
		if isInterface(p.Interface, pattern) {
			addresses = append(addresses, p.Addresses...)
		}
	}
	return bothFamilies(name, addresses)
}

func floatingSets(name string, floating []tunnel.Floating, pattern string) []set {
	var addresses []netip.Addr
	for _, f := range floating {
		if isInterface(f.Interface, pattern) {
			addresses = append(addresses, f.Address)
		}
	}
	return bothFamilies(name, addresses)
}

func bothFamilies(name string, addresses []netip.Addr) []set {
	return []set{addressSet(ipv4.setName(name), ipv4, addresses), addressSet(ipv6.setName(name), ipv6, addresses)}
}

func isInterface(name, pattern string) bool {
	prefix, isPattern := strings.CutSuffix(pattern, "*")
	return name == pattern || isPattern && strings.HasPrefix(name, prefix)
}

func (f family) setName(base string) string { return base + "_" + string(f) }
