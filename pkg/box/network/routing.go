package network

import (
	"fmt"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
)

// Containers need IP forwarding, which the kernel has only for the whole host. Where boxd is
// the one to enable it, the firewall drops forwarded packets that are not from or for a
// container. A host that was a router before stays one.

// noRouting is an empty chain. Its presence tells the next boxd who enabled
// forwarding: like the sysctl, it lasts as long as the network namespace.
const noRouting = "no-routing"

// families holds one value for IPv4 and one for IPv6.
type families struct{ v4, v6 bool }

func (f families) of(v6 bool) bool { return v6 && f.v6 || !v6 && f.v4 }

func (f *families) set(v6, to bool) {
	if v6 {
		f.v6 = to
	} else {
		f.v4 = to
	}
}

const (
	forwardIPv4 = "ipv4/ip_forward"
	forwardIPv6 = "ipv6/conf/all/forwarding"
)

func enabled(sysctl string) bool {
	now, err := os.ReadFile("/proc/sys/net/" + sysctl)
	return err == nil && string(now) != "0\n"
}

func enable(sysctl string) error {
	if enabled(sysctl) {
		return nil
	}
	if err := os.WriteFile("/proc/sys/net/"+sysctl, []byte("1"), 0); err != nil {
		return fmt.Errorf("cannot enable IP forwarding: %w", err)
	}
	return nil
}

// markedBefore returns the families for which an earlier boxd has left a chain.
func markedBefore(chain string) (f families, err error) {
	chains, err := new(nftables.Conn).ListChains()
	if err != nil {
		return f, fmt.Errorf("cannot read the nftables rules: %w", err)
	}
	for _, c := range chains {
		if c.Table.Name == table && c.Name == chain {
			f.set(c.Table.Family == nftables.TableFamilyIPv6, true)
		}
	}
	return f, nil
}

// protect writes the firewall rules and THEN enables forwarding. The caller holds mu.
func (n *Networks) protect() error {
	if !n.restored {
		return nil
	}
	if err := n.writeLimits(nil); err != nil { // BEFORE a rule leads to the port of a site
		return err
	}
	w := n.wall()
	var turnOn families
	if !n.config.NoForwarding {
		for _, b := range w.bridges {
			for _, subnet := range b.subnets {
				turnOn.v4, turnOn.v6 = turnOn.v4 || subnet.Addr().Is4(), turnOn.v6 || subnet.Addr().Is6()
			}
		}
		turnOn = families{turnOn.v4 && !enabled(forwardIPv4), turnOn.v6 && !enabled(forwardIPv6)}
	}
	n.blocked = families{n.blocked.v4 || turnOn.v4, n.blocked.v6 || turnOn.v6}
	if n.walled {
		if !n.config.Routing {
			w.blocked = n.blocked
		}
		if w.blocked != (families{}) {
			w.switches = filteredBridges(w.bridges)
		}
		w.wasBlocked, w.policy = n.blocked, n.policy
		if err := n.write(w); err != nil {
			return err
		}
		n.blocked, n.policy = w.blocked, w.policy
		n.opened = map[opening]bool{}
		for _, o := range w.openings {
			n.opened[o] = true
		}
	} else if turnOn != (families{}) && !n.config.Routing {
		n.log.Warn("enabling IP forwarding without firewall rules: the host will route between all its interfaces; set ip-forward to false to prevent that")
	}
	if turnOn.v4 {
		if err := enable(forwardIPv4); err != nil {
			return err
		}
	}
	if turnOn.v6 {
		return enable(forwardIPv6)
	}
	return nil
}

// filteredBridges returns the host's own bridges if br_netfilter sends their frames through
// the forward hook: switching is not routing, and has to go on.
func filteredBridges(ours []bridge) (names []string) {
	if !enabled("bridge/bridge-nf-call-iptables") && !enabled("bridge/bridge-nf-call-ip6tables") {
		return nil
	}
	links, _ := netlink.LinkList() // an interrupted dump still returns what it got
	for _, link := range links {
		name := link.Attrs().Name
		if link.Type() == "bridge" && !slices.ContainsFunc(ours, func(b bridge) bool { return b.name == name }) {
			names = append(names, name)
		}
	}
	return names
}

// AllowRouting stops dropping packets between the host's other interfaces, for networks that
// are routed but not boxd's, such as those of CNI plugins.
func (n *Networks) AllowRouting() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.config.Routing {
		return nil
	}
	n.config.Routing = true
	return n.protect()
}
