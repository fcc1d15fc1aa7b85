package network

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// FromCloudInit reads cloud-init's network configuration, version 1 or 2, with or without
// a top-level network key. root may be nil.
func FromCloudInit(root *document.Node, report *document.Report) *Config {
	return newReader(report).cloudInit(root)
}

func (r reader) cloudInit(root *node) *Config {
	if inner := root.Get("network"); inner != nil {
		r.keys(root, "network")
		root = inner
	}
	if root.Empty() || !r.Expect(root, document.Map) || root.Get("config").Value() == "disabled" {
		return r.config
	}
	switch version := root.Get("version"); {
	case version.Value() == "1":
		r.version1(root)
	case version.Value() == "2", version == nil && root.Get("config") == nil: // netplan needs none
		r.version2(root)
	default:
		r.Errorf(cmp.Or(version, root).At, "expected version: 1 or version: 2")
	}
	r.config.completeMetrics(netplanMetrics, false)
	return r.finish()
}

func (r reader) version1(root *node) {
	r.keys(root, "version", "config")
	var later []func() // what refers to other entries, which may come further down
	for _, n := range r.Items(root.Get("config")) {
		if !r.Expect(n, document.Map) {
			continue
		}
		switch k := r.need(n, "type"); r.Text(k) {
		case "", "loopback":
		case "physical":
			r.v1Card(n)
		case "bond", "bridge", "vlan":
			l := r.v1Link(n, kind(k.Text))
			later = slices.Insert(later, 0, func() { r.v1Stack(l, n) })
		case "nameserver":
			later = append(later, func() { r.v1Nameserver(n) })
		case "route":
			later = append(later, func() { r.v1GlobalRoute(n) })
		default:
			r.Errorf(k.At, "not supported: use physical, bond, bridge, vlan, nameserver or route")
		}
	}
	for _, read := range later {
		read()
	}
}

func (r reader) v1Link(n *node, k kind) *link {
	known := []string{"type", "id", "name", "mac_address", "mtu", "accept-ra", "keep_configuration", "subnets"}
	switch k {
	case bond, bridge:
		known = append(known, string(k)+"_interfaces", "params")
	case vlan:
		known = append(known, "vlan_link", "vlan_id")
	}
	r.keys(n, known...)
	name := r.name(r.need(n, "name"))
	l := r.add(n.At, k, name)
	l.name, l.mac, l.mtu = name, r.mac(n.Get("mac_address")), r.mtu(n.Get("mtu"))
	l.noRA = n.Get("accept-ra") != nil && !r.Bool(n.Get("accept-ra"))
	if r.Bool(n.Get("keep_configuration")) {
		l.set("Network", "KeepConfiguration", "yes")
	}
	subnets := r.Items(n.Get("subnets"))
	for _, subnet := range subnets {
		r.v1Subnet(l, subnet)
	}
	r.v1Control(l, subnets)
	return l
}

// v1Control brings a link up if any of its subnets asks for that.
func (r reader) v1Control(l *link, subnets []*node) {
	var controls []string
	for _, subnet := range subnets {
		control := cmp.Or(subnet.Get("control"), subnet.NewScalar("auto"))
		controls = append(controls, oneOf("auto", "hotplug", "manual")(r, control))
	}
	l.optional = len(controls) > 0 && !slices.Contains(controls, "auto")
	l.manual = l.optional && !slices.Contains(controls, "hotplug")
}

// v1SubnetMTU reads the MTU of a subnet, which IPv6 can have apart from the link's.
func (r reader) v1SubnetMTU(l *link, n *node) {
	given := n.Get("mtu")
	isIPv6 := strings.Contains(n.Get("type").Value(), "6") || strings.Contains(n.Get("address").Value(), ":")
	switch mtu := r.mtu(given); {
	case mtu == 0:
	case isIPv6:
		l.set("Network", "IPv6MTUBytes", between(1280, 65535)(r, given))
	case l.mtu == 0:
		l.mtu = mtu
	case l.mtu != mtu:
		r.Warnf(given.At, "has no effect: the interface has the MTU %d", l.mtu)
	}
}

// v1Card finds a card by its MAC address and names it, or else finds it by its name.
func (r reader) v1Card(n *node) {
	l := r.v1Link(n, ethernet)
	l.match.mac, l.mac = l.mac, nil
	if l.match.mac == nil {
		l.match.name, l.name = l.name, ""
	}
}

func (r reader) v1Stack(l *link, n *node) {
	if l.kind == vlan {
		l.parent = r.refer(r.need(n, "vlan_link"))
		l.vlanID = r.number(r.need(n, "vlan_id"), 0, 4094)
		return
	}
	for _, member := range r.words(n.Get(string(l.kind) + "_interfaces")) {
		r.enslave(member.At, r.refer(member), l)
	}
	given := n.Get("params")
	if !r.Expect(given, document.Map) {
		return
	}
	params := given.NewMap()
	for _, child := range given.Children {
		params.Set(strings.TrimPrefix(strings.ReplaceAll(child.Name, "_", "-"), string(l.kind)+"-"), child)
	}
	if l.kind == bond {
		r.bondParameters(l, params)
		return
	}
	params.Take("maxwait") // how long ifupdown would wait
	params.Take("waitport")
	mac := r.mac(params.Take("hw"))
	if mac != nil {
		l.mac = mac
	}
	r.bridgePorts(l, r.v1PortValues(params.Take("pathcost")), r.v1PortValues(params.Take("portprio")))
	l.settings = append(l.settings, r.settings(params, "Bridge", bridgeOptions())...)
}

// v1PortValues turns a list of "PORT VALUE" into a map.
func (r reader) v1PortValues(list *node) *node {
	if list == nil {
		return nil
	}
	values := list.NewMap()
	for _, entry := range r.Items(list) {
		port, value, _ := strings.Cut(r.Text(entry), " ")
		values.Set(port, entry.NewScalar(value))
	}
	return values
}

func (r reader) v1Subnet(l *link, n *node) {
	if !r.keys(n, "type", "control", "address", "netmask", "prefix", "broadcast", "gateway", "metric", "mtu", "routes", "dns_nameservers", "dns_search", "ipv4", "ipv6") {
		return
	}
	k := n.Get("type")
	if k == nil && n.Get("address") == nil {
		r.need(n, "type")
		return
	}
	switch r.Text(k) {
	case "dhcp", "dhcp4":
		l.dhcp4 = true
		r.learnedMetric(l, familyIPv4, n.Get("metric"))
	case "dhcp6", "ipv6_dhcpv6-stateful":
		l.dhcp6 = true
		r.learnedMetric(l, familyIPv6, n.Get("metric"))
	case "ipv6_slaac", "ipv6_dhcpv6-stateless": // router advertisements do it
		r.learnedMetric(l, familyIPv6, n.Get("metric"))
	case "manual":
	case "", "static", "static6":
		r.need(n, "address")
	default:
		r.Errorf(k.At, "expected dhcp4, dhcp6, static, static6, ipv6_slaac, ipv6_dhcpv6-stateful, ipv6_dhcpv6-stateless or manual")
	}
	r.v1SubnetMTU(l, n)
	var settings []setting
	if broadcast := n.Get("broadcast"); broadcast != nil {
		settings = append(settings, setting{"Address", "Broadcast", oneIP(r, broadcast)})
	}
	r.addAddress(l, n.Get("address"), cmp.Or(n.Get("netmask"), n.Get("prefix")), settings...)
	l.addGateway(r.ip(n.Get("gateway")), r.metric(n.Get("metric"))...)
	for _, entry := range r.Items(n.Get("routes")) {
		if r.Expect(entry, document.Map) {
			r.addRoute(l, entry.At, r.v1Route(entry, n.Get("metric")))
		}
	}
	r.addDNS(&l.dns, n.Get("dns_nameservers"), n.Get("dns_search"))
}

func (r reader) v1Route(n, defaultMetric *node) route {
	r.keys(n, "type", "id", "destination", "network", "netmask", "prefix", "gateway", "metric", "onlink")
	to := n.Get("network")
	if to == nil {
		to = r.need(n, "destination")
	}
	return route{
		to: r.destination(to, cmp.Or(n.Get("netmask"), n.Get("prefix"))), via: r.ip(n.Get("gateway")),
		onLink: r.Bool(n.Get("onlink")), settings: r.metric(cmp.Or(n.Get("metric"), defaultMetric)),
	}
}

// v1GlobalRoute gives a route to the link whose subnet has the gateway, or else to the only
// link with addresses.
func (r reader) v1GlobalRoute(n *node) {
	entry := r.v1Route(n, nil)
	links := slices.DeleteFunc(slices.Clone(r.config.links), func(l *link) bool { return !l.addressed() })
	switch i := slices.IndexFunc(links, func(l *link) bool { return l.reaches(entry.via) }); {
	case i >= 0:
		r.addRoute(links[i], n.At, entry)
	case len(links) == 1:
		r.addRoute(links[0], n.At, entry)
	default:
		r.Errorf(n.At, "cannot tell which interface this route uses; move it to the routes of a subnet")
	}
}

func (r reader) v1Nameserver(n *node) {
	r.keys(n, "type", "id", "address", "search", "interface")
	to := &r.config.dns
	if l := r.refer(n.Get("interface")); l != nil {
		to = &l.dns
	}
	r.addDNS(to, n.Get("address"), n.Get("search"))
}
