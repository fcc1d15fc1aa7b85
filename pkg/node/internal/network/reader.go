package network

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

type node = document.Node

// A reader fills a Config. Its methods check each value, so that no text of the input reaches
// a file unchecked. They return the zero value for an absent node, and after an error.
type reader struct {
	*document.Report
	config *Config
	// tolerant makes an unknown key a warning.
	tolerant bool
}

func newReader(report *document.Report) reader { return reader{Report: report, config: new(Config)} }

// keys reports whether n is a map, and reports its keys that are not known.
func (r reader) keys(n *node, known ...string) bool {
	if !r.Expect(n, document.Map) {
		return false
	}
	for _, child := range n.Children {
		switch {
		case slices.Contains(known, child.Name) || child.Empty():
		case r.tolerant:
			r.Warnf(child.At, "has no effect: unknown key")
		default:
			r.Errorf(child.At, "unknown or unsupported key; the keys here are %s", strings.Join(known, ", "))
		}
	}
	return true
}

// Bool also takes 0 and 1, as cloud-init does.
func (r reader) Bool(n *node) bool {
	if n.Value() == "0" || n.Value() == "1" {
		return n.Value() == "1"
	}
	return r.Report.Bool(n)
}

// need returns the value of a key, which is an error if it is absent.
func (r reader) need(n *node, key string) *node {
	if n.Get(key) == nil {
		r.Errorf(n.At, "%s is missing", key)
	}
	return n.Get(key)
}

// words returns the elements of a list, or the parts of a string between spaces and commas.
func (r reader) words(n *node) []*node {
	if n.Empty() || n.Kind >= document.List {
		return r.Items(n)
	}
	return lists.Map(strings.Fields(strings.NewReplacer(",", " ", ";", " ").Replace(n.Text)), n.NewScalar)
}

// add defines a link. After an error it returns one that is not part of the Config.
func (r reader) add(at document.Position, k kind, id string) *link {
	l := &link{at: at, kind: k, id: id}
	switch first := r.config.find(id); {
	case first != nil:
		r.Errorf(at, "%.40q is also defined at %s:%d", id, first.at.File, first.at.Line)
	case len(r.config.links) == maxLinks:
		r.Errorf(at, "more than %d interfaces", maxLinks)
	default:
		r.config.links = append(r.config.links, l)
	}
	return l
}

// refer returns the link that n names, or nil.
func (r reader) refer(n *node) *link {
	if !r.Expect(n, document.String) {
		return nil
	}
	l := r.config.find(n.Text)
	if l == nil {
		r.Errorf(n.At, "there is no interface %.40q in this description", n.Text)
	}
	return l
}

// referOrImply is refer for cloud-init, where a name that nothing defines is that of a card.
func (r reader) referOrImply(n *node) *link {
	if !r.Expect(n, document.String) {
		return nil
	}
	if l := r.config.find(n.Text); l != nil {
		return l
	}
	if l, found := lists.Find(r.config.links, func(l *link) bool { return l.name == n.Text }); found {
		return l
	}
	l := r.add(n.At, ethernet, n.Text)
	l.match.name = r.name(n)
	return l
}

// enslave makes a link a member of a bond or bridge. Either may be nil after an error.
func (r reader) enslave(at document.Position, member, master *link) {
	switch {
	case member == nil || master == nil:
	case master.kind != bond && master.kind != bridge:
		r.Errorf(at, "%s is not a bond or a bridge", master.id)
	case member.master != nil && member.master != master:
		r.Errorf(at, "%s is already a member of %s", member.id, member.master.id)
	default:
		member.master = master
	}
}

func (r reader) number(n *node, least, most int) int {
	if !r.Expect(n, document.String) {
		return 0
	}
	value, err := strconv.Atoi(n.Text)
	if err != nil || value < least || value > most {
		r.Errorf(n.At, "expected a number from %d to %d, found %.40q", least, most, n.Text)
		return 0
	}
	return value
}

// mtu reads an MTU, where 0 means the default.
func (r reader) mtu(n *node) int {
	if n.Value() == "0" {
		return 0
	}
	return r.number(n, 68, 65535)
}

func (r reader) ip(n *node) netip.Addr {
	if r.Text(n) == "" {
		return netip.Addr{}
	}
	ip, err := netip.ParseAddr(n.Text)
	if err != nil {
		r.Errorf(n.At, "expected an IP address, found %.60q", n.Text)
	}
	return ip.WithZone("").Unmap()
}

// prefix reads an address with its prefix length, which is either part of it or in mask, as a
// number or a netmask.
func (r reader) prefix(n, mask *node) netip.Prefix {
	if !r.Expect(n, document.String) {
		return netip.Prefix{}
	}
	text, length, hasLength := strings.Cut(n.Text, "/")
	if hasLength {
		mask = n.NewScalar(length)
	}
	ip, err := netip.ParseAddr(text)
	switch {
	case err != nil || ip.Zone() != "":
		r.Errorf(n.At, "expected an IP address with a prefix length, such as 192.0.2.5/24, found %.60q", n.Text)
	case mask == nil:
		r.Errorf(n.At, "%s has no prefix length; write it as in 192.0.2.5/24", ip)
	default:
		return netip.PrefixFrom(ip, r.length(mask, ip))
	}
	return netip.Prefix{}
}

func (r reader) length(mask *node, of netip.Addr) int {
	netmask, err := netip.ParseAddr(r.Text(mask))
	if err != nil {
		return r.number(mask, 0, of.BitLen())
	}
	ones, bits := net.IPMask(netmask.AsSlice()).Size()
	if bits != of.BitLen() {
		r.Errorf(mask.At, "%s is not a netmask for %s", netmask, of)
	}
	return ones
}

// destination is prefix for a route, where a lone address is one host.
func (r reader) destination(n, mask *node) netip.Prefix {
	if ip, err := netip.ParseAddr(n.Value()); err == nil && mask == nil {
		if ip.IsUnspecified() {
			return everywhere(ip)
		}
		mask = n.NewScalar(strconv.Itoa(ip.BitLen()))
	}
	return r.prefix(n, mask).Masked()
}

// routeTo is destination that also takes the word "default", whose family is that of the gateway.
func (r reader) routeTo(n, mask *node, via netip.Addr) netip.Prefix {
	switch {
	case n.Value() != "default":
		return r.destination(n, mask)
	case via.IsValid():
		return everywhere(via)
	}
	r.Errorf(n.At, "a default route without a gateway has no address family; write 0.0.0.0/0 or ::/0")
	return netip.Prefix{}
}

// assumedLength is the prefix length that cloud-init gives an address that has none.
func assumedLength(ip netip.Addr) int {
	if ip.Is4() {
		return 24
	}
	return 64
}

// maskOrAssumed returns mask, or else the assumed length if n is an address without one.
func (r reader) maskOrAssumed(n, mask *node) *node {
	ip, err := netip.ParseAddr(n.Value())
	if mask != nil || err != nil {
		return mask
	}
	r.Warnf(n.At, "%s has no prefix length, so it gets /%d, as from cloud-init", ip, assumedLength(ip))
	return n.NewScalar(strconv.Itoa(assumedLength(ip)))
}

func (r reader) addAddress(l *link, n, mask *node, settings ...setting) {
	prefix := r.prefix(n, mask)
	switch {
	case !prefix.IsValid() || r.FailedAt(n.At):
	case prefix.Addr().IsUnspecified() || prefix.Addr().IsMulticast():
		r.Errorf(n.At, "an interface cannot have the address %s", prefix.Addr())
	default:
		l.addresses = append(l.addresses, address{prefix, settings})
	}
}

func (r reader) addRoute(l *link, at document.Position, new route) {
	if new.via.IsUnspecified() {
		new.via = netip.Addr{}
	}
	switch {
	case !new.to.IsValid():
	case new.via.Is4() && new.to.Addr().Is6():
		r.Errorf(at, "the IPv6 route to %s cannot have the IPv4 gateway %s", new.to, new.via)
	default:
		l.routes = append(l.routes, new)
	}
}

func (r reader) mac(n *node) net.HardwareAddr {
	if r.Text(n) == "" {
		return nil
	}
	mac, err := net.ParseMAC(n.Text)
	if err != nil || len(mac) != 6 {
		r.Errorf(n.At, "expected a MAC address such as 52:54:00:12:34:56, found %.60q", n.Text)
		return nil
	}
	return mac
}

// madeOf reports whether text has only ASCII letters, digits and some other characters.
func madeOf(text, others string) bool {
	return strings.Trim(strings.ToLower(text), "abcdefghijklmnopqrstuvwxyz0123456789"+others) == "" && isASCII(text)
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > '~' })
}

// validName reports whether both the kernel and networkd take a name for an interface.
func validName(name string) bool {
	reserved := slices.Contains([]string{"all", "default", "lo"}, name) || strings.Trim(name, "0123456789.") == ""
	return len(name) <= 15 && madeOf(name, "._-") && !reserved
}

func (r reader) name(n *node) string {
	if r.Expect(n, document.String) && !validName(n.Text) {
		r.Errorf(n.At, "%.40q is not an interface name: up to 15 letters, digits, '.', '_' and '-'", n.Text)
		return ""
	}
	return n.Value()
}

func (r reader) glob(n *node) string {
	isString := r.Expect(n, document.String)
	isPattern := isString && n.Text != "" && madeOf(n.Text, "._-*?[]")
	if isString && !isPattern {
		r.Errorf(n.At, "expected a name or a pattern such as en*, found %.40q", n.Text)
		return ""
	}
	return n.Value()
}

func (r reader) addDNS(to *resolver, servers, search *node) {
	for _, n := range r.words(servers) {
		if ip := r.ip(n); ip.IsValid() {
			to.servers = append(to.servers, ip)
		}
	}
	for _, n := range r.words(search) {
		if domain := r.Text(n); len(domain) > 253 || !madeOf(strings.TrimPrefix(domain, "~"), "._-") {
			r.Errorf(n.At, "expected a domain, found %.60q", domain)
		} else if domain != "" {
			to.search = append(to.search, domain)
		}
	}
}

// finish checks what holds in every format, and returns the Config.
func (r reader) finish() *Config {
	named := map[string]bool{}
	for _, l := range r.config.links {
		if l.name != "" && named[l.name] {
			r.Errorf(l.at, "two interfaces are named %s", l.name)
		}
		named[l.name] = true
		if l.master != nil && l.addressed() {
			r.checkAddressedMember(l)
		}
		r.fitParent(l)
	}
	r.checkLoops()
	return r.config
}

// checkAddressedMember lets a member's addresses pass, as cloud-init does, unless the node would have no others.
func (r reader) checkAddressedMember(l *link) {
	isReachable := slices.ContainsFunc(r.config.links, func(other *link) bool { return other.master == nil && other.addressed() })
	switch {
	case !isReachable:
		r.Errorf(l.at, "%s is a member of %s, so it cannot have addresses; give them to %[2]s", l.id, l.master.id)
	case l.master.kind == bridge:
		r.Warnf(l.at, "%s is a member of %s, which takes its traffic; give the addresses to %[2]s", l.id, l.master.id)
	default: // networkd would skip them
		r.Warnf(l.at, "the addresses of %s have no effect: it is a member of %s", l.id, l.master.id)
		l.dhcp4, l.dhcp6, l.addresses, l.routes = false, false, nil, nil
	}
}

// fitParent makes a VLAN's parent carry its MTU, which the kernel would refuse otherwise.
func (r reader) fitParent(l *link) {
	const defaultMTU = 1500
	switch {
	case l.parent == nil:
	case l.parent.mtu == 0 && l.mtu > defaultMTU:
		l.parent.mtu = l.mtu
		r.fitParent(l.parent)
	case l.parent.mtu != 0 && l.mtu > l.parent.mtu:
		r.Warnf(l.at, "the MTU of %s has no effect: it exceeds that of %s", l.id, l.parent.id)
	}
}

// checkLoops removes links from the bottom up. Those that remain stand on each other.
func (r reader) checkLoops() {
	rest := slices.Clone(r.config.links)
	for len(rest) > 0 {
		carried := map[*link]bool{}
		for _, l := range rest {
			carried[l.master] = true
			carried[l] = carried[l] || slices.Contains(rest, l.parent)
		}
		before := len(rest)
		rest = slices.DeleteFunc(rest, func(l *link) bool { return !carried[l] })
		if len(rest) == before {
			r.Errorf(rest[0].at, "%s is built on itself, through its members or its VLAN's link", rest[0].id)
			return
		}
	}
}
