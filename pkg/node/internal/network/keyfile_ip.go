package network

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// numberedKeys removes keys such as address1 from a section, and returns them.
func numberedKeys(n *node, stems ...string) (list []*node) {
	if n == nil {
		return nil
	}
	n.Children = slices.DeleteFunc(n.Children, func(child *node) bool {
		numbered := slices.Contains(stems, strings.TrimRight(child.Name, "0123456789"))
		if numbered {
			list = append(list, child)
		}
		return numbered
	})
	return list
}

func (r reader) ipv4(l *link, n *node) {
	hasStatic := r.static(l, n, "dhcp-client-id", "dhcp-vendor-class-identifier")
	switch r.method(n, hasStatic, "auto", "manual", "link-local", "disabled") {
	case "auto":
		l.dhcp4 = true
	case "link-local":
		l.linkLocal4 = true
	}
	if !l.dhcp4 {
		return
	}
	l.set("DHCPv4", "ClientIdentifier", "mac") // NetworkManager's default
	r.automatic(l, n, "DHCPv4",
		option{"dhcp-client-id", "ClientIdentifier", oneOf("mac", "duid")},
		option{"dhcp-vendor-class-identifier", "VendorClassIdentifier", dnsName},
		option{"dhcp-hostname", "Hostname", dnsName},
		option{"dhcp-send-hostname", "SendHostname", boolean},
		option{"ignore-auto-routes", "UseRoutes", inverse})
}

func (r reader) ipv6(l *link, n *node) {
	hasStatic := r.static(l, n, "addr-gen-mode", "ip6-privacy")
	method := r.method(n, hasStatic, "auto", "dhcp", "manual", "link-local", "ignore", "disabled")
	l.dhcp6 = method == "dhcp"
	l.noRA = method != "auto" && method != "ignore"
	l.noLinkLocal = method == "disabled"
	if l.noLinkLocal {
		return
	}
	if mode := n.Get("addr-gen-mode"); mode != nil && numbered("eui64", "stable-privacy", "default-or-eui64", "default")(r, mode) == "stable-privacy" {
		l.set("IPv6AcceptRA", "Token", "prefixstable")
	}
	if privacy := n.Get("ip6-privacy"); privacy != nil && privacy.Text != "-1" {
		l.set("Network", "IPv6PrivacyExtensions", numbered("no", "prefer-public", "yes")(r, privacy))
	}
	r.automatic(l, n, "IPv6AcceptRA", option{"ignore-auto-routes", "UseRoutePrefix", inverse})
	r.setGiven(l, n, "DHCPv6", []option{{"ignore-auto-dns", "UseDNS", inverse}, {"dhcp-hostname", "Hostname", dnsName}, {"dhcp-send-hostname", "SendHostname", boolean}})
}

func inverse(r reader, n *node) string { return yesNo(boolean(r, n) == "no") }

func (r reader) method(n *node, hasStatic bool, methods ...string) string {
	given := n.Get("method")
	switch {
	case given == nil && hasStatic:
		return "manual"
	case given == nil:
		return "auto"
	case given.Text == "manual" && !hasStatic:
		r.Errorf(given.At, "the method manual needs address1=")
	case given.Text == "disabled" && hasStatic:
		r.Errorf(given.At, "the method disabled allows no address")
	}
	return oneOf(methods...)(r, given)
}

// automatic reads what changes the use of a lease or of router advertisements.
func (r reader) automatic(l *link, n *node, section string, options ...option) {
	options = append(options, option{"ignore-auto-dns", "UseDNS", inverse}, option{"ignore-auto-dns", "UseDomains", inverse},
		option{"route-metric", "RouteMetric", unsigned}, option{"route-table", "RouteTable", unsigned})
	r.setGiven(l, n, section, options)
	if r.isOn(n.Get("never-default")) || r.isOn(n.Get("ignore-auto-routes")) {
		l.set(section, "UseGateway", "no")
	}
}

func (r reader) isOn(n *node) bool { return boolean(r, n) == "yes" }

// static reads the keys that [ipv4] and [ipv6] share, and reports whether there is an address.
func (r reader) static(l *link, n *node, more ...string) bool {
	if n.Get("route-metric").Value() == "-1" { // the default
		n.Take("route-metric")
	}
	defaults := r.metric(n.Get("route-metric"))
	if table := n.Get("route-table"); table != nil && table.Text != "0" {
		defaults = append(defaults, setting{"Route", "Table", unsigned(r, table)})
	}
	gateway := r.ip(n.Get("gateway"))
	addresses := numberedKeys(n, "address", "addresses")
	for _, entry := range addresses {
		fields := fieldsOf(entry)
		if len(fields) == 3 { // ADDRESS;LENGTH;GATEWAY, of old versions
			fields = []*node{entry.NewScalar(fields[0].Text + "/" + fields[1].Text), fields[2]}
		}
		if len(fields) == 0 || len(fields) > 2 {
			r.Errorf(entry.At, "expected ADDRESS/LENGTH, and perhaps a comma and the gateway")
			continue
		}
		r.addAddress(l, fields[0], nil)
		if len(fields) == 2 && !gateway.IsValid() {
			gateway = r.ip(fields[1])
		}
	}
	if !r.isOn(n.Get("never-default")) {
		l.addGateway(gateway, defaults...)
	}
	for _, entry := range numberedKeys(n, "route", "routes") {
		r.keyfileRoute(l, entry, n.Take(entry.Name+"_options"), defaults)
	}
	for _, entry := range numberedKeys(n, "routing-rule") {
		r.keyfileRule(l, entry, n.Name)
	}
	r.addDNS(&l.dns, n.Get("dns"), n.Get("dns-search"))
	// The last three only tell NetworkManager how long to wait.
	r.keys(n, append(more, "method", "address1", "gateway", "route1", "route1_options", "routing-rule1", "route-metric", "route-table", "never-default",
		"dns", "dns-search", "ignore-auto-dns", "ignore-auto-routes", "dhcp-hostname", "dhcp-send-hostname", "may-fail", "dhcp-timeout", "required-timeout")...)
	return len(addresses) > 0
}

// fieldsOf splits a value at commas and semicolons. An empty field keeps its place.
func fieldsOf(n *node) []*node {
	fields := strings.Split(strings.ReplaceAll(strings.TrimRight(n.Text, ";,"), ";", ","), ",")
	return lists.Map(fields, func(field string) *node { return n.NewScalar(strings.TrimSpace(field)) })
}

func (r reader) keyfileRoute(l *link, n, options *node, defaults []setting) {
	fields := fieldsOf(n)
	if len(fields) > 3 {
		r.Errorf(n.At, "expected DESTINATION,GATEWAY,METRIC")
		return
	}
	fields = append(fields, nil, nil)
	entry := route{to: r.destination(fields[0], nil), via: r.ip(fields[1]), settings: slices.Concat(defaults, r.metric(fields[2]))}
	attributes := n.NewMap()
	for _, word := range r.words(options) {
		key, value, _ := strings.Cut(word.Text, "=")
		attributes.Set(key, word.NewScalar(value))
	}
	entry.onLink = r.isOn(attributes.Get("onlink"))
	entry.settings = append(entry.settings, r.settings(attributes, "Route", routeOptions(), "onlink")...)
	r.addRoute(l, n.At, entry)
}

// keyfileRule reads the pairs of words of ip-rule(8).
func (r reader) keyfileRule(l *link, n *node, family string) {
	words := strings.Fields(strings.Replace(n.Text, "lookup ", "table ", 1))
	if len(words)%2 != 0 {
		r.Errorf(n.At, "expected a rule such as 'priority 5 from 192.0.2.0/24 table 7'")
		return
	}
	all := everywhere(netip.IPv4Unspecified())
	if family == "ipv6" {
		all = everywhere(netip.IPv6Unspecified())
	}
	rule := n.NewMap().Set("from", n.NewScalar(all.String()))
	for pair := range slices.Chunk(words, 2) {
		if pair[1] != "all" {
			rule.Set(pair[0], n.NewScalar(pair[1]))
		}
	}
	l.rules = append(l.rules, r.settings(rule, "RoutingPolicyRule", ruleOptions()))
}
