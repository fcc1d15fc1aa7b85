//go:build !client

package netplan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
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

// A lease says what becomes of DHCP's routes, so that the default route stays with its card.
type lease struct {
	Metric    *int  `json:"route-metric,omitempty"`
	UseRoutes *bool `json:"use-routes,omitempty"`
}

type route struct {
	To     string `json:"to"`
	Via    net.IP `json:"via,omitempty"`
	From   net.IP `json:"from,omitempty"`
	OnLink bool   `json:"on-link,omitempty"`
	Metric int    `json:"metric,omitempty"`
	Table  int    `json:"table,omitempty"`
}

type rule struct {
	From     string `json:"from,omitempty"`
	To       string `json:"to,omitempty"`
	Table    int    `json:"table"`
	Priority int    `json:"priority"`
}

type reader struct {
	Description
	config    config
	isCard    func(name string) bool
	links     []netlink.Link
	addresses []netlink.Addr
	routes    []netlink.Route
	rules     []netlink.Rule
	added     map[int]*device // by index
}

func newReader(isCard func(name string) bool) *reader {
	r := reader{isCard: isCard, added: map[int]*device{}}
	r.config = config{2, map[string]*device{}, map[string]*device{}, map[string]*device{}, map[string]*device{}}
	return &r
}

// Describe reads the network namespace of the calling thread. resolvConf is the text of that file.
func Describe(isCard func(name string) bool, resolvConf string) (Description, error) {
	r := newReader(isCard)
	if err := r.read(); err != nil {
		return Description{}, fmt.Errorf("cannot read the network settings: %w", err)
	}
	for _, link := range r.links {
		addresses := slices.DeleteFunc(slices.Clone(r.addresses), func(a netlink.Addr) bool {
			return a.LinkIndex != link.Attrs().Index || !a.IP.IsGlobalUnicast()
		})
		if len(addresses) == 0 {
			continue
		}
		summary := "is not carried over"
		if r.leadsToCard(link) {
			d := r.add(link)
			r.takeAddresses(d, addresses)
			r.takeRoutes(d, link.Attrs().Index, addresses)
			r.takeResolver(d, resolvConf)
			r.HasDNS = r.HasDNS || d.DHCP4 || len(d.Nameservers["addresses"]) > 0
			summary = d.String()
		}
		r.Summary = append(r.Summary, link.Attrs().Name+" "+summary)
	}
	if slices.ContainsFunc(r.routes, func(given netlink.Route) bool { return len(given.MultiPath) > 0 || given.Via != nil }) {
		r.Summary = append(r.Summary, "routes with several gateways, or with one of another family, are not carried over")
	}
	var err error
	r.Config, err = json.MarshalIndent(r.config, "", " ")
	return r.Description, err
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
	r.rules, _ = netlink.RuleList(netlink.FAMILY_ALL) // a kernel may lack policy routing
	r.routes, err = netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
	return err
}

// lower returns the links that a link stands on, as far as they lead to cards. That leaves out those of containers.
func (r *reader) lower(link netlink.Link) (found []netlink.Link) {
	hasMembers := link.Type() == "bond" || link.Type() == "bridge"
	for _, other := range r.links {
		isMember := hasMembers && other.Attrs().MasterIndex == link.Attrs().Index
		isParent := link.Type() == "vlan" && other != link && other.Attrs().Index == link.Attrs().ParentIndex
		if (isMember || isParent) && r.leadsToCard(other) {
			found = append(found, other)
		}
	}
	return found
}

func (r *reader) leadsToCard(link netlink.Link) bool {
	return r.isCard(link.Attrs().Name) || len(r.lower(link)) > 0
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

// takeAddresses tells a lease from a static address by its lifetime.
// One that never ends counts as static, with its routes.
func (r *reader) takeAddresses(d *device, addresses []netlink.Addr) {
	for _, a := range addresses {
		address, _ := netip.AddrFromSlice(a.IP) // the kernel's is valid
		r.Addresses = append(r.Addresses, address.Unmap())
		prefix, bits := a.Mask.Size()
		switch {
		case a.Flags&unix.IFA_F_PERMANENT != 0:
			d.Addresses = append(d.Addresses, a.IPNet.String())
		case a.IP.To4() != nil:
			d.DHCP4, d.Identifier = true, "mac"
		default:
			d.AcceptRA = true
			d.DHCP6 = d.DHCP6 || prefix == bits
		}
	}
}

func (r *reader) takeRoutes(d *device, index int, addresses []netlink.Addr) {
	for _, given := range r.routes {
		if given.LinkIndex != index || given.Type != unix.RTN_UNICAST || given.Table == unix.RT_TABLE_LOCAL || given.Via != nil {
			continue
		}
		d.AcceptRA = d.AcceptRA || given.Protocol == unix.RTPROT_RA
		if given.Protocol == unix.RTPROT_KERNEL || given.Protocol == unix.RTPROT_RA {
			continue
		}
		if d.leases(given) {
			d.Lease.Metric = &given.Priority
			continue
		}
		isNeighbor := given.Gw.IsLinkLocalUnicast() && given.Family == netlink.FAMILY_V6
		isInSubnet := slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.Contains(given.Gw) })
		taken := route{To: given.Dst.String(), Via: given.Gw, From: given.Src, Metric: given.Priority, OnLink: given.Gw != nil && !isNeighbor && !isInSubnet}
		if given.Table != unix.RT_TABLE_MAIN {
			taken.Table = given.Table
		}
		d.Routes = append(d.Routes, taken)
	}
	if d.DHCP4 && d.Lease.Metric == nil {
		d.Lease.UseRoutes = new(false)
	}
	for _, given := range r.rules {
		isUsed := slices.ContainsFunc(d.Routes, func(taken route) bool { return taken.Table != 0 && taken.Table == given.Table })
		if isUsed && cmp.Or(given.Src, given.Dst) != nil {
			d.Rules = append(d.Rules, rule{From: subnet(given.Src), To: subnet(given.Dst), Table: given.Table, Priority: given.Priority})
		}
	}
}

// leases reports whether DHCP will bring a route back. dhclient does not mark its routes, so all but its
// default route count as the administrator's.
func (d *device) leases(given netlink.Route) bool {
	if !d.DHCP4 || given.Family != netlink.FAMILY_V4 || given.Table != unix.RT_TABLE_MAIN {
		return false
	}
	isDefault := given.Dst.String() == "0.0.0.0/0"
	return given.Protocol == unix.RTPROT_DHCP || (given.Protocol == unix.RTPROT_BOOT && isDefault)
}

func subnet(n *net.IPNet) string {
	if n == nil {
		return ""
	}
	return n.String()
}

// goesAway reports whether an address is on the host itself, or behind a tunnel or a container's bridge.
func (r *reader) goesAway(server netip.Addr) bool {
	ways, _ := netlink.RouteGet(server.AsSlice()) // without a route, nothing changes for it
	return server.IsLoopback() || slices.ContainsFunc(r.links, func(link netlink.Link) bool {
		return len(ways) > 0 && ways[0].LinkIndex == link.Attrs().Index && !r.leadsToCard(link)
	})
}

func (r *reader) takeResolver(d *device, resolvConf string) {
	d.Nameservers = map[string][]string{}
	for line := range strings.Lines(resolvConf) {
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
	for _, r := range d.Routes {
		if strings.HasSuffix(r.To, "/0") && r.Via != nil {
			parts = append(parts, "gateway "+r.Via.String())
		}
	}
	if servers := d.Nameservers["addresses"]; len(servers) > 0 {
		parts = append(parts, "DNS "+strings.Join(servers, " "))
	} else if !d.DHCP4 {
		parts = append(parts, "NO DNS server")
	}
	return strings.Join(parts, ", ")
}
