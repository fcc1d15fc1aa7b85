package network

import (
	"net/netip"
	"os"

	api "github.com/moby/moby/api/types/network"
)

// Without inter-container communication, the ports of a bridge are isolated from each other. On the
// default bridge the host answers ARP for the containers (RFC 3069), and so routes between them. The
// firewall then drops all but what --link allows.

// Link lets a container reach ports of others, which are given by their IDs, on the default bridge.
func (n *Networks) Link(id string, to map[string]api.PortSet) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil || len(m.links)+len(to) == 0 {
		return nil
	}
	m.links = to
	return n.syncOpenings()
}

func (n *Networks) linkOpenings(m *member) (all []opening) {
	if len(m.links) == 0 {
		return nil
	}
	one, err := n.find(api.NetworkBridge)
	if err != nil || !off(one, optionICC) || m.plugs[one.ID] == nil {
		return nil
	}
	for id, ports := range m.links {
		other := n.members[id]
		if other == nil || other.plugs[one.ID] == nil {
			continue
		}
		for port := range ports {
			if port.Proto() == api.SCTP {
				continue
			}
			to := netip.AddrPortFrom(other.plugs[one.ID].IPAddress, port.Num())
			all = append(all, opening{bridge: Device(one), udp: port.Proto() == api.UDP, to: to, through: Device(one), from: m.plugs[one.ID].IPAddress})
		}
	}
	return all
}

// relayLinks sets the default bridge's proxy ARP. It is called AFTER the rules are written.
func (n *Networks) relayLinks() error {
	one, err := n.find(api.NetworkBridge)
	if err != nil || one.Driver != "bridge" || one.Options[optionKeep] != "" { // the host would answer for its LAN
		return nil
	}
	sysctl, wanted := "ipv4/conf/"+Device(one)+"/proxy_arp_pvlan", off(one, optionICC) && n.walled
	if enabled(sysctl) == wanted {
		return nil
	}
	value := "0"
	if wanted {
		value = "1"
	}
	return os.WriteFile("/proc/sys/net/"+sysctl, []byte(value), 0)
}
