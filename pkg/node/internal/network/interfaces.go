package network

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// FromInterfaces reads the part of Debian's interfaces(5) that platforms write: cards with DHCP
// or static addresses. start is the position of the text's first line.
func FromInterfaces(start document.Position, text string, report *document.Report) *Config {
	r := newReader(report)
	var stanzas []*node // maps of options, named by their iface line
	at := start
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		here := &node{At: at, Kind: document.Map}
		at.Line++
		switch {
		case len(words) == 0 || words[0][0] == '#' || words[0] == "auto" || words[0] == "allow-hotplug":
		case words[0] == "iface" && len(words) == 4 && len(stanzas) < maxLinks:
			here.Name = strings.Join(words[1:], " ")
			stanzas = append(stanzas, here)
		case words[0] == "iface" || len(stanzas) == 0:
			r.Errorf(here.At, "expected a line such as 'iface eth0 inet static', of at most %d", maxLinks)
		default:
			here.At.Key = cmp.Or(start.Key, "iface") + "." + words[0]
			stanzas[len(stanzas)-1].Set(strings.ReplaceAll(words[0], "_", "-"), here.NewScalar(strings.Join(words[1:], " ")))
		}
	}
	for _, stanza := range stanzas {
		r.stanza(stanza)
	}
	return r.finish()
}

func (r reader) stanza(n *node) {
	words := strings.Fields(n.Name)
	name, family, method := words[0], words[1], words[2]
	r.keys(n, "address", "netmask", "network", "broadcast", "gateway", "metric", "mtu", "hwaddress", "dns-nameservers", "dns-search")
	if method == "loopback" {
		r.addDNS(&r.config.dns, n.Get("dns-nameservers"), n.Get("dns-search"))
		return
	}
	name, _, _ = strings.Cut(name, ":") // eth0:1 is another address of eth0
	l := r.config.find(name)
	if l == nil {
		l = r.add(n.At, ethernet, name)
		l.match.name = r.name(n.NewScalar(name))
	}
	switch {
	case !slices.Contains([]string{"inet", "inet6"}, family), !slices.Contains([]string{"dhcp", "static", "auto", "manual"}, method):
		r.Errorf(n.At, "expected inet or inet6, and dhcp, static, auto or manual")
	case method == "static":
		r.addAddress(l, r.need(n, "address"), n.Get("netmask"))
	case method == "dhcp" && family == "inet":
		l.dhcp4 = true
	case method == "dhcp":
		l.dhcp6 = true
	}
	if mac := n.Get("hwaddress"); mac != nil { // platforms mean the card that has this address
		l.match = match{mac: r.mac(mac.NewScalar(strings.TrimPrefix(mac.Text, "ether ")))}
	}
	l.mtu = cmp.Or(r.mtu(n.Get("mtu")), l.mtu)
	l.addGateway(r.ip(n.Get("gateway")), r.metric(n.Get("metric"))...)
	r.addDNS(&l.dns, n.Get("dns-nameservers"), n.Get("dns-search"))
}
