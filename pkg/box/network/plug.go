package network

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// A plug is one end of a network in a container.
type plug struct {
	parent    string // bridge, or for macvlan and ipvlan the machine's device
	macvlan   bool
	ipvlan    *netlink.IPVlan // its mode and flag; nil for other drivers
	isolated  bool            // from the other containers on the bridge
	mac       net.HardwareAddr
	addresses []netip.Prefix
	gateways  []netip.Addr
	mtu       int

	mode         netlink.MacvlanMode
	name, prefix string // of the interface: the name if one is given, else the prefix and a number
	sysctls      string

	port string // the host's end of the veth pair, once it is made
}

// inside calls do with a network namespace and a handle of it.
func inside(namespace string, do func(netlink.NsFd, *netlink.Handle) error) error {
	ns, err := netns.GetFromPath(namespace)
	if err != nil {
		return fmt.Errorf("cannot open the container's network namespace: %w", err)
	}
	defer ns.Close()
	theirs, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("cannot enter the container's network namespace: %w", err)
	}
	defer theirs.Close()
	return do(netlink.NsFd(ns), theirs)
}

// Loopback starts the loopback device of a network namespace.
func Loopback(namespace string) error {
	return inside(namespace, func(_ netlink.NsFd, theirs *netlink.Handle) error {
		if err := theirs.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}); err != nil { // it is the first in each
			return fmt.Errorf("cannot bring up the container's loopback interface: %w", err)
		}
		return nil
	})
}

// connect makes a network device in a container's namespace. The first free name is eth0.
func (p *plug) connect(namespace string) error {
	ours, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer ours.Close()
	parent, err := ours.LinkByName(p.parent)
	if err != nil {
		return fmt.Errorf("cannot find the network's interface %s: %w; if it is boxd's own bridge, a restart of boxd creates it again", p.parent, err)
	}
	return inside(namespace, func(ns netlink.NsFd, theirs *netlink.Handle) error {
		name := cmp.Or(p.name, freeName(theirs, p.prefix))
		if err := p.make(ours, parent.Attrs().Index, ns, name); err != nil {
			return fmt.Errorf("cannot create the container's interface: %w", err)
		}
		if !slices.ContainsFunc(p.addresses, func(a netip.Prefix) bool { return a.Addr().Is6() }) {
			// With a link-local address it would greet all others on the bridge, several times.
			_ = setSysctls(ns, disableIPv6, name) // fails without IPv6
		}
		if err := errors.Join(p.configure(theirs, name), setSysctls(ns, p.sysctls, name)); err != nil {
			// A running container would stay on the network, with an address that counts as free.
			return errors.Join(err, removeLink(theirs, name))
		}
		return nil
	})
}

func removeLink(h *netlink.Handle, name string) error {
	link, err := h.LinkByName(name)
	if err != nil {
		return err
	}
	return h.LinkDel(link)
}

func (p *plug) make(h *netlink.Handle, parent int, ns netlink.NsFd, name string) error {
	attributes := netlink.NewLinkAttrs()
	attributes.MTU = p.mtu
	if p.macvlan {
		attributes.Name, attributes.HardwareAddr, attributes.ParentIndex, attributes.Namespace = name, p.mac, parent, ns
		return h.LinkAdd(&netlink.Macvlan{LinkAttrs: attributes, Mode: p.mode})
	}
	if p.ipvlan != nil {
		attributes.Name, attributes.ParentIndex, attributes.Namespace = name, parent, ns
		p.ipvlan.LinkAttrs = attributes
		return h.LinkAdd(p.ipvlan)
	}
	p.port = hostName()
	attributes.Name, attributes.MasterIndex = p.port, parent
	end := &netlink.Veth{LinkAttrs: attributes, PeerName: name, PeerHardwareAddr: p.mac, PeerNamespace: ns}
	if err := h.LinkAdd(end); err != nil {
		return err
	}
	// A port of a bridge needs no address. (Kernels without IPv6 lack the file.)
	_ = os.WriteFile("/proc/sys/net/ipv6/conf/"+end.Name+"/disable_ipv6", []byte("1"), 0)
	mode := h.LinkSetHairpin // it may call itself by a published port
	if p.isolated {
		mode = h.LinkSetIsolated // the firewall sees what stays on a bridge only with br_netfilter
	}
	if err := mode(end, true); err != nil {
		return err
	}
	return h.LinkSetUp(end)
}

// hostName returns a new name for the machine's end. That of an ended container may still be there.
func hostName() string {
	id := make([]byte, 5)
	rand.Read(id)
	return fmt.Sprintf("veth%x", id)
}

func freeName(h *netlink.Handle, prefix string) string {
	for n := 0; ; n++ {
		name := fmt.Sprintf("%s%d", prefix, n)
		if _, err := h.LinkByName(name); err != nil {
			return name
		}
	}
}

func (p *plug) configure(h *netlink.Handle, name string) error {
	link, err := h.LinkByName(name)
	if err != nil {
		return err
	}
	for _, address := range p.addresses {
		a := &netlink.Addr{IPNet: ipNet(address)}
		if address.Addr().Is6() {
			a.Flags = unix.IFA_F_NODAD // nobody else gives addresses here, and waiting takes a second
		}
		if err := h.AddrAdd(link, a); err != nil {
			return fmt.Errorf("cannot assign %s to the container: %w", address, err)
		}
	}
	if err := h.LinkSetUp(link); err != nil {
		return fmt.Errorf("cannot bring up the container's interface: %w", err)
	}
	return route(h, link.Attrs().Index, p.gateways)
}

// route makes gateways the way out, where there is none. The device may be 0 for any.
func route(h *netlink.Handle, device int, gateways []netip.Addr) error {
	for _, gateway := range gateways {
		err := h.RouteAdd(defaultRoute(h, device, gateway))
		if err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("cannot add a default route via %s: %w", gateway, err)
		}
	}
	return nil
}

// defaultRoute returns the route via a gateway, or through the interface that has that address itself.
func defaultRoute(h *netlink.Handle, device int, gateway netip.Addr) *netlink.Route {
	own, _ := h.AddrList(nil, netlink.FAMILY_ALL) // without them, the kernel refuses the route
	at := slices.IndexFunc(own, func(a netlink.Addr) bool { return a.IP.Equal(gateway.AsSlice()) })
	if at < 0 {
		return &netlink.Route{LinkIndex: device, Gw: gateway.AsSlice()}
	}
	return &netlink.Route{LinkIndex: own[at].LinkIndex, Scope: netlink.SCOPE_LINK, Dst: ipNet(netip.PrefixFrom(gateway, 0).Masked())}
}

// disconnect removes a container's interface on a network. Two may have the same MAC address, and
// one of ipvlan has none of its own.
func disconnect(namespace string, s *api.EndpointSettings) error {
	if len(s.MacAddress)+len(addresses(s)) == 0 {
		return nil
	}
	isOurs := func(a netlink.Addr) bool { return a.IP.Equal(cmp.Or(s.IPAddress, s.GlobalIPv6Address).AsSlice()) }
	return inside(namespace, func(_ netlink.NsFd, h *netlink.Handle) error {
		links, err := h.LinkList()
		if err != nil {
			return err
		}
		var found netlink.Link
		for _, link := range links {
			byMAC := len(s.MacAddress) > 0
			if byMAC && !slices.Equal(link.Attrs().HardwareAddr, net.HardwareAddr(s.MacAddress)) {
				continue
			}
			addresses, _ := h.AddrList(link, netlink.FAMILY_ALL) // the container may have changed them
			if byMAC && found == nil || slices.ContainsFunc(addresses, isOurs) {
				found = link
			}
		}
		if found == nil {
			return nil
		}
		return h.LinkDel(found)
	})
}

// restoreRoutes adds the default routes that went with an interface.
func restoreRoutes(namespace string, g defaultGateways) error {
	gateways := slices.DeleteFunc([]netip.Addr{g.v4, g.v6}, func(a netip.Addr) bool { return !a.IsValid() })
	return inside(namespace, func(_ netlink.NsFd, h *netlink.Handle) error { return route(h, 0, gateways) })
}
