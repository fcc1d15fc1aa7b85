package network

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/hostport"
)

// published is a port of this machine that leads to a container. Nobody reads from its
// socket: that is there so that no other program takes the port, nor finds it free.
type published struct {
	forward
	socket  interface{ Close() error } // nil when the proxy or a twin has the port
	proxied bool
}

func (p *published) close() {
	if p.socket != nil {
		p.socket.Close()
		p.socket = nil
	}
}

func closeAll(ports []*published) {
	for _, p := range ports {
		p.close()
	}
}

// Publish leads ports of this machine to a container, and returns them with the numbers that
// were chosen where none were given.
func (n *Networks) Publish(id string, ports api.PortMap) (api.PortMap, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil {
		return nil, errdefs.ErrNotFound.WithMessage("the container " + id + " is on no network")
	}
	chosen := api.PortMap{}
	for port, bindings := range ports {
		chosen[port] = nil
		for _, binding := range bindings {
			got, err := n.publish(m, port, binding)
			if err != nil {
				closeAll(m.published)
				m.published, m.open = nil, nil
				return nil, fmt.Errorf("failed to set up container networking: driver failed programming external connectivity on endpoint %s: %w", m.name, err)
			}
			chosen[port] = append(chosen[port], got...)
		}
	}
	if len(m.published) == 0 {
		return chosen, n.syncOpenings()
	}
	for _, p := range m.published {
		if p.proxied {
			p.close()
		}
	}
	if err := n.sync(id); err != nil {
		return nil, err
	}
	return chosen, n.lead(m)
}

// ReleasePorts frees a container's published ports if none of its networks can carry them, and
// reports whether that is so, also with an error.
func (n *Networks) ReleasePorts(id string) (released bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil || m.outside != nil || len(n.waysIn(m)) > 0 {
		return false, nil
	}
	err = n.passSockets(m)
	closeAll(m.published)
	m.published, m.open = nil, nil
	for _, twin := range n.twins(m) {
		err = errors.Join(err, n.sync(twin.id), n.lead(twin))
	}
	return true, err
}

// follow leads a container's ports to its preferred network, or nowhere, after it has joined or
// left one.
func (n *Networks) follow(m *member) error {
	moved := false
	for _, p := range m.published {
		if to, _ := n.target(m, p.host.Addr()); to != p.to.Addr() {
			p.to, moved = netip.AddrPortFrom(to, p.to.Port()), true
		}
	}
	failed := n.sync(m.id) // the rules follow even so
	if !moved {
		return errors.Join(failed, n.syncOpenings())
	}
	return errors.Join(failed, n.lead(m))
}

// lead writes the rules after a container's ports have changed. The kernel asks them only for the
// first packet of a flow, and one of UDP never ends while its sender goes on: it has to forget those.
func (n *Networks) lead(m *member) error {
	if err := n.protect(); err != nil || !n.restored {
		return err
	}
	flows := udpFlows{ports: map[uint16]bool{}}
	for _, p := range m.published {
		if p.udp {
			flows.ports[p.host.Port()] = true
		}
	}
	if len(flows.ports) == 0 {
		return nil
	}
	var err error
	if flows.own, err = netlink.AddrList(nil, netlink.FAMILY_ALL); err == nil {
		_, v4 := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, flows)
		_, v6 := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET6, flows)
		err = errors.Join(v4, v6)
	}
	if err != nil {
		n.log.WithError(err).WithField("container", m.id).Warn("cannot flush conntrack entries; existing UDP flows may not reach the container")
	}
	return nil
}

// udpFlows matches flows to some ports of this machine.
type udpFlows struct {
	ports map[uint16]bool
	own   []netlink.Addr
}

func (u udpFlows) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	sent := flow.Forward
	return sent.Protocol == unix.IPPROTO_UDP && u.ports[sent.DstPort] && slices.ContainsFunc(u.own, func(a netlink.Addr) bool { return a.IP.Equal(sent.DstIP) })
}

// publish opens one port, for IPv4 and IPv6 if no address is given.
func (n *Networks) publish(m *member, port api.Port, binding api.PortBinding) (chosen []api.PortBinding, err error) {
	if !n.walled {
		return nil, errdefs.ErrInvalidArgument.WithMessage("publishing ports needs firewall rules; start boxd without --iptables=false")
	}
	if port.Proto() == api.SCTP {
		return nil, errdefs.ErrNotImplemented.WithMessage("SCTP ports cannot be published; use --network host")
	}
	networks := n.waysIn(m)
	if len(networks) == 0 && m.outside == nil {
		return nil, nil
	}
	for _, network := range networks {
		// 0.0.0.0 is the option's default, and includes IPv6.
		if host, err := netip.ParseAddr(n.all[network].Options[optionHost]); err == nil && host != netip.IPv4Unspecified() {
			binding.HostIP = cmp.Or(binding.HostIP, host)
		}
	}
	hosts := []netip.Addr{binding.HostIP}
	if !binding.HostIP.IsValid() {
		hosts = []netip.Addr{netip.IPv4Unspecified()}
		if hasIPv6() {
			hosts = append(hosts, netip.IPv6Unspecified())
		}
	}
	if m.open == nil {
		m.open = map[api.Port]bool{}
	}
	isLocal := binding.HostIP.IsLoopback() // as a private port is too
	m.open[port] = m.open[port] || !isLocal
	var group []*published
	var direct []api.PortBinding // without a port of the host
	for _, host := range hosts {
		wasDirect := !n.restored && binding.HostPort == ""
		if wasDirect || n.restored && !isLocal && n.isRouted(m, host) {
			direct = append(direct, api.PortBinding{HostIP: host})
			continue
		}
		if to, ok := n.target(m, host); ok {
			f := forward{port.Proto() == api.UDP, netip.AddrPortFrom(host, 0), netip.AddrPortFrom(to, port.Num())}
			group = append(group, &published{forward: f, proxied: host.Is6() && !n.config.NoProxy})
		}
	}
	if len(group) == 0 && len(direct) > 0 {
		return direct, nil
	}
	if len(group) == 0 && n.restored {
		return nil, fmt.Errorf("the container has no address for %s", hosts[0])
	}
	if isLasting(binding) {
		err = n.reserveLasting(group, m.id, port)
	} else {
		err = n.reserveAll(group, n.twins(m), binding.HostPort)
	}
	if err != nil {
		return nil, err
	}
	for _, p := range group {
		chosen = append(chosen, api.PortBinding{HostIP: p.host.Addr(), HostPort: strconv.Itoa(int(p.host.Port()))})
	}
	m.published = append(m.published, group...)
	return append(chosen, direct...), nil
}

// isRouted reports whether a port on an address of the host would lead to a network without NAT.
func (n *Networks) isRouted(m *member, host netip.Addr) bool {
	to, ok := n.target(m, host)
	return ok && slices.ContainsFunc(n.waysIn(m), func(id string) bool {
		return slices.Contains(addresses(m.plugs[id]), to) && modeOf(n.all[id], to.Is6()) == modeRouted
	})
}

// reserveAll takes one port number that is free on all addresses of a group, or that one of the twins has.
func (n *Networks) reserveAll(group []*published, twins []*member, want string) error {
	first, last, err := portRange(want)
	if err != nil {
		return wrong("invalid port specification: %s", want)
	}
	if !n.restored && first == last && first != 0 {
		n.resume(group, uint16(first))
		return nil
	}
	const dynamicTries = 10
	tries := last - first + 1
	if last == 0 {
		tries = dynamicTries
	}
	for try := range tries {
		number := uint16(min(first+try, last))
		for _, p := range group {
			if publishes(twins, p.udp, number) {
				p.host, err = netip.AddrPortFrom(p.host.Addr(), number), nil
				continue
			}
			takesDNS := number == hostport.DNS && p.host.Addr().Is4() && n.publishesDNSEverywhere(p.udp)
			if takesDNS || p.isPrivate() && isServedToOthers(p.udp, number) {
				err = fmt.Errorf("Bind for %s:%d failed: port is already allocated", p.host.Addr(), number)
				break
			}
			if p.socket, number, err = reserve(p.udp, p.host.Addr(), number); err != nil {
				break
			}
			p.host = netip.AddrPortFrom(p.host.Addr(), number)
		}
		if err == nil {
			return nil
		}
		closeAll(group)
	}
	return err
}

// publishesDNSEverywhere reports whether a container has port 53 on all IPv4 addresses. The socket
// that reserves it covers only one of them.
func (n *Networks) publishesDNSEverywhere(udp bool) bool {
	everywhere := netip.AddrPortFrom(netip.IPv4Unspecified(), hostport.DNS)
	for _, m := range n.members {
		for _, p := range m.published {
			if p.socket != nil && p.udp == udp && p.host == everywhere {
				return true
			}
		}
	}
	return false
}

// resume takes up a port that an earlier daemon has published. Nothing has reserved it since,
// but its rule has been in place all along, and stays even if another program has bound it.
func (n *Networks) resume(group []*published, number uint16) {
	for _, p := range group {
		if p.host = netip.AddrPortFrom(p.host.Addr(), number); p.proxied { // boxnet still has it
			continue
		}
		var err error
		if p.socket, _, err = reserve(p.udp, p.host.Addr(), number); err != nil {
			n.log.WithError(err).Warn("cannot reserve a published port again; it still leads to its container")
		}
	}
}

// hasIPv6 reports whether the host can listen on IPv6, by dockerd's test.
func hasIPv6() bool {
	l, err := net.Listen("tcp6", "[::1]:0")
	return err == nil && l.Close() == nil
}

// target returns the address of a container that a port on an address of the host leads to.
func (n *Networks) target(m *member, host netip.Addr) (netip.Addr, bool) {
	to, ok := n.address(m, host.Is6())
	if !ok && host.Is6() && !n.config.NoProxy {
		return n.address(m, false)
	}
	return to, ok
}

// waysIn returns the IDs of a container's networks that can carry published ports, that of its
// default route first. The host cannot reach its own macvlan interfaces.
func (n *Networks) waysIn(m *member) []string {
	return slices.DeleteFunc(n.ordered(m), func(id string) bool {
		return n.all[id].Driver != "bridge" || n.all[id].Internal
	})
}

// address returns an address of the container on a network with a way in.
func (n *Networks) address(m *member, v6 bool) (netip.Addr, bool) {
	if m.outside != nil {
		return m.outside.prefix(v6).Addr(), m.outside.prefix(v6).IsValid()
	}
	for _, network := range n.waysIn(m) {
		s := m.plugs[network]
		if v6 && s.GlobalIPv6Address.IsValid() && s.IPv6Gateway.IsValid() {
			return s.GlobalIPv6Address, true
		}
		if !v6 && s.IPAddress.IsValid() && s.Gateway.IsValid() {
			return s.IPAddress, true
		}
	}
	return netip.Addr{}, false
}

// reserve takes a port, or any free one if the number is 0.
func reserve(udp bool, host netip.Addr, number uint16) (socket interface{ Close() error }, port uint16, err error) {
	family := "4" // without it, 0.0.0.0 stands for IPv6 as well
	if host.Is6() {
		family = "6"
	}
	address := netip.AddrPortFrom(host, number).String()
	if host == netip.IPv4Unspecified() && number == hostport.DNS && !isDNSTaken(udp) {
		address = "127.0.0.1:53" // a socket on all addresses would shut out noded's, or be shut out by it
	}
	if udp {
		var conn net.PacketConn
		if conn, err = net.ListenPacket("udp"+family, address); err == nil {
			return conn, conn.LocalAddr().(*net.UDPAddr).AddrPort().Port(), nil
		}
	} else {
		var listener net.Listener
		if listener, err = net.Listen("tcp"+family, address); err == nil {
			go resetAll(listener.(*net.TCPListener))
			return listener, listener.Addr().(*net.TCPAddr).AddrPort().Port(), nil
		}
	}
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, 0, fmt.Errorf("Bind for %s:%d failed: port is already allocated", host, number)
	}
	return nil, 0, err
}

// isDNSTaken reports whether a program other than noded's resolver has port 53 on an IPv4 address.
func isDNSTaken(udp bool) bool {
	return slices.ContainsFunc(hostport.Listeners(udp, hostport.DNS), netip.Addr.Is4)
}

// portRange reads "80", "8000-8010" or "", which is any port.
func portRange(text string) (first, last int, err error) {
	if text == "" {
		return 0, 0, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	low, err := strconv.ParseUint(from, 10, 16)
	if err != nil {
		return 0, 0, err
	}
	high, err := strconv.ParseUint(to, 10, 16)
	if err == nil && high < low {
		err = errors.New("the range ends before it begins")
	}
	return int(low), int(high), err
}
