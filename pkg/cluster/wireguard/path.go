package wireguard

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// This file looks at the way to each peer outside the tunnel.

// The sizes of headers, and the least MTU of IPv6 (RFC 8200).
const (
	ipv4Header, ipv6Header, udpHeader, wireguardHeader = 20, 40, 8, 32
	minIPv6MTU                                         = 1280
)

const (
	pokeInterval = 4 * time.Second // well below tunnel.Patience
	// The probes of a path's MTU begin often, because each router that refuses one names only its own limit.
	firstProbeInterval, lastProbeInterval = time.Second / 4, time.Minute
)

// A prober measures the paths, and keeps the sealed pairs talking. WireGuard discards what it sends to the peers' ports.
type prober struct {
	paths     map[netip.Addr]path // by endpoint
	outside   *net.UDPConn        // stays open, or the kernel would ignore the routers' responses
	inside    *net.UDPConn
	nextPokes time.Time
}

type path struct {
	// mtu is the lowest that has been seen. The kernel forgets a router's limit after ten minutes.
	mtu       int
	interval  time.Duration
	nextProbe time.Time
}

// survey returns the config with the peers' interfaces. A peer without a route keeps what was known of it.
func (p *prober) survey(c tunnel.Config, now time.Time) tunnel.Config {
	c.Peers = slices.Clone(c.Peers)
	paths := map[netip.Addr]path{}
	for i, peer := range c.Peers {
		if len(peer.Addresses) == 0 {
			continue
		}
		endpoint := peer.Addresses[0]
		known := p.paths[endpoint]
		link, mtu, exists := routeOutside(endpoint)
		if exists {
			c.Peers[i].Interface, c.Peers[i].IsViaVPN = link.Attrs().Name, isVPN(link)
			if known.mtu == 0 || mtu < known.mtu {
				known = path{mtu: mtu, interval: firstProbeInterval}
			}
		}
		if exists && c.Peers[i].IsConnectable() && !now.Before(known.nextProbe) {
			p.probe(netip.AddrPortFrom(endpoint, peer.Port), known.mtu)
			known.nextProbe, known.interval = now.Add(known.interval), min(2*known.interval, lastProbeInterval)
		}
		paths[endpoint] = known
	}
	p.paths = paths
	c.Floating = withInterfaces(c.Floating)
	return c
}

// withInterfaces finds the interface on which the node would carry each floating address.
func withInterfaces(floating []tunnel.Floating) []tunnel.Floating {
	if len(floating) == 0 {
		return nil
	}
	floating = slices.Clone(floating)
	assigned, _ := netlink.AddrList(nil, netlink.FAMILY_ALL) // it is asked again soon
	for i, f := range floating {
		for _, a := range assigned {
			if !a.Contains(f.Address.AsSlice()) {
				continue
			}
			if link, err := netlink.LinkByIndex(a.LinkIndex); err == nil {
				floating[i].Interface = link.Attrs().Name
			}
		}
	}
	return floating
}

// routeOutside returns the interface and the MTU of the way that the encrypted packets take.
func routeOutside(to netip.Addr) (link netlink.Link, mtu int, exists bool) {
	routes, err := netlink.RouteGetWithOptions(to.AsSlice(), &netlink.RouteGetOptions{Mark: outsideMark})
	if err != nil || len(routes) == 0 {
		return nil, 0, false
	}
	link, err = netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return nil, 0, false
	}
	if routes[0].MTU != 0 {
		return link, min(routes[0].MTU, link.Attrs().MTU), true
	}
	return link, link.Attrs().MTU, true
}

// isVPN takes a TUN or TAP device for one, as Tailscale, ZeroTier, OpenVPN and wireguard-go make them.
func isVPN(link netlink.Link) bool {
	return slices.Contains([]string{"wireguard", "tuntap", "tun", "xfrm", "vti", "vti6", "macsec", "ovpn", "ovpn-dco"}, link.Type())
}

func overhead(endpoint netip.Addr) int {
	if endpoint.Is4() {
		return ipv4Header + udpHeader
	}
	return ipv6Header + udpHeader
}

// probe sends a packet of a path's whole MTU. The kernel forbids its fragmentation, and learns from a router that refuses it.
// WireGuard's own packets would be fragmented instead, and many networks drop fragments.
func (p *prober) probe(to netip.AddrPort, mtu int) {
	if p.outside == nil {
		p.outside = listenWithMark(outsideMark)
	}
	if p.outside != nil {
		_, _ = p.outside.WriteToUDPAddrPort(make([]byte, max(0, mtu-overhead(to.Addr()))), to) // it is repeated
	}
}

// poke sends each sealed peer a byte through the tunnel, so that its silence means something.
func (p *prober) poke(c tunnel.Config, now time.Time) {
	if now.Before(p.nextPokes) {
		return
	}
	p.nextPokes = now.Add(pokeInterval)
	if p.inside == nil {
		p.inside = listenWithMark(0)
	}
	for _, peer := range c.Peers {
		if p.inside != nil && peer.IsSealed && peer.IsConnectable() {
			_, _ = p.inside.WriteToUDPAddrPort([]byte{0}, netip.AddrPortFrom(peer.Addresses[0], peer.Port)) // the peer reports the silence
		}
	}
}

// mtuInside returns the largest packet to an address of a peer that the tunnel carries in one piece, or the least of IPv6.
func (p *prober) mtuInside(peer tunnel.Peer, to netip.Addr) int {
	const padding, leastIPv4 = 16, 576
	endpoint := peer.Addresses[0]
	mtu := p.paths[endpoint].mtu - overhead(endpoint) - wireguardHeader
	mtu -= mtu % padding
	if to.Is4() {
		return max(mtu, leastIPv4)
	}
	return max(mtu, minIPv6MTU)
}

// listenWithMark returns nil after a failure. The next probe tries again.
func listenWithMark(mark int) *net.UDPConn {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		failure := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, mark) })
		return cmp.Or(failure, err)
	}}
	conn, err := config.ListenPacket(context.Background(), "udp", ":0")
	if err != nil {
		return nil
	}
	return conn.(*net.UDPConn)
}

func (p *prober) close() {
	for _, conn := range []*net.UDPConn{p.outside, p.inside} {
		if conn != nil {
			_ = conn.Close() // it has no buffered data
		}
	}
	p.outside, p.inside = nil, nil
}

// isAssigned reports whether the kernel takes an address as a source.
func isAssigned(address netip.Addr) bool {
	assigned, _ := netlink.AddrList(nil, familyOf(address)) // it is asked again soon
	return slices.ContainsFunc(assigned, func(a netlink.Addr) bool {
		return a.IP.Equal(address.AsSlice()) && a.Flags&unix.IFA_F_TENTATIVE == 0
	})
}

func familyOf(address netip.Addr) int {
	if address.Is4() {
		return netlink.FAMILY_V4
	}
	return netlink.FAMILY_V6
}
