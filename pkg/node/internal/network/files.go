package network

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// DefaultFile is the image's file for the cards that no other file matches.
const DefaultFile = "80-ethernet.network"

// Sections of settings whose real names would be ambiguous.
const (
	udevSection = "udev" // [Link] of a .link file
	portSection = "port" // [Bridge] of a .network file
)

// A File belongs in Dir.
type File struct {
	Name string // may begin with a drop-in directory
	Text string
	At   document.Position // of what it was made from
}

// Files renders a valid Config. The base name of each file begins with prefix. If the cards
// are known, it is an error if one that the description needs is absent.
func (c *Config) Files(prefix string, cards Cards, report *document.Report) (files []File) {
	c.checkCards(cards, report)
	for i, l := range c.links {
		stem := prefix
		if l.isPattern() {
			stem += "zz-" // networkd takes the first file that matches a card
		}
		if validName(l.id) {
			stem += l.id
		} else {
			stem += strconv.Itoa(i) // which is not a valid name, so no other link has it
		}
		add := func(extension string, u unit) {
			files = append(files, File{stem + extension, u.String(), l.at})
		}
		if l.kind != ethernet {
			add(".netdev", c.netdevFile(l, cards))
		} else if l.needsUdev() {
			add(".link", linkFile(l, cards, l.name))
		}
		if l.kind == ethernet && isKernelName(l.name) {
			add(".keep.link", keepFile(l, cards)) // sorts first
		}
		add(".network", c.networkFile(l, cards))
	}
	var defaults unit
	defaults.addDNS(c.dns)
	if len(defaults) > 0 && !slices.ContainsFunc(c.links, (*link).addressed) {
		files = append(files, File{Name: DefaultFile + ".d/" + prefix + "dns.conf", Text: defaults.String()})
	}
	return files
}

func (c *Config) checkCards(cards Cards, report *document.Report) {
	describedBy := map[string]*link{}
	for _, l := range c.links {
		if l.kind != ethernet || cards == nil {
			continue
		}
		switch found := cards.matching(l.match); {
		case len(found) == 0 && !l.optional:
			report.Errorf(l.at, "no network card matches %s; the node has: %s", l.match, cards)
		case len(found) > 1 && l.name != "" && l.match.mac == nil:
			report.Errorf(l.at, "cannot give the name %s to several cards: %s", l.name, found)
		case len(found) > 0 && !l.isPattern():
			checkSame(describedBy[found[0].Name], l, found[0], report)
			describedBy[found[0].Name] = l
		}
	}
}

// checkSame reports a card that has two descriptions. Optional ones may be meant for different nodes.
func checkSame(earlier, l *link, card Card, report *document.Report) {
	const problem = "%s and %s both describe the card %s, and only one of them can apply"
	switch {
	case earlier == nil:
	case earlier.optional || l.optional:
		report.Warnf(l.at, problem, l.id, earlier.id, card.Name)
	default:
		report.Errorf(l.at, problem, l.id, earlier.id, card.Name)
	}
}

// isPattern reports whether a link stands for any number of cards.
func (l *link) isPattern() bool {
	return l.kind == ethernet && l.name == "" && l.match.mac == nil && !validName(l.match.name)
}

func (m match) String() string {
	return strings.Join(strings.Fields(m.name+" "+m.mac.String()+" "+strings.Join(m.driver, " ")), " and ")
}

// pinned returns a card's match with the MAC address in place of the name, if that is known. udev
// sees the kernel's name, and networkd the new one: neither is the name in the description.
func (l *link) pinned(cards Cards) match {
	m := l.match
	if found := cards.matching(m); len(found) == 1 {
		m.mac = found[0].MAC
	}
	if m.mac != nil {
		m.name = ""
	}
	return m
}

// addMatch selects a card in a .network file.
func (u *unit) addMatch(l *link, cards Cards) {
	m := l.match
	if l.name != "" {
		m = l.pinned(cards)
	}
	if m.mac == nil && l.name != "" {
		m.name = l.name
	}
	if m.name != "" {
		u.set("Match", "Name", strings.Join(append([]string{m.name}, cards.aliased(m.name)...), " "))
	}
	u.addHardware(m, cards)
	if m.mac == nil && !validName(m.name) { // a pattern must not take the interfaces of containers
		u.set("Match", "Kind", "!*")
	}
}

func (u *unit) addHardware(m match, cards Cards) {
	u.set("Match", "Type", "ether") // a bond, bridge or VLAN may have the card's address
	u.set("Match", "Driver", strings.Join(m.driver, " "))
	key := "PermanentMACAddress"
	if found := cards.matching(m); len(found) > 0 && !found[0].Permanent {
		key = "MACAddress"
	}
	u.set("Match", key, m.mac.String())
}

func (l *link) needsUdev() bool {
	return l.name != "" || slices.ContainsFunc(l.settings, func(s setting) bool { return s.section == udevSection })
}

// linkFile takes the place of 99-default.link for a card. The card's predictable names stay
// as alternative names.
func linkFile(l *link, cards Cards, name string) (u unit) {
	m := l.pinned(cards)
	u.addHardware(m, cards)
	if m.mac == nil {
		u.set("Match", "OriginalName", m.name)
		u.set("Match", "Kind", "!*")
	}
	u.set("Link", "Name", name)
	if l.name == "" {
		u.set("Link", "NamePolicy", "keep kernel database onboard slot path")
	}
	u.set("Link", "AlternativeNamesPolicy", "database onboard slot path mac")
	u.take(l.settings, udevSection, "Link")
	return u
}

// keepFile leaves the kernel's name to a card that is to be called eth0 or the like, so that
// it is renamed only at the first boot. At any later one the kernel may have given that name
// to another card, and networkd does not configure a card whose renaming has failed.
func keepFile(l *link, cards Cards) unit {
	u := linkFile(l, cards, "")
	u.set("Match", "OriginalName", "eth*")
	return u
}

func (c *Config) netdevFile(l *link, cards Cards) (u unit) {
	u.set("NetDev", "Name", l.name)
	u.set("NetDev", "Kind", string(l.kind))
	u.set("NetDev", "MACAddress", c.hardwareAddress(l, cards).String())
	switch l.kind {
	case bond:
		u.take(l.settings, "Bond", "Bond")
	case bridge:
		u.take(l.settings, "Bridge", "Bridge")
	case vlan:
		u.set("VLAN", "Id", strconv.Itoa(l.vlanID))
	}
	return u
}

// hardwareAddress returns a link's MAC address, or nil. A bond or bridge takes that of its
// first member: networkd would make one up, which a provider's switch does not let through.
func (c *Config) hardwareAddress(l *link, cards Cards) net.HardwareAddr {
	if l.mac != nil {
		return l.mac
	}
	if l.kind == ethernet {
		if found := cards.matching(l.match); len(found) > 0 {
			return found[0].MAC
		}
		return l.match.mac
	}
	for _, member := range c.links {
		if member.master != l {
			continue
		}
		for member.mac == nil && member.parent != nil { // a VLAN has its parent's
			member = member.parent
		}
		return c.hardwareAddress(member, cards)
	}
	return nil
}

func (c *Config) networkFile(l *link, cards Cards) (u unit) {
	if l.kind == ethernet {
		u.addMatch(l, cards)
		u.set("Link", "MACAddress", l.mac.String())
	} else {
		u.set("Match", "Name", l.name)
	}
	if l.mtu != 0 {
		u.set("Link", "MTUBytes", strconv.Itoa(l.mtu))
	}
	hasMembers := slices.ContainsFunc(c.links, func(other *link) bool { return other.master == l })
	if l.kind == bridge && !hasMembers { // it gets its ports later, from containers or VMs
		u.set("Network", "ConfigureWithoutCarrier", "yes")
	}
	if l.manual {
		u.set("Link", "ActivationPolicy", "manual")
	} else if l.optional && slices.ContainsFunc(c.links, (*link).required) {
		u.set("Link", "RequiredForOnline", "no")
	}
	if l.master != nil {
		u.set("Network", map[kind]string{bond: "Bond", bridge: "Bridge"}[l.master.kind], l.master.name)
	}
	for _, other := range c.links {
		if other.parent == l {
			u.add("Network", "VLAN", other.name)
		}
	}
	u.addAutomatic(l)
	u.addDNS(l.dns)
	if l.master == nil {
		u.addDNS(c.dns)
	}
	for _, section := range []string{"Network", "DHCPv4", "DHCPv6", "IPv6AcceptRA"} {
		u.take(l.settings, section, section)
	}
	u.take(l.settings, portSection, "Bridge")
	u.addStatic(l)
	return u
}

// required reports whether network-online.target can wait for a link. If there is none, the
// optional ones must count, or the target is never reached.
func (l *link) required() bool { return l.addressed() && !l.optional }

func (l *link) linkLocal6() bool { return l.master == nil && !l.noLinkLocal }

func (l *link) acceptsRA() bool { return l.linkLocal6() && !l.noRA }

func (u *unit) addAutomatic(l *link) {
	u.set("Network", "DHCP", families(l.dhcp4, l.dhcp6))
	u.set("Network", "LinkLocalAddressing", families(l.linkLocal4, l.linkLocal6()))
	u.set("Network", "IPv6AcceptRA", yesNo(l.acceptsRA()))
	if l.dhcp4 {
		u.set("DHCPv4", "UseDomains", "yes")
		u.set("DHCPv4", "UseMTU", yesNo(l.mtu == 0))
	}
	if l.dhcp6 {
		u.set("DHCPv6", "UseDomains", "yes")
		u.set("DHCPv6", "WithoutRA", "solicit")
	}
	if l.acceptsRA() {
		u.set("IPv6AcceptRA", "UseDomains", "yes")
	}
}

func families(v4, v6 bool) string {
	switch {
	case v4 == v6:
		return yesNo(v4)
	case v4:
		return "ipv4"
	}
	return "ipv6"
}

func (u *unit) addDNS(dns resolver) {
	for _, server := range dns.servers {
		u.add("Network", "DNS", server.String())
	}
	for _, domain := range dns.search {
		u.add("Network", "Domains", domain)
	}
}

// replacesSubnet reports whether a route leads to an IPv4 address's own subnet through a gateway, for a switch
// that keeps neighbors apart. The kernel's route to that subnet has the same metric, and would come first.
func (r route) replacesSubnet(a address) bool {
	ranksApart := func(s setting) bool {
		return (s.key == "Metric" && s.value != "0") || (s.key == "Table" && s.value != "254")
	}
	return a.Addr().Is4() && r.via.IsValid() && r.to == a.Masked() && !slices.ContainsFunc(r.settings, ranksApart)
}

func (u *unit) addStatic(l *link) {
	for _, a := range l.addresses {
		u.open("Address")
		u.set("Address", "Address", a.String())
		if slices.ContainsFunc(l.routes, func(r route) bool { return r.replacesSubnet(a) }) {
			u.set("Address", "RouteMetric", "1")
		}
		u.take(a.settings, "Address", "Address")
	}
	for _, r := range l.routes {
		u.open("Route")
		u.set("Route", "Destination", r.to.String())
		hasType := slices.ContainsFunc(r.settings, func(s setting) bool { return s.key == "Type" && s.value != "unicast" })
		if r.via.IsValid() {
			u.set("Route", "Gateway", r.via.String())
			// Providers that hand out a /32 expect this, and networkd would wait for ever.
			alwaysNear := r.via.Is6() && r.via.IsLinkLocalUnicast()
			outside := !alwaysNear && !l.reaches(r.via)
			if r.onLink || outside {
				u.set("Route", "GatewayOnLink", "yes")
			}
		} else if r.to.Addr().Is4() && !hasType {
			u.set("Route", "Scope", "link")
		}
		u.take(r.settings, "Route", "Route")
	}
	for _, rule := range l.rules {
		u.open("RoutingPolicyRule")
		u.take(rule, "RoutingPolicyRule", "RoutingPolicyRule")
	}
}
