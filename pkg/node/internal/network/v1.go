package network

import (
	"cmp"
	"net/netip"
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
	known := []string{"type", "id", "name", "mac_address", "mtu", "accept-ra", "keep_configuration", "optional", "subnets"}
	switch k {
	case ethernet:
		known = append(known, "wakeonlan", "params")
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
	l.optional = l.optional || r.Bool(n.Get("optional"))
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
	if r.Bool(n.Get("wakeonlan")) {
		l.set(udevSection, "WakeOnLan", "magic")
	}
	params := n.Get("params")
	r.keys(params, "driver", "device_id")
	if driver := params.Get("driver"); driver != nil {
		l.match.driver = []string{r.glob(driver)}
	}
	r.withoutEffect(params, "device_id")
}

// withoutEffect takes keys out of a map that cloud-init knows, and for which networkd has no setting.
func (r reader) withoutEffect(n *node, keys ...string) {
	for _, key := range keys {
		if value := n.Take(key); value != nil {
			r.Warnf(value.At, "has no effect")
		}
	}
}

// dropBlanks takes the keys out of a map whose value is an empty string, which cloud-init reads as absent.
func dropBlanks(n *node) {
	if n.Kind == document.Map {
		n.Children = slices.DeleteFunc(n.Children, func(child *node) bool { return child.Kind == document.String && child.Text == "" })
	}
}

func (r reader) v1Stack(l *link, n *node) {
	if l.kind == vlan {
		l.parent = r.referOrImply(r.need(n, "vlan_link"))
		l.vlanID = r.number(r.need(n, "vlan_id"), 0, 4094)
		return
	}
	for _, member := range r.words(n.Get(string(l.kind) + "_interfaces")) {
		r.enslave(member.At, r.referOrImply(member), l)
	}
	given := n.Get("params")
	if !r.Expect(given, document.Map) {
		return
	}
	params := given.NewMap()
	for _, child := range given.Children {
		params.Set(strings.TrimPrefix(strings.ReplaceAll(child.Name, "_", "-"), string(l.kind)+"-"), child)
	}
	for _, member := range r.words(cmp.Or(params.Take("slaves"), params.Take("ports"))) {
		if member.Value() != "none" {
			r.enslave(member.At, r.referOrImply(member), l)
		}
	}
	if l.kind == bond {
		r.withoutEffect(params, "active-slave", "ad-actor-key", "ad-aggregator", "ad-num-ports", "ad-partner-key", "ad-partner-mac",
			"mii-status", "queue-id", "use-carrier")
		r.bondParameters(l, params)
		return
	}
	params.Take("maxwait") // how long ifupdown would wait
	params.Take("waitport")
	r.withoutEffect(params, "gcint")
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
	dropBlanks(n)
	if !r.keys(n, "type", "control", "address", "ip_address", "netmask", "prefix", "broadcast", "gateway", "metric", "mtu", "routes", "dns_nameservers", "dns_search", "ipv4", "ipv6") {
		return
	}
	n.Set("address", cmp.Or(n.Take("address"), n.Take("ip_address")))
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
	r.addAddress(l, n.Get("address"), r.maskOrAssumed(n.Get("address"), v1Mask(n)), settings...)
	l.addGateway(r.ip(n.Get("gateway")), r.metric(n.Get("metric"))...)
	for _, entry := range r.Items(n.Get("routes")) {
		if r.Expect(entry, document.Map) {
			r.addRoute(l, entry.At, r.v1Route(entry, n.Get("metric")))
		}
	}
	r.addDNS(&l.dns, n.Get("dns_nameservers"), n.Get("dns_search"))
}

func v1Mask(n *node) *node { return cmp.Or(n.Get("prefix"), n.Get("netmask")) }

func (r reader) v1Route(n, defaultMetric *node) route {
	dropBlanks(n)
	entry := route{via: r.ip(n.Get("gateway")), onLink: r.Bool(n.Get("onlink"))}
	entry.settings = r.settings(n, "Route", routeOptions(), "type", "id", "destination", "network", "netmask", "prefix", "gateway", "onlink")
	if !entry.hasMetric() {
		entry.settings = append(entry.settings, r.metric(defaultMetric)...)
	}
	to, mask := cmp.Or(n.Get("destination"), n.Get("network")), v1Mask(n)
	if to == nil {
		r.need(n, "destination")
	}
	if ip, err := netip.ParseAddr(to.Value()); err == nil && isNetworkAddress(ip) {
		mask = r.maskOrAssumed(to, mask)
	}
	entry.to = r.routeTo(to, mask, entry.via)
	return entry
}

// isNetworkAddress reports whether an address without a prefix length stands for a subnet, and not for one host or for all.
func isNetworkAddress(ip netip.Addr) bool {
	return !ip.IsUnspecified() && netip.PrefixFrom(ip, assumedLength(ip)).Masked().Addr() == ip
}

// v1GlobalRoute gives a route to the link whose subnet has the gateway. Otherwise that subnet comes from DHCP,
// or the gateway lies outside of all.
func (r reader) v1GlobalRoute(n *node) {
	entry := r.v1Route(n, nil)
	links := slices.DeleteFunc(slices.Clone(r.config.links), func(l *link) bool { return !l.addressed() || l.master != nil })
	if i := slices.IndexFunc(links, func(l *link) bool { return l.reaches(entry.via) }); i >= 0 {
		r.addRoute(links[i], n.At, entry)
		return
	}
	if len(links) == 0 {
		r.Errorf(n.At, "cannot tell which interface this route uses; move it to the routes of a subnet")
		return
	}
	chosen := slices.MaxFunc(links, func(a, b *link) int { return cmp.Compare(a.fitness(entry), b.fitness(entry)) })
	if len(links) > 1 {
		r.Warnf(n.At, "this route uses %s; to choose the interface, move it to the routes of a subnet", chosen.id)
	}
	r.addRoute(chosen, n.At, entry)
}

// fitness ranks a link for a route whose gateway is in no static subnet: first DHCP of its family, then an address of that family.
func (l *link) fitness(entry route) int {
	is4 := entry.to.Addr().Is4()
	switch {
	case is4 && l.dhcp4, !is4 && l.dhcp6:
		return 2
	case slices.ContainsFunc(l.addresses, func(a address) bool { return a.Addr().Is4() == is4 }):
		return 1
	}
	return 0
}

func (r reader) v1Nameserver(n *node) {
	r.keys(n, "type", "id", "address", "search", "interface")
	to := &r.config.dns
	if l := r.refer(n.Get("interface")); l != nil {
		to = &l.dns
	}
	r.addDNS(to, n.Get("address"), n.Get("search"))
}
