package network

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// detourSuffix ends a name of an endpoint that stands for a privateport.Detour. Names are stored with the
// endpoint, so the detour outlasts a restart of the engine.
const detourSuffix = ".port.corebox"

// A detour is for one address of a container.
type detour struct {
	privateport.Detour
	client netip.Addr
}

func detourNames(labels map[string]string) []string {
	detours := privateport.ParseDetours(labels[privateport.DetoursLabel])
	return lists.Map(detours, func(d privateport.Detour) string { return d.String() + detourSuffix })
}

// detours returns those of all containers. The caller holds mu.
func (n *Networks) detours() map[detour]bool {
	all := map[detour]bool{}
	for _, m := range n.members {
		for _, plug := range m.plugs {
			for _, name := range plug.DNSNames {
				text, isDetour := strings.CutSuffix(name, detourSuffix)
				if !isDetour || !plug.IPAddress.IsValid() {
					continue
				}
				for _, d := range privateport.ParseDetours(text) {
					all[detour{d, plug.IPAddress}] = true
				}
			}
		}
	}
	return all
}

// detouring comes BEFORE the jump to the published ports, where another group has the number.
func (r ruler) detouring(c *nftables.Chain, w *wall) {
	if r.IsIPv6() {
		return
	}
	for d := range w.detours {
		udp := d.Protocol == "udp"
		match := slices.Concat(nft.FromNetwork(exactly(d.client)), nft.ToService(udp, d.From))
		for _, f := range w.ports { // a packet is translated only once
			if f.isPrivate() && f.udp == udp && f.host.Port() == d.To {
				r.Rule(c, match, nft.ToLocal(), nft.DNAT(f.to.Addr(), f.to.Port()))
			}
		}
		for _, node := range w.nodes {
			r.Rule(c, match, nft.ToNetwork(exactly(node)), nft.DNAT(node, d.To))
		}
	}
}
