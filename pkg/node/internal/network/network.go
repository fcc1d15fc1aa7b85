// Package network translates descriptions of a node's network into files for
// systemd-networkd. Each format has a reader that fills one model, Config, and reports what it
// cannot express; Config.Files renders the model. Only LocalCards does I/O.
// See docs/adr/0034-platform-network.md.
package network

import (
	"net"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// Dir is where systemd-networkd reads a node's own files.
const Dir = "/etc/systemd/network/"

// maxLinks bounds a description. Searches among links are linear.
const maxLinks = 512

// A Config describes a network. It is valid only if reading it reported no error. Cards that it
// does not mention keep the image's default, DHCP.
type Config struct {
	links []*link
	dns   resolver // for all links
}

// A kind is a type of link, spelled as in Kind= of systemd.netdev(5).
type kind string

const (
	ethernet kind = "ethernet"
	bond     kind = "bond"
	bridge   kind = "bridge"
	vlan     kind = "vlan"
)

type link struct {
	at   document.Position
	kind kind
	id   string // by which other links of the description refer to this one
	// name is the name of the interface. For a card it is a new name, and may be empty.
	name  string
	match match            // of a card
	mac   net.HardwareAddr // to assign
	mtu   int
	// optional means that the card may be absent, and that the boot does not wait for the link.
	optional bool
	manual   bool // stays down until somebody brings it up

	dhcp4, dhcp6 bool
	noRA         bool // ignore IPv6 router advertisements
	noLinkLocal  bool // no IPv6 link-local address
	linkLocal4   bool
	addresses    []address
	routes       []route
	rules        [][]setting // routing policy
	dns          resolver
	settings     []setting // the rest, which readers have checked and nothing else looks at

	master *link // the bond or bridge that this link is a member of
	parent *link // of a VLAN
	vlanID int
}

// A match selects cards. Its zero value selects all.
type match struct {
	name   string   // a glob
	driver []string // globs
	mac    net.HardwareAddr
}

type resolver struct {
	servers []netip.Addr
	search  []string
}

type address struct {
	netip.Prefix // with its host bits
	settings     []setting
}

type route struct {
	to       netip.Prefix
	via      netip.Addr // not valid for a route without a gateway
	onLink   bool       // set by Files too, if via is in none of the link's subnets
	settings []setting
}

// A setting is one line of a networkd file.
type setting struct{ section, key, value string }

// Addresses returns the static addresses in the order of the description.
func (c *Config) Addresses() (list []netip.Addr) {
	for _, l := range c.links {
		for _, a := range l.addresses {
			list = append(list, a.Addr())
		}
	}
	return list
}

func (c *Config) find(id string) *link {
	return lists.First(c.links, func(l *link) bool { return l.id == id })
}

func (l *link) addressed() bool { return l.dhcp4 || l.dhcp6 || len(l.addresses) > 0 }

// reaches reports whether an address is in one of the link's static subnets.
func (l *link) reaches(ip netip.Addr) bool {
	return slices.ContainsFunc(l.addresses, func(a address) bool { return a.Contains(ip) })
}

func (l *link) set(section, key, value string) {
	l.settings = append(l.settings, setting{section, key, value})
}

// addGateway adds a default route, unless the gateway is absent.
func (l *link) addGateway(via netip.Addr, settings ...setting) {
	if via.IsValid() && !via.IsUnspecified() {
		l.routes = append(l.routes, route{to: everywhere(via), via: via, settings: settings})
	}
}

// everywhere returns the destination of a default route in the family of an address.
func everywhere(like netip.Addr) netip.Prefix { return netip.PrefixFrom(like, 0).Masked() }
