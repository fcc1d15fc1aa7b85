package network

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// A Keyfile is a connection profile of NetworkManager; see nm-settings-keyfile(5).
type Keyfile struct {
	Name string
	Text string
	At   document.Position // where a config defines the file
}

// A profile is a keyfile with its link.
type profile struct {
	*link
	sections *node
}

// FromKeyfiles reads the profiles of cards, bonds, bridges and VLANs.
func FromKeyfiles(files []Keyfile, report *document.Report) *Config {
	r := newReader(report)
	var profiles []profile
	for _, f := range files {
		sections := r.parseKeyfile(f)
		if l := r.connection(f, sections); l != nil {
			profiles = append(profiles, profile{l, sections})
		}
	}
	for _, p := range profiles {
		r.relations(p, profiles)
	}
	for _, p := range profiles {
		r.parameters(p)
	}
	r.config.completeMetrics(keyfileMetrics, true)
	return r.finish()
}

// parseKeyfile returns a map of sections. A key without a value is absent from it.
func (r reader) parseKeyfile(f Keyfile) *node {
	root := &node{At: f.At, Kind: document.Map}
	root.At.Key = f.Name
	var section *node
	number := 0
	for line := range strings.Lines(f.Text) {
		number++
		here := root.NewMap()
		here.At.Key = fmt.Sprintf("%s:%d", f.Name, number)
		line = strings.TrimSpace(line)
		key, value, isSetting := strings.Cut(line, "=")
		switch {
		case number > document.MaxItems:
			r.Errorf(here.At, "more than %d lines", document.MaxItems)
			return root
		case line == "" || line[0] == '#':
		case line[0] == '[' && strings.HasSuffix(line, "]"):
			name := strings.TrimPrefix(line[1:len(line)-1], "802-3-")
			if root.Get(name) == nil {
				root.Set(name, here)
			}
			section = root.Get(name)
		case !isSetting || section == nil:
			r.Errorf(here.At, "expected [SECTION] or KEY=VALUE")
		case strings.Trim(value, "; ") != "":
			key = strings.TrimSpace(key)
			here.At.Key += fmt.Sprintf(": %.40s.%.40s", section.Name, key)
			section.Set(key, here.NewScalar(strings.TrimSpace(value)))
		}
	}
	return root
}

// connection defines the link of a profile. It returns nil if there is nothing to apply.
func (r reader) connection(f Keyfile, sections *node) *link {
	n := r.need(sections, "connection")
	// The second line has what only tells NetworkManager when to try, and for how long.
	if !r.keys(n, "id", "uuid", "type", "interface-name", "master", "controller", "slave-type", "port-type", "autoconnect",
		"autoconnect-priority", "autoconnect-retries", "autoconnect-slaves", "autoconnect-ports", "multi-connect", "timestamp", "wait-device-timeout") {
		return nil
	}
	if auto := n.Get("autoconnect"); auto != nil && boolean(r, auto) == "no" {
		r.Warnf(auto.At, "the profile is not applied: nothing could activate it later")
		return nil
	}
	given := r.need(n, "type")
	k := kind(strings.TrimPrefix(given.Value(), "802-3-"))
	own := string(k) // the section
	switch k {
	case "":
		return nil
	case "team": // NetworkManager has deprecated teams in favour of bonds
		k = bond
	case ethernet, bond, bridge, vlan:
	default:
		r.Errorf(given.At, "not supported: use ethernet, bond, bridge or vlan, or write a .netdev file to %s", Dir)
		return nil
	}
	r.keys(sections, "connection", "ipv4", "ipv6", own, "ethernet", "match", "bridge-port", "team-port", "user")
	name := r.name(n.Get("interface-name"))
	if k == vlan && name == "" {
		name = r.vlanName(sections.Get("vlan"))
	} else if k != ethernet {
		r.need(n, "interface-name")
	}
	l := r.add(sections.At, k, cmp.Or(name, f.Name))
	if k != ethernet {
		l.name = name
	}
	r.wired(l, name, sections)
	return l
}

func (r reader) vlanName(n *node) string {
	if name := n.Get("parent").Value() + "." + n.Get("id").Value(); validName(name) {
		return name
	}
	return "vlan" + between(0, 4094)(r, n.Get("id"))
}

// wired reads what selects a card, and its MAC address and MTU.
func (r reader) wired(l *link, name string, sections *node) {
	n, selector := sections.Get("ethernet"), sections.Get("match")
	r.keys(n, "mac-address", "cloned-mac-address", "mtu")
	r.keys(selector, "interface-name", "driver")
	l.mtu = r.mtu(n.Get("mtu"))
	if cloned := n.Get("cloned-mac-address"); !slices.Contains([]string{"permanent", "preserve"}, cloned.Value()) {
		l.mac = r.mac(cloned)
	}
	if l.kind != ethernet {
		return
	}
	l.match = match{name: name, mac: r.mac(n.Get("mac-address"))}
	if pattern := selector.Get("interface-name"); pattern != nil {
		l.match.name = r.glob(pattern.NewScalar(strings.TrimSuffix(pattern.Text, ";")))
	}
	l.match.driver = lists.Map(r.words(selector.Get("driver")), r.glob)
}

// relations reads a profile's controller and parent, and its addresses.
func (r reader) relations(p profile, all []profile) {
	find := func(n *node) *link {
		for _, other := range all {
			names := other.sections.Get("connection")
			if slices.Contains([]string{other.id, names.Get("uuid").Value(), names.Get("id").Value()}, n.Text) {
				return other.link
			}
		}
		return r.config.find(n.Text)
	}
	n := p.sections.Get("connection")
	if controller := cmp.Or(n.Get("controller"), n.Get("master")); controller == nil {
		r.ipv4(p.link, p.sections.Get("ipv4"))
		r.ipv6(p.link, p.sections.Get("ipv6"))
	} else if master := find(controller); master == nil {
		r.Errorf(controller.At, "no profile defines %.40q", controller.Text)
	} else { // NetworkManager drops the IP settings of a port too
		r.enslave(controller.At, p.link, master)
	}
	anyCard := p.kind == ethernet && p.match.String() == ""
	if anyCard && len(p.addresses) > 0 {
		p.match.name = "eth0" // an address is for one card
	}
	if p.kind != vlan {
		return
	}
	settings := r.need(p.sections, "vlan")
	if !r.keys(settings, "id", "parent", "flags") {
		return
	}
	if flags := settings.Get("flags"); flags != nil {
		oneOf("0", "1")(r, flags) // the kernel's default, which NetworkManager writes either way
	}
	p.vlanID = r.number(r.need(settings, "id"), 0, 4094)
	parent := r.need(settings, "parent")
	if parent == nil {
		return
	}
	p.parent = find(parent)
	if p.parent == nil { // a card without a profile has DHCP
		p.parent = r.add(parent.At, ethernet, parent.Text)
		p.parent.match.name, p.parent.dhcp4 = r.name(parent), true
	}
}

// parameters reads the sections of bonds and bridges, whose members are known by now.
func (r reader) parameters(p profile) {
	port := []option{{"path-cost", "Cost", between(1, 65535)}, {"priority", "Priority", between(0, 63)}, {"hairpin-mode", "HairPin", boolean}}
	p.settings = append(p.settings, r.settings(p.sections.Get("bridge-port"), portSection, port)...)
	if given := p.sections.Get("team-port"); !given.Empty() {
		r.Warnf(given.At, "has no effect: the team becomes a bond, whose members are equal")
	}
	switch p.kind {
	case bond:
		p.set("Bond", "MIIMonitorSec", "100ms") // NetworkManager's default
		if arp := p.sections.Get("bond").Get("arp_interval"); arp != nil && arp.Text != "0" {
			p.set("Bond", "MIIMonitorSec", "0ms")
		}
		r.bondParameters(p.link, p.sections.Get("bond"))
		r.team(p.link, p.sections.Get("team"))
	case bridge:
		n := p.sections.Get("bridge")
		p.set("Bridge", "STP", "yes") // NetworkManager's default
		p.settings = append(p.settings, r.settings(n, "Bridge", bridgeOptions(), "mac-address")...)
		if mac := r.mac(n.Get("mac-address")); mac != nil {
			p.mac = mac
		}
	}
}

// team reads teamd's JSON, if it asks for no more than a bond's mode.
func (r reader) team(l *link, n *node) {
	if !r.keys(n, "config") || n.Get("config") == nil {
		return
	}
	given := n.Get("config")
	var problems document.Report
	inner := reader{Report: &problems}
	root := document.Parse("", []byte(given.Text), &problems)
	inner.keys(root, "runner", "link_watch")
	inner.keys(root.Get("runner"), "name")
	inner.keys(root.Get("link_watch"), "name")
	modes := map[string]string{"": "balance-rr", "roundrobin": "balance-rr", "activebackup": "active-backup", "broadcast": "broadcast", "lacp": "802.3ad"}
	mode := modes[root.Get("runner").Get("name").Value()]
	watch := cmp.Or(root.Get("link_watch").Get("name").Value(), "ethtool")
	if problems.Failed() || mode == "" || watch != "ethtool" {
		r.Errorf(given.At, "not supported: these settings of a team; use a bond")
	}
	l.set("Bond", "Mode", mode)
}
