package network

import (
	"cmp"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// version2 reads netplan's format. Every renderer stands for networkd.
func (r reader) version2(root *node) {
	r.keys(root, "version", "renderer", "ethernets", "bonds", "bridges", "vlans")
	nodes := map[*link]*node{}
	for _, k := range []kind{ethernet, bond, bridge, vlan} {
		section := root.Get(string(k) + "s")
		if !r.Expect(section, document.Map) {
			continue
		}
		for _, n := range section.Children {
			if n.Name != "renderer" && r.keys(n, v2Keys(k)...) {
				nodes[r.v2Link(n, k)] = n
			}
		}
	}
	for _, l := range r.config.links {
		r.v2Stack(l, nodes[l])
	}
}

func v2Keys(k kind) []string {
	common := []string{"addresses", "dhcp4", "dhcp6", "gateway4", "gateway6", "nameservers", "routes", "routing-policy", "mtu", "macaddress",
		"accept-ra", "dhcp-identifier", "dhcp4-overrides", "dhcp6-overrides", "link-local", "ipv6-privacy", "ipv6-mtu",
		"optional", "critical", "ignore-carrier", "activation-mode", "renderer", "emit-lldp", "ra-overrides", "ipv6-address-generation", "optional-addresses"}
	switch k {
	case ethernet:
		for _, o := range offloadOptions() {
			common = append(common, o.names)
		}
		return append(common, "match", "set-name", "wakeonlan")
	case vlan:
		return append(common, "id", "link")
	}
	return append(common, "interfaces", "parameters")
}

func (r reader) v2Link(n *node, k kind) *link {
	l := r.add(n.At, k, n.Name)
	if k == ethernet {
		r.v2Match(l, n)
	} else {
		l.name = r.name(n.NewScalar(n.Name))
	}
	l.mac, l.mtu = r.mac(n.Get("macaddress")), r.mtu(n.Get("mtu"))
	l.optional = r.Bool(n.Get("optional"))
	if mode := n.Get("activation-mode"); mode != nil {
		oneOf("manual")(r, mode)
		l.manual, l.optional = true, true
	}
	r.setGiven(l, n, "Network", []option{
		{"critical", "KeepConfiguration", boolean},
		{"ignore-carrier", "ConfigureWithoutCarrier", boolean},
		{"ipv6-privacy", "IPv6PrivacyExtensions", boolean},
		{"emit-lldp", "EmitLLDP", boolean},
		{"ipv6-mtu", "IPv6MTUBytes", between(1280, 65535)},
	})
	r.v2Automatic(l, n)
	r.v2Addresses(l, n)
	r.v2Routes(l, n)
	if dns := n.Get("nameservers"); r.keys(dns, "addresses", "search") {
		r.addDNS(&l.dns, dns.Get("addresses"), dns.Get("search"))
	}
	return l
}

func (r reader) v2Match(l *link, n *node) {
	l.name = r.name(n.Get("set-name"))
	if r.Bool(n.Get("wakeonlan")) {
		l.set(udevSection, "WakeOnLan", "magic")
	}
	r.setGiven(l, n, udevSection, offloadOptions())
	given := n.Get("match")
	if !r.keys(given, "name", "macaddress", "driver") {
		l.match.name = r.glob(n.NewScalar(n.Name))
		return
	}
	l.match.name, l.match.mac = r.glob(given.Get("name")), r.mac(given.Get("macaddress"))
	l.match.driver = lists.Map(r.words(given.Get("driver")), r.glob)
}

// v2Automatic reads the keys of DHCP, router advertisements and link-local addresses.
func (r reader) v2Automatic(l *link, n *node) {
	l.dhcp4, l.dhcp6 = r.Bool(n.Get("dhcp4")), r.Bool(n.Get("dhcp6"))
	l.noRA = n.Get("accept-ra") != nil && !r.Bool(n.Get("accept-ra"))
	if id := n.Get("dhcp-identifier"); id != nil {
		l.set("DHCPv4", "ClientIdentifier", oneOf("mac", "duid")(r, id))
	}
	both := []option{
		{"use-dns", "UseDNS", boolean},
		{"use-ntp", "UseNTP", boolean},
		{"use-hostname", "UseHostname", boolean},
		{"send-hostname", "SendHostname", boolean},
		{"hostname", "Hostname", dnsName},
		{"use-domains", "UseDomains", useDomains},
	}
	metric := option{"route-metric", "RouteMetric", unsigned}
	useMTU := option{"use-mtu", "UseMTU", boolean}
	v4 := slices.Concat(both, []option{metric, useMTU, {"use-routes", "UseRoutes", boolean}})
	l.settings = append(l.settings, r.settings(n.Get("dhcp4-overrides"), "DHCPv4", v4)...)
	// In IPv6, routes and the MTU come from router advertisements.
	v6 := n.Get("dhcp6-overrides")
	l.settings = append(l.settings, r.settings(v6, "DHCPv6", both, "route-metric", "use-mtu", "use-routes")...)
	r.setGiven(l, v6, "IPv6AcceptRA", []option{metric, useMTU, {"use-routes", "UseGateway", boolean}, both[0]})
	ra := []option{{"use-dns", "UseDNS", boolean}, {"use-domains", "UseDomains", useDomains}, {"table", "RouteTable", unsigned}}
	l.settings = append(l.settings, r.settings(n.Get("ra-overrides"), "IPv6AcceptRA", ra)...)
	if mode := n.Get("ipv6-address-generation"); mode != nil && oneOf("eui64", "stable-privacy")(r, mode) == "stable-privacy" {
		l.set("IPv6AcceptRA", "Token", "prefixstable") // the other is networkd's default
	}
	r.withoutEffect(n, "optional-addresses")
	if given := n.Get("link-local"); given != nil {
		families := lists.Map(r.Items(given), func(family *document.Node) string { return oneOf("ipv4", "ipv6")(r, family) })
		l.noLinkLocal = !slices.Contains(families, "ipv6")
		l.linkLocal4 = slices.Contains(families, "ipv4")
	}
}

func useDomains(r reader, n *node) string {
	if n.Value() == "route" {
		return n.Text
	}
	return boolean(r, n)
}

func (r reader) v2Addresses(l *link, n *node) {
	for _, entry := range r.Items(n.Get("addresses")) {
		if entry.Kind != document.Map {
			r.addAddress(l, entry, r.maskOrAssumed(entry, nil))
			continue
		}
		for _, options := range entry.Children {
			settings := r.settings(options, "Address", []option{
				{"lifetime", "PreferredLifetime", oneOf("0", "forever")},
				{"label", "Label", addressLabel},
			})
			r.addAddress(l, options.NewScalar(options.Name), nil, settings...)
		}
	}
}

func addressLabel(r reader, n *node) string {
	if label := r.Text(n); label == "" || len(label) > 15 || !madeOf(label, "._-:") {
		r.Errorf(n.At, "expected a label of up to 15 letters, digits, '.', '_', '-' and ':'")
		return ""
	}
	return n.Text
}

func (r reader) v2Routes(l *link, n *node) {
	l.addGateway(r.ip(n.Get("gateway4")))
	l.addGateway(r.ip(n.Get("gateway6")))
	for _, given := range r.Items(n.Get("routes")) {
		if !r.Expect(given, document.Map) {
			continue
		}
		entry := route{via: r.ip(given.Get("via")), onLink: r.Bool(given.Get("on-link"))}
		entry.settings = r.settings(given, "Route", routeOptions(), "to", "via", "on-link")
		entry.to = r.routeTo(r.need(given, "to"), nil, entry.via)
		r.addRoute(l, given.At, entry)
	}
	for _, rule := range r.Items(n.Get("routing-policy")) {
		if cmp.Or(rule.Get("from"), rule.Get("to"), rule.Get("mark")) == nil {
			r.Errorf(rule.At, "a rule needs from, to or mark")
		}
		l.rules = append(l.rules, r.settings(rule, "RoutingPolicyRule", ruleOptions()))
	}
}

func (r reader) v2Stack(l *link, n *node) {
	for _, member := range r.Items(n.Get("interfaces")) {
		r.enslave(member.At, r.referOrImply(member), l)
	}
	switch parameters := n.Get("parameters"); l.kind {
	case vlan:
		l.parent = r.referOrImply(r.need(n, "link"))
		l.vlanID = r.number(r.need(n, "id"), 0, 4094)
	case bond:
		r.bondParameters(l, parameters)
	case bridge:
		if !parameters.Empty() {
			l.set("Bridge", "STP", "yes") // netplan's default once there are parameters
		}
		l.settings = append(l.settings, r.settings(parameters, "Bridge", bridgeOptions(), "path-cost", "port-priority")...)
		r.bridgePorts(l, parameters.Get("path-cost"), parameters.Get("port-priority"))
	}
}

// bridgePorts reads two maps from the members of a bridge to a value for each.
func (r reader) bridgePorts(l *link, costs, priorities *node) {
	r.portValues(l, costs, "Cost", between(1, 65535))
	r.portValues(l, priorities, "Priority", between(0, 63))
}

func (r reader) portValues(l *link, n *node, key string, value converter) {
	if !r.Expect(n, document.Map) {
		return
	}
	for _, port := range n.Children {
		if member := r.config.find(port.Name); member == nil || member.master != l {
			r.Errorf(port.At, "not a member of %s", l.id)
		} else if !port.Empty() {
			member.set(portSection, key, value(r, port))
		}
	}
}
