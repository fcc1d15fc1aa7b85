package ip

import (
	"encoding/binary"
	"net/netip"
	"path"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

// ifaProto is IFA_PROTO, which golang.org/x/sys does not have yet.
const ifaProto = 11

// forever is the lifetime of an address that does not expire.
const forever = 1<<32 - 1

func (t *tool) address(w *words) error {
	return t.run(w, "address", []command{
		{"add", (*tool).addressAdd}, {"change", (*tool).addressReplace}, {"replace", (*tool).addressReplace},
		{"delete", (*tool).addressDelete}, {"show", (*tool).addressShow}, {"list", (*tool).addressShow},
		{"lst", (*tool).addressShow}, {"flush", (*tool).addressFlush},
	})
}

// An addr is one address of a link.
type addr struct {
	netx.Message
	family, bits, scope, index int
	flags                      uint32
}

func readAddresses(family int) ([]addr, error) {
	if family == unix.AF_PACKET {
		return nil, nil
	}
	messages, err := netx.Dump(unix.RTM_GETADDR, nl.NewIfAddrmsg(family))
	if err != nil {
		return nil, cli.Cannot("read", "the addresses", err)
	}
	var all []addr
	for _, m := range messages {
		a := addr{m, int(m.Header[0]), int(m.Header[1]), int(m.Header[3]), int(binary.NativeEndian.Uint32(m.Header[4:])), uint32(m.Header[2])}
		if m.Attrs.Has(unix.IFA_FLAGS) {
			a.flags = uint32(m.Attrs.Uint(unix.IFA_FLAGS))
		}
		all = append(all, a)
	}
	return all, nil
}

// local is the link's own address. IPv6 names it IFA_ADDRESS when there is no peer.
func (a addr) local() netip.Addr {
	if local := a.Attrs.Addr(unix.IFA_LOCAL); local.IsValid() {
		return local
	}
	return a.Attrs.Addr(unix.IFA_ADDRESS)
}

// An addrFilter says which addresses to show, and of which links.
type addrFilter struct {
	linkFilter
	scope      int
	to         netip.Prefix
	label      string
	want, bits uint32 // flags&bits has to be want
}

func (f addrFilter) match(a addr) bool {
	label := a.Attrs.Text(unix.IFA_LABEL)
	labelled, _ := path.Match(f.label, label)
	return (f.scope < 0 || f.scope == a.scope) && a.flags&f.bits == f.want &&
		(!f.to.IsValid() || f.to.Contains(a.local())) &&
		(f.label == "" || labelled)
}

// selects says whether links without a matching address are left out.
func (f addrFilter) selects() bool {
	return f.scope >= 0 || f.to.IsValid() || f.label != "" || f.bits != 0
}

func (t *tool) addressFilter(w *words) (addrFilter, error) {
	f := addrFilter{scope: -1}
	bits := map[string]uint32{
		"secondary": unix.IFA_F_SECONDARY, "temporary": unix.IFA_F_SECONDARY, "permanent": unix.IFA_F_PERMANENT,
		"deprecated": unix.IFA_F_DEPRECATED, "tentative": unix.IFA_F_TENTATIVE, "dadfailed": unix.IFA_F_DADFAILED,
	}
	for word, ok := w.next(); ok; word, ok = w.next() {
		var err error
		name, not := strings.CutPrefix(word, "-")
		switch word {
		case "primary":
			name, not = "secondary", true
		case "dynamic":
			name, not = "permanent", true
		}
		if bit, ok := bits[name]; ok {
			f.bits |= bit
			if !not {
				f.want |= bit
			}
			continue
		}
		switch word {
		case "scope":
			f.scope, err = w.named(word, netx.Scopes())
		case "label":
			f.label, err = w.value(word)
		case "to":
			var to string
			if to, err = w.value(word); err == nil {
				f.to, err = parsePrefix(to, t.family)
				f.to = f.to.Masked()
			}
		default:
			err = f.take(word, w)
		}
		if err != nil {
			return f, err
		}
	}
	return f, nil
}

func (t *tool) addressShow(w *words) error {
	filter, err := t.addressFilter(w)
	if err != nil {
		return err
	}
	links, err := t.readLinks()
	if err != nil {
		return err
	}
	all, err := readAddresses(t.family)
	if err != nil {
		return err
	}
	anyFamily := t.family == unix.AF_UNSPEC || t.family == unix.AF_PACKET
	for _, l := range links {
		if !filter.linkFilter.match(l) {
			continue
		}
		var own []addr
		bare := true // without any address: iproute2 shows such a link whatever the addresses have to be
		for _, a := range all {
			if a.index == l.index {
				bare = false
				if filter.match(a) {
					own = append(own, a)
				}
			}
		}
		if len(own) == 0 && !(anyFamily && (bare && !filter.to.IsValid() || !filter.selects())) {
			continue
		}
		t.addressLink(l, own, filter)
	}
	return nil
}

// addressLink prints one link with its addresses.
func (t *tool) addressLink(l link, own []addr, filter addrFilter) {
	if t.oneline && !t.json && !t.brief && t.family != unix.AF_PACKET {
		for _, a := range own {
			r := &record{}
			r.printf("%d: %s    ", l.index, l.name())
			t.addressLine(r, a)
			t.records = append(t.records, r)
		}
		return
	}
	r := &record{}
	t.records = append(t.records, r)
	if t.brief {
		t.linkBrief(r, l)
	} else {
		t.linkLine(r, l, false, t.family == unix.AF_INET6)
		if t.details || (!filter.to.IsValid() && (t.family == unix.AF_UNSPEC || t.family == unix.AF_PACKET)) {
			t.linkHardware(r, l)
			linkAltNames(r, l)
		}
	}
	infos := []object{}
	for _, a := range own {
		line := &record{}
		if t.brief {
			t.addressPrefix(line, a)
			line.printf(" ")
		} else {
			line.printf("\n    ")
			t.addressLine(line, a)
		}
		infos = append(infos, line.object)
		r.text.WriteString(line.text.String())
	}
	r.set("addr_info", infos)
	if t.stats > 0 && !t.brief {
		t.linkStats(r, l)
	}
}

func (t *tool) addressPrefix(r *record, a addr) {
	r.say("local", a.local().String(), "%s")
	if peer := a.Attrs.Addr(unix.IFA_ADDRESS); peer.IsValid() && peer != a.local() {
		r.say("address", peer.String(), " peer %s")
	}
	r.say("prefixlen", a.bits, "/%d")
}

// addressLine prints an address and its lifetime, each on a line of its own.
func (t *tool) addressLine(r *record, a addr) {
	r.say("family", netx.Names{{Number: unix.AF_INET, Name: "inet"}, {Number: unix.AF_INET6, Name: "inet6"}}.Of(a.family), "%s ")
	t.addressPrefix(r, a)
	r.printf(" ")
	if metric := a.Attrs.Uint(unix.IFA_RT_PRIORITY); metric != 0 {
		r.say("metric", metric, "metric %d ")
	}
	if broadcast := a.Attrs.Addr(unix.IFA_BROADCAST); broadcast.IsValid() {
		r.say("broadcast", broadcast.String(), "brd %s ")
	}
	r.say("scope", netx.Scopes().Of(a.scope), "scope %s ")
	addressFlags(r, a)
	if protocol := a.Attrs.Uint(ifaProto); protocol != 0 {
		r.say("protocol", netx.AddressProtocols().Of(int(protocol)), "proto %s ")
	}
	if label := a.Attrs.Text(unix.IFA_LABEL); label != "" {
		r.say("label", label, "%s")
	}
	valid, preferred := uint32(forever), uint32(forever)
	if times := a.Attrs[unix.IFA_CACHEINFO]; len(times) >= 8 {
		preferred, valid = binary.NativeEndian.Uint32(times), binary.NativeEndian.Uint32(times[4:])
	}
	r.printf("\n       ")
	lifetime(r, "valid_life_time", "valid_lft ", valid)
	lifetime(r, "preferred_life_time", " preferred_lft ", preferred)
}

func lifetime(r *record, key, word string, seconds uint32) {
	if seconds == forever {
		r.say(key, seconds, word+"forever")
		return
	}
	r.say(key, seconds, word+"%dsec")
}

func addressFlags(r *record, a addr) {
	second := "secondary"
	if a.family == unix.AF_INET6 {
		second = "temporary"
	}
	for _, f := range []namedBit{
		{unix.IFA_F_SECONDARY, second}, {unix.IFA_F_NODAD, "nodad"}, {unix.IFA_F_OPTIMISTIC, "optimistic"},
		{unix.IFA_F_DADFAILED, "dadfailed"}, {unix.IFA_F_HOMEADDRESS, "home"}, {unix.IFA_F_DEPRECATED, "deprecated"},
		{unix.IFA_F_TENTATIVE, "tentative"}, {unix.IFA_F_PERMANENT, "dynamic"}, {unix.IFA_F_MANAGETEMPADDR, "mngtmpaddr"},
		{unix.IFA_F_NOPREFIXROUTE, "noprefixroute"}, {unix.IFA_F_MCAUTOJOIN, "autojoin"}, {unix.IFA_F_STABLE_PRIVACY, "stable-privacy"},
	} {
		// Permanent is what goes without saying; its absence is called dynamic.
		if (a.flags&f.bit != 0) != (f.bit == unix.IFA_F_PERMANENT) {
			r.say(f.name, true, f.name+" ")
		}
	}
}
