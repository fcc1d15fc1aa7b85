package network

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// The readers in this file pass over keys that they do not know: providers add some, and the
// owner of a node cannot take them out.

// FromHetzner reads the value of network-config in Hetzner Cloud's metadata. Its private
// networks need only DHCP.
func FromHetzner(root *document.Node, report *document.Report) *Config {
	r := newReader(report)
	r.tolerant = true
	return r.cloudInit(root)
}

// FromDigitalOcean reads a droplet's metadata, v1.json.
func FromDigitalOcean(root *document.Node, report *document.Report) *Config {
	r := newReader(report)
	for _, side := range []string{"public", "private"} {
		for i, n := range r.Items(root.Get("interfaces").Get(side)) {
			l := r.add(n.At, ethernet, side+strconv.Itoa(i))
			l.match.mac = r.mac(r.need(n, "mac"))
			for _, key := range []string{"ipv4", "ipv6", "anchor_ipv4"} {
				a := n.Get(key)
				r.addAddress(l, a.Get("ip_address"), cmp.Or(a.Get("netmask"), a.Get("cidr")))
				if side == "public" && i == 0 && key != "anchor_ipv4" {
					l.addGateway(r.ip(a.Get("gateway")))
				}
			}
		}
	}
	r.addDNS(&r.config.dns, root.Get("dns").Get("nameservers"), nil)
	return r.finish()
}

// FromOpenStack reads network_data.json.
func FromOpenStack(root *document.Node, report *document.Report) *Config {
	r := newReader(report)
	r.Expect(root, document.Map)
	nodes := map[*link]*node{}
	bonds := 0
	for _, n := range r.Items(root.Get("links")) {
		l := r.add(n.At, ethernet, r.Text(r.need(n, "id")))
		nodes[l] = n
		l.name, l.mtu = r.name(n.Get("name")), r.mtu(n.Get("mtu"))
		switch r.Text(n.Get("type")) {
		case "bond":
			l.kind, l.mac = bond, r.mac(n.Get("ethernet_mac_address"))
			l.name = cmp.Or(l.name, "bond"+strconv.Itoa(bonds))
			bonds++
		case "vlan":
			l.kind, l.mac = vlan, r.mac(n.Get("vlan_mac_address"))
		default: // the other types say how the host has connected the card
			l.match.mac = r.mac(r.need(n, "ethernet_mac_address"))
		}
	}
	for i, l := range r.config.links {
		r.openStackStack(l, nodes[l], i)
	}
	for _, n := range r.Items(root.Get("networks")) {
		if l := r.refer(r.need(n, "link")); l != nil {
			r.openStackNetwork(l, n)
		}
	}
	r.openStackDNS(&r.config.dns, root)
	return r.finish()
}

func (r reader) openStackStack(l *link, n *node, index int) {
	switch l.kind {
	case bond:
		for _, member := range r.Items(n.Get("bond_links")) {
			r.enslave(member.At, r.refer(member), l)
		}
		parameters := only(n, "bond-")
		parameters.Take("links")
		r.bondParameters(l, parameters)
	case vlan:
		l.parent = r.refer(r.need(n, "vlan_link"))
		l.vlanID = r.number(r.need(n, "vlan_id"), 0, 4094)
		if l.parent != nil && l.parent.kind == bond {
			l.name = cmp.Or(l.name, fmt.Sprintf("%.10s.%d", l.parent.name, l.vlanID))
		}
		l.name = cmp.Or(l.name, fmt.Sprintf("vlan%d.%d", index, l.vlanID))
	}
}

func (r reader) openStackNetwork(l *link, n *node) {
	switch k := r.need(n, "type"); r.Text(k) {
	case "ipv4_dhcp":
		l.dhcp4 = true
	case "ipv6_dhcp", "ipv6_dhcpv6-stateful":
		l.dhcp6 = true
	case "", "ipv6_slaac", "ipv6_dhcpv6-stateless":
	case "ipv4", "ipv6", "static", "static6":
		r.addAddress(l, r.need(n, "ip_address"), n.Get("netmask"))
		l.addGateway(r.ip(n.Get("gateway")))
	default:
		r.Errorf(k.At, "not supported: networks of the type %.40q", k.Text)
	}
	for _, entry := range r.Items(n.Get("routes")) {
		to := r.destination(r.need(entry, "network"), entry.Get("netmask"))
		r.addRoute(l, entry.At, route{to: to, via: r.ip(entry.Get("gateway")), settings: r.metric(entry.Get("metric"))})
		r.openStackDNS(&l.dns, entry)
	}
	r.addDNS(&l.dns, n.Get("dns_nameservers"), n.Get("dns_search"))
	r.openStackDNS(&l.dns, n)
}

func (r reader) openStackDNS(to *resolver, parent *node) {
	for _, service := range r.Items(parent.Get("services")) {
		if service.Get("type").Value() == "dns" {
			r.addDNS(to, service.Get("address"), nil)
		}
	}
}
