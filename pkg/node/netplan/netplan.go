//go:build !client

package netplan

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

type config struct {
	Version   int                `json:"version"`
	Ethernets map[string]*device `json:"ethernets,omitempty"`
	Bonds     map[string]*device `json:"bonds,omitempty"`
	Bridges   map[string]*device `json:"bridges,omitempty"`
	VLANs     map[string]*device `json:"vlans,omitempty"`
}

type device struct {
	Match      map[string]string `json:"match,omitempty"`
	MAC        string            `json:"macaddress,omitempty"`
	MTU        int               `json:"mtu,omitempty"`
	Interfaces []string          `json:"interfaces,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	Link       string            `json:"link,omitempty"`
	ID         int               `json:"id,omitempty"`

	DHCP4       bool                `json:"dhcp4,omitempty"`
	DHCP6       bool                `json:"dhcp6,omitempty"`
	Identifier  string              `json:"dhcp-identifier,omitempty"`
	Lease       lease               `json:"dhcp4-overrides,omitzero"`
	AcceptRA    bool                `json:"accept-ra"`
	Addresses   []string            `json:"addresses,omitempty"`
	Routes      []route             `json:"routes,omitempty"`
	Rules       []rule              `json:"routing-policy,omitempty"`
	Nameservers map[string][]string `json:"nameservers,omitempty"`
}

// A Host is what the kernel does not tell.
type Host struct {
	IsCard     func(name string) bool
	ResolvConf string // the text of that file
	Leases     string // the text of dhclient's lease files
}

type reader struct {
	Description
	Host
	config    config
	links     []netlink.Link
	addresses []netlink.Addr
	routes    []netlink.Route
	rules     []netlink.Rule
	added     map[int]*device // by index
}

func newReader(h Host) *reader {
	r := reader{Host: h, added: map[int]*device{}}
	r.config = config{2, map[string]*device{}, map[string]*device{}, map[string]*device{}, map[string]*device{}}
	return &r
}

// Describe reads the network namespace of the calling thread.
func Describe(h Host) (Description, error) {
	r := newReader(h)
	if err := r.read(); err != nil {
		return Description{}, fmt.Errorf("cannot read the network settings: %w", err)
	}
	var devices []*device
	var names []string
	var ofContainers []netlink.Link
	for _, link := range r.links {
		if !r.isKept(link) {
			if link.Type() == "bridge" || link.Type() == "veth" {
				ofContainers = append(ofContainers, link)
			} else {
				r.leaveOut(link)
			}
			continue
		}
		d, addresses := r.add(link), r.addressesOf(link)
		r.takeAddresses(d, link, addresses)
		r.takeRoutes(d, link, addresses)
		r.takeResolver(d)
		r.HasDNS = r.HasDNS || d.DHCP4 || len(d.Nameservers["addresses"]) > 0
		devices, names = append(devices, d), append(names, link.Attrs().Name)
	}
	if len(devices) > 0 {
		r.takeOtherRoutes(devices[0])
		r.takeRules(devices)
	}
	r.nameRoutesBySource()
	for _, link := range ofContainers { // they come last, so that the limit cuts them and not a tunnel
		r.leaveOut(link)
	}
	for i, d := range devices {
		r.Summary = append(r.Summary, names[i]+" "+d.String())
	}
	r.Lacks = abridged(r.Lacks, maxLines)
	var err error
	r.Config, err = json.MarshalIndent(r.config, "", " ")
	return r.Description, err
}

// addressesOf leaves out the addresses that a system gives to itself, or to its own use.
func (r *reader) addressesOf(link netlink.Link) []netlink.Addr {
	return slices.DeleteFunc(slices.Clone(r.addresses), func(a netlink.Addr) bool {
		isChosenLinkLocal := a.IP.To4() != nil && a.IP.IsLinkLocalUnicast() && prefixOf(a.IPNet).Bits() > 16
		counts := a.IP.IsGlobalUnicast() || isChosenLinkLocal
		return a.LinkIndex != link.Attrs().Index || !counts
	})
}

// isKept is false for a card with only a link-local address, such as that to a server's management controller.
// The image may lack its driver.
func (r *reader) isKept(link netlink.Link) bool {
	return slices.ContainsFunc(r.addressesOf(link), func(a netlink.Addr) bool { return a.IP.IsGlobalUnicast() }) && r.leadsToCard(link)
}

// leaveOut names the addresses and routes of a link that a node will not have, such as a tunnel.
func (r *reader) leaveOut(link netlink.Link) {
	parts := lists.Map(r.addressesOf(link), func(a netlink.Addr) string { return a.IPNet.String() })
	for _, given := range r.routesOf(link) {
		if given.Protocol != unix.RTPROT_KERNEL {
			parts = append(parts, observed(given, link).String())
		}
	}
	if len(parts) > 0 {
		r.Lacks = append(r.Lacks, link.Attrs().Name+" with "+strings.Join(abridged(parts, maxInLine), ", "))
	}
}

func (r *reader) read() (err error) {
	r.links, err = netlink.LinkList()
	if err != nil {
		return err
	}
	r.addresses, err = netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} { // FAMILY_ALL adds the kernel's own rules for multicast
		rules, _ := netlink.RuleList(family) // a kernel may lack policy routing
		r.rules = append(r.rules, rules...)
	}
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
	r.routes = r.flatten(routes)
	return err
}

// lower returns the links that a link stands on, as far as they lead to cards. That leaves out those of containers.
func (r *reader) lower(link netlink.Link) []netlink.Link {
	hasMembers := link.Type() == "bond" || link.Type() == "bridge"
	return lists.Filter(r.links, func(other netlink.Link) bool {
		isMember := hasMembers && other.Attrs().MasterIndex == link.Attrs().Index
		isParent := link.Type() == "vlan" && other != link && other.Attrs().Index == link.Attrs().ParentIndex
		return (isMember || isParent) && r.leadsToCard(other)
	})
}

func (r *reader) leadsToCard(link netlink.Link) bool {
	return r.IsCard(link.Attrs().Name) || len(r.lower(link)) > 0
}

// add finds cards by their permanent addresses, because another system gives them other names.
func (r *reader) add(link netlink.Link) *device {
	a := link.Attrs()
	if d := r.added[a.Index]; d != nil {
		return d
	}
	d := &device{MAC: a.HardwareAddr.String(), MTU: a.MTU}
	r.added[a.Index] = d
	for _, other := range r.lower(link) {
		r.add(other)
		d.Interfaces = append(d.Interfaces, other.Attrs().Name)
	}
	switch link := link.(type) {
	case *netlink.Bond:
		r.config.Bonds[a.Name] = d
		d.Parameters = map[string]string{"mode": link.Mode.String(), "mii-monitor-interval": fmt.Sprint(cmp.Or(link.Miimon, 100))}
		if link.Mode == netlink.BOND_MODE_802_3AD {
			d.Parameters["lacp-rate"], d.Parameters["transmit-hash-policy"] = link.LacpRate.String(), link.XmitHashPolicy.String()
		}
	case *netlink.Bridge:
		r.config.Bridges[a.Name] = d
	case *netlink.Vlan:
		r.config.VLANs[a.Name] = d
		d.ID, d.Link, d.Interfaces = link.VlanId, d.Interfaces[0], nil
	default:
		r.config.Ethernets[a.Name] = d
		r.Cards = append(r.Cards, a.Name)
		permanent := cmp.Or(a.PermHWAddr.String(), d.MAC)
		member, isInBond := a.Slave.(*netlink.BondSlave)
		if isInBond {
			permanent = member.PermHardwareAddr.String()
		}
		if isInBond || d.MAC == permanent {
			d.MAC = ""
		}
		d.Match = map[string]string{"macaddress": permanent}
	}
	return d
}

// isDynamic tells a lease from a static address by its lifetime. One that never ends counts as static.
func isDynamic(a netlink.Addr) bool { return a.Flags&unix.IFA_F_PERMANENT == 0 }

func (r *reader) takeAddresses(d *device, link netlink.Link, addresses []netlink.Addr) {
	for _, a := range addresses {
		address := prefixOf(a.IPNet)
		isPassing := address.Addr().Is6() && isDynamic(a) && a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_DEPRECATED) != 0
		if isPassing {
			continue
		}
		r.Addresses = append(r.Addresses, address.Addr())
		r.State.Addresses = append(r.State.Addresses, address)
		switch {
		case !isDynamic(a):
			d.Addresses = append(d.Addresses, r.asStatic(address, link))
		case address.Addr().Is4():
			d.DHCP4, d.Identifier = true, "mac"
		case address.IsSingleIP():
			d.AcceptRA, d.DHCP6 = true, true
		case isFromMAC(address.Addr(), link.Attrs().HardwareAddr):
			d.AcceptRA = true
		default: // It comes from a secret of the old system (RFC 7217), so a node can have it only as a static one.
			d.AcceptRA, d.Addresses = true, append(d.Addresses, r.asStatic(address, link))
		}
	}
}

// asStatic leaves out the subnet of an address if the old system has no route to it. The hoster then
// keeps neighbors apart, and they are reached through the gateway.
func (r *reader) asStatic(address netip.Prefix, link netlink.Link) string {
	hasRoute := slices.ContainsFunc(r.routesOf(link), func(given netlink.Route) bool { return prefixOf(given.Dst) == address.Masked() })
	isUp := link.Attrs().Flags&net.FlagRunning != 0
	if isUp && !hasRoute {
		address = netip.PrefixFrom(address.Addr(), address.Addr().BitLen())
	}
	return address.String()
}

// isFromMAC reports whether an IPv6 address is the one that a node makes too (RFC 4291, appendix A).
func isFromMAC(address netip.Addr, mac net.HardwareAddr) bool {
	return len(mac) == 6 && bytes.Equal(address.AsSlice()[8:], []byte{mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]})
}

// goesAway reports whether an address is on the host itself, or behind a tunnel or a container's bridge.
func (r *reader) goesAway(server netip.Addr) bool {
	ways, _ := netlink.RouteGet(server.AsSlice()) // without a route, nothing changes for it
	return server.IsLoopback() || slices.ContainsFunc(r.links, func(link netlink.Link) bool {
		return len(ways) > 0 && ways[0].LinkIndex == link.Attrs().Index && !r.leadsToCard(link)
	})
}

func (r *reader) takeResolver(d *device) {
	d.Nameservers = map[string][]string{}
	for line := range strings.Lines(r.ResolvConf) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		server, err := netip.ParseAddr(words[1])
		switch {
		case words[0] == "nameserver" && err == nil && !r.goesAway(server):
			d.Nameservers["addresses"] = append(d.Nameservers["addresses"], server.WithZone("").String())
		case words[0] == "search" && words[1] != ".":
			d.Nameservers["search"] = words[1:]
		}
	}
}

func (d *device) String() string {
	parts := slices.Clone(d.Addresses)
	if d.DHCP4 {
		parts = append(parts, "DHCP")
	}
	if d.AcceptRA {
		parts = append(parts, "automatic IPv6")
	}
	var routes []string
	for _, r := range d.Routes {
		switch {
		case strings.HasSuffix(r.To, "/0") && r.Via != nil:
			parts = append(parts, "gateway "+r.Via.String())
		case r.Via != nil:
			routes = append(routes, "route to "+r.To+" via "+r.Via.String())
		default:
			routes = append(routes, cmp.Or(r.Type, "direct")+" route to "+r.To)
		}
	}
	parts = append(parts, abridged(routes, maxInLine)...)
	if servers := d.Nameservers["addresses"]; len(servers) > 0 {
		parts = append(parts, "DNS "+strings.Join(servers, " "))
	} else if !d.DHCP4 {
		parts = append(parts, "NO DNS server")
	}
	return strings.Join(parts, ", ")
}
