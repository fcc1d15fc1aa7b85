package ip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

type link struct {
	netx.Message
	index int
	flags uint32
}

func (l link) name() string { return l.Attrs.Text(unix.IFLA_IFNAME) }
func (l link) kind() string {
	return l.Attrs.Nested(unix.IFLA_LINKINFO).Text(nl.IFLA_INFO_KIND)
}

func (t *tool) link(w *words) error {
	return t.run(w, "link", []command{
		{"add", (*tool).linkAdd}, {"set", (*tool).linkSet}, {"change", (*tool).linkSet},
		{"show", (*tool).linkShow}, {"list", (*tool).linkShow}, {"lst", (*tool).linkShow},
		{"delete", (*tool).linkDelete}, {"property", (*tool).linkProperty},
	})
}

// readLinks returns all links in the kernel's order and remembers their names.
func (t *tool) readLinks() ([]link, error) {
	const withFunctions = 1 // RTEXT_FILTER_VF
	messages, err := netx.Dump(unix.RTM_GETLINK, nl.NewIfInfomsg(unix.AF_UNSPEC), nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(withFunctions)))
	if err != nil {
		return nil, cli.Cannot("read", "the links", err)
	}
	t.links = map[int]link{}
	var links []link
	for _, m := range messages {
		l := link{m, int(binary.NativeEndian.Uint32(m.Header[4:])), binary.NativeEndian.Uint32(m.Header[8:])}
		t.links[l.index] = l
		links = append(links, l)
	}
	return links, nil
}

// linkName returns the name for an index; a link that is gone is called if7.
func (t *tool) linkName(index int) string {
	if t.links == nil {
		_, _ = t.readLinks() // without the links, the index is the name
	}
	if l, ok := t.links[index]; ok {
		return l.name()
	}
	return fmt.Sprintf("if%d", index)
}

// device finds a link by name or alternative name.
func device(name string) (netlink.Link, error) {
	found, err := netlink.LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil, fmt.Errorf("cannot find device %q", name)
	}
	if err != nil {
		return nil, cli.Cannot("find device", name, err)
	}
	return found, nil
}

func (w *words) device(after string) (netlink.Link, error) {
	name, err := w.value(after)
	if err != nil {
		return nil, err
	}
	return device(name)
}

// deviceIndex reads the name of a device, and returns its index.
func (w *words) deviceIndex(after string) (int, error) {
	found, err := w.device(after)
	if err != nil {
		return 0, err
	}
	return found.Attrs().Index, nil
}

// A linkFilter says which links to show.
type linkFilter struct {
	index, master int
	up            bool
	kind          string
}

func (f linkFilter) match(l link) bool {
	return (f.index == 0 || f.index == l.index) &&
		(f.master == 0 || f.master == int(l.Attrs.Uint(unix.IFLA_MASTER))) &&
		(!f.up || l.flags&unix.IFF_UP != 0) &&
		(f.kind == "" || f.kind == l.kind())
}

// take reads one word of a filter. An unknown word names a device.
func (f *linkFilter) take(word string, w *words) (err error) {
	switch word {
	case "up":
		f.up = true
	case "type":
		f.kind, err = w.value(word)
	case "master":
		f.master, err = w.deviceIndex(word)
	case "dev":
		f.index, err = w.deviceIndex(word)
	default:
		return f.take("dev", &words{[]string{word}})
	}
	return err
}

func (t *tool) linkShow(w *words) error {
	var filter linkFilter
	for word, ok := w.next(); ok; word, ok = w.next() {
		if err := filter.take(word, w); err != nil {
			return err
		}
	}
	links, err := t.readLinks()
	if err != nil {
		return err
	}
	for _, l := range links {
		if !filter.match(l) {
			continue
		}
		r := &record{}
		t.records = append(t.records, r)
		if t.brief {
			t.linkBrief(r, l)
			r.say("address", address(l.Attrs[unix.IFLA_ADDRESS]), "%s ")
			r.say("flags", t.linkFlags(l), "")
			r.printf("<%s> ", strings.Join(t.linkFlags(l), ","))
			continue
		}
		t.linkLine(r, l, true, false)
		t.linkHardware(r, l)
		if alias := l.Attrs.Text(unix.IFLA_IFALIAS); alias != "" {
			r.say("ifalias", alias, "\n    alias %s")
		}
		if t.stats > 0 {
			t.linkStats(r, l)
		}
		linkAltNames(r, l)
	}
	return nil
}

// linkBrief prints name and state, in columns.
func (t *tool) linkBrief(r *record, l link) {
	lower := t.lowerLink(r, l)
	r.set("ifname", l.name())
	state := netx.LinkStates().Of(int(l.Attrs.Uint(unix.IFLA_OPERSTATE)))
	r.set("operstate", state)
	r.printf("%-16s %-14s ", l.name()+lower, state)
}

// lowerLink returns "@eth0" for a link that stands on another one.
func (t *tool) lowerLink(r *record, l link) string {
	if !l.Attrs.Has(unix.IFLA_LINK) {
		return ""
	}
	index := int(l.Attrs.Uint(unix.IFLA_LINK))
	switch {
	case index == 0:
		r.set("link", nil)
		return "@NONE"
	case l.Attrs.Has(unix.IFLA_LINK_NETNSID):
		r.set("link_index", index)
		return fmt.Sprintf("@if%d", index)
	}
	r.set("link", t.linkName(index))
	return "@" + t.linkName(index)
}

// linkLine prints the first line. The kernel tells the IPv6 side of a link less.
func (t *tool) linkLine(r *record, l link, mode, onlyIPv6 bool) {
	r.say("ifindex", l.index, "%d: ")
	lower := t.lowerLink(r, l)
	r.say("ifname", l.name(), "%s"+lower+": ")
	flags := t.linkFlags(l)
	r.set("flags", flags)
	r.printf("<%s> ", strings.Join(flags, ","))
	r.say("mtu", l.Attrs.Uint(unix.IFLA_MTU), "mtu %d ")
	if !onlyIPv6 {
		if qdisc := l.Attrs.Text(unix.IFLA_QDISC); qdisc != "" {
			r.say("qdisc", qdisc, "qdisc %s ")
		}
		if master := l.Attrs.Uint(unix.IFLA_MASTER); master != 0 {
			r.say("master", t.linkName(int(master)), "master %s ")
		}
	}
	r.say("operstate", netx.LinkStates().Of(int(l.Attrs.Uint(unix.IFLA_OPERSTATE))), "state %s ")
	if mode {
		r.say("linkmode", netx.Names{{Number: 0, Name: "DEFAULT"}, {Number: 1, Name: "DORMANT"}}.Of(int(l.Attrs.Uint(unix.IFLA_LINKMODE))), "mode %s ")
	}
	if !onlyIPv6 {
		r.say("group", netx.Names{{Number: 0, Name: "default"}}.Of(int(l.Attrs.Uint(unix.IFLA_GROUP))), "group %s ")
	}
	if length := l.Attrs.Uint(unix.IFLA_TXQLEN); length != 0 {
		r.say("txqlen", length, "qlen %d")
	}
}

func (t *tool) linkFlags(l link) []string {
	names := []string{}
	if l.flags&unix.IFF_UP != 0 && l.flags&unix.IFF_RUNNING == 0 {
		names = append(names, "NO-CARRIER")
	}
	rest := l.flags &^ unix.IFF_RUNNING
	for _, f := range []namedBit{
		{unix.IFF_LOOPBACK, "LOOPBACK"}, {unix.IFF_BROADCAST, "BROADCAST"}, {unix.IFF_POINTOPOINT, "POINTOPOINT"},
		{unix.IFF_MULTICAST, "MULTICAST"}, {unix.IFF_NOARP, "NOARP"}, {unix.IFF_ALLMULTI, "ALLMULTI"},
		{unix.IFF_PROMISC, "PROMISC"}, {unix.IFF_MASTER, "MASTER"}, {unix.IFF_SLAVE, "SLAVE"}, {unix.IFF_DEBUG, "DEBUG"},
		{unix.IFF_DYNAMIC, "DYNAMIC"}, {unix.IFF_AUTOMEDIA, "AUTOMEDIA"}, {unix.IFF_PORTSEL, "PORTSEL"},
		{unix.IFF_NOTRAILERS, "NOTRAILERS"}, {unix.IFF_UP, "UP"}, {unix.IFF_LOWER_UP, "LOWER_UP"},
		{unix.IFF_DORMANT, "DORMANT"}, {unix.IFF_ECHO, "ECHO"},
	} {
		if rest&f.bit != 0 {
			names = append(names, f.name)
			rest &^= f.bit
		}
	}
	if rest != 0 {
		names = append(names, fmt.Sprintf("%x", rest))
	}
	lower, ok := t.links[int(l.Attrs.Uint(unix.IFLA_LINK))]
	if ok && !l.Attrs.Has(unix.IFLA_LINK_NETNSID) && lower.flags&unix.IFF_UP == 0 {
		names = append(names, "M-DOWN")
	}
	return names
}

// linkHardware prints the second line: type and addresses.
func (t *tool) linkHardware(r *record, l link) {
	r.say("link_type", netx.LinkTypes().Of(int(binary.NativeEndian.Uint16(l.Header[2:]))), "\n    link/%s ")
	if own := l.Attrs[unix.IFLA_ADDRESS]; len(own) > 0 {
		r.say("address", address(own), "%s")
	}
	if other := l.Attrs[unix.IFLA_BROADCAST]; len(other) > 0 {
		if l.flags&unix.IFF_POINTOPOINT != 0 {
			r.set("link_pointtopoint", true)
			r.say("broadcast", address(other), " peer %s")
		} else {
			r.say("broadcast", address(other), " brd %s")
		}
	}
	if permanent := l.Attrs[unix.IFLA_PERM_ADDRESS]; len(permanent) > 0 && !slices.Equal(permanent, l.Attrs[unix.IFLA_ADDRESS]) {
		r.say("permaddr", address(permanent), " permaddr %s")
	}
	if l.Attrs.Has(unix.IFLA_LINK_NETNSID) {
		id := int(int32(l.Attrs.Uint(unix.IFLA_LINK_NETNSID)))
		r.set("link_netnsid", id)
		if name := namespaceWithID(id); name != "" {
			r.printf(" link-netns %s", name)
		} else {
			r.printf(" link-netnsid %d", id)
		}
	}
	if t.details {
		t.linkDetails(r, l)
	}
}

func linkAltNames(r *record, l link) {
	list, err := nl.ParseRouteAttr(l.Attrs[unix.IFLA_PROP_LIST])
	if err != nil || len(list) == 0 {
		return
	}
	names := []string{}
	for _, a := range list {
		if a.Attr.Type == unix.IFLA_ALT_IFNAME {
			names = append(names, nl.BytesToString(a.Value))
			r.printf("\n    altname %s", names[len(names)-1])
		}
	}
	r.set("altnames", names)
}

// address prints a hardware address; that of an IP tunnel is an IP address.
func address(b []byte) string {
	if len(b) == 4 {
		return net.IP(b).String()
	}
	return net.HardwareAddr(b).String()
}
