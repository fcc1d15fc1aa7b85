package ip

import (
	"encoding/binary"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

func (t *tool) neighbour(w *words) error {
	changing := func(verb string, change func(*netlink.Neigh) error) func(*tool, *words) error {
		return func(t *tool, w *words) error { return t.neighbourChange(w, verb, change) }
	}
	replace := changing("replace", netlink.NeighSet)
	return t.run(w, "neighbour", []command{
		{"add", changing("add", netlink.NeighAdd)}, {"change", replace}, {"chg", replace}, {"replace", replace},
		{"delete", changing("delete", netlink.NeighDel)}, {"show", (*tool).neighbourShow}, {"list", (*tool).neighbourShow},
		{"lst", (*tool).neighbourShow}, {"flush", (*tool).neighbourFlush},
	})
}

// A neighbour is one answer to RTM_GETNEIGH; its fields are those of struct ndmsg.
type neighbour struct {
	netx.Message
	index, state int
	flags        uint8
}

type neighbourFilter struct {
	device, state int
	proxy         bool
	to            netip.Prefix
}

func (t *tool) neighbourFilter(w *words) (neighbourFilter, error) {
	f := neighbourFilter{state: 0xff &^ netlink.NUD_NOARP}
	states := 0
	for word, ok := w.next(); ok; word, ok = w.next() {
		var err error
		switch word {
		case "dev":
			f.device, err = w.deviceIndex(word)
		case "nud":
			var state int
			state, err = w.state()
			states |= state
		case "proxy":
			f.proxy = true
		default:
			if word == "to" {
				word, err = w.value(word)
			}
			if err == nil {
				f.to, err = parsePrefix(word, t.family)
			}
		}
		if err != nil {
			return f, err
		}
	}
	if states != 0 {
		f.state = states
	}
	return f, nil
}

func (w *words) state() (int, error) {
	word, err := w.value("nud")
	if err != nil {
		return 0, err
	}
	if word == "all" {
		return 0xff, nil
	}
	state, err := netx.NeighbourStates().Number(strings.ToUpper(word))
	if err != nil {
		return 0, cli.Usagef("unknown neighbour state %q", word)
	}
	return state, nil
}

func (t *tool) readNeighbours(f neighbourFilter) ([]neighbour, error) {
	question := &netlink.Ndmsg{Family: uint8(t.family)}
	if f.proxy {
		question.Flags = netlink.NTF_PROXY
	}
	messages, err := netx.Dump(unix.RTM_GETNEIGH, question)
	if err != nil {
		return nil, cli.Cannot("read", "the neighbours", err)
	}
	var all []neighbour
	for _, m := range messages {
		n := neighbour{m, int(binary.NativeEndian.Uint32(m.Header[4:])), int(binary.NativeEndian.Uint16(m.Header[8:])), m.Header[10]}
		family := m.Header[0]
		if (family != unix.AF_INET && family != unix.AF_INET6) || f.device != 0 && f.device != n.index ||
			!f.proxy && n.state&f.state == 0 || f.proxy && n.flags&netlink.NTF_PROXY == 0 ||
			f.to.IsValid() && !f.to.Masked().Contains(m.Attrs.Addr(netlink.NDA_DST)) {
			continue
		}
		all = append(all, n)
	}
	return all, nil
}

func (t *tool) neighbourShow(w *words) error {
	filter, err := t.neighbourFilter(w)
	if err != nil {
		return err
	}
	all, err := t.readNeighbours(filter)
	if err != nil {
		return err
	}
	for _, n := range all {
		t.records = append(t.records, t.neighbourRecord(n, filter))
	}
	return nil
}

func (t *tool) neighbourRecord(n neighbour, f neighbourFilter) *record {
	r := &record{}
	hardware := n.Attrs[netlink.NDA_LLADDR]
	if t.brief {
		r.say("dst", n.Attrs.Addr(netlink.NDA_DST).String(), "%-39s ")
		r.say("dev", t.linkName(n.index), "%-16s ")
		if hardware != nil {
			r.say("lladdr", address(hardware), "%s")
		}
		return r
	}
	r.say("dst", n.Attrs.Addr(netlink.NDA_DST).String(), "%s ")
	if f.device == 0 {
		r.say("dev", t.linkName(n.index), "dev %s ")
	}
	if hardware != nil {
		r.say("lladdr", address(hardware), "lladdr %s ")
	}
	for _, flag := range []namedBit{{netlink.NTF_ROUTER, "router"}, {netlink.NTF_PROXY, "proxy"}, {netlink.NTF_EXT_LEARNED, "extern_learn"}} {
		if uint32(n.flags)&flag.bit != 0 {
			r.say(flag.name, nil, flag.name+" ")
		}
	}
	if times := n.Attrs[netlink.NDA_CACHEINFO]; t.stats > 0 && len(times) >= 16 {
		const ticks = 100 // a second
		r.say("used", binary.NativeEndian.Uint32(times[4:])/ticks, " used %d/")
		r.say("confirmed", binary.NativeEndian.Uint32(times)/ticks, "%d/")
		r.say("updated", binary.NativeEndian.Uint32(times[8:])/ticks, "%d")
		r.say("probes", n.Attrs.Uint(netlink.NDA_PROBES), "probes %d ")
	}
	states := []string{}
	for _, s := range netx.NeighbourStates() {
		if n.state&s.Number != 0 {
			states = append(states, s.Name)
			r.printf("%s ", s.Name)
		}
	}
	if len(states) > 0 {
		r.set("state", states)
	}
	return r
}

func (t *tool) neighbourChange(w *words, verb string, change func(*netlink.Neigh) error) error {
	n := &netlink.Neigh{State: netlink.NUD_PERMANENT}
	for word, ok := w.next(); ok; word, ok = w.next() {
		var err error
		switch word {
		case "dev":
			n.LinkIndex, err = w.deviceIndex(word)
		case "lladdr":
			n.HardwareAddr, err = w.hardware(word)
		case "nud":
			n.State, err = w.state()
		case "router":
			n.Flags |= netlink.NTF_ROUTER
		default:
			if word == "proxy" {
				n.Flags |= netlink.NTF_PROXY
			}
			if word == "proxy" || word == "to" {
				word, err = w.value(word)
			}
			if err == nil {
				n.IP, err = (&words{[]string{word}}).address("neighbour")
			}
		}
		if err != nil {
			return err
		}
	}
	if n.IP == nil || n.LinkIndex == 0 {
		return cli.Usagef("cannot %s a neighbour without address and device, as in 'ip neigh %s 192.0.2.1 lladdr 02:00:00:00:00:01 dev eth0'", verb, verb)
	}
	return refused(verb+" neighbour", n.IP.String(), change(n))
}

func (t *tool) neighbourFlush(w *words) error {
	if _, ok := w.peek(); !ok {
		return cli.Usagef("cannot flush all neighbours at once: add a selector, as in 'ip neigh flush dev eth0'")
	}
	filter, err := t.neighbourFilter(w)
	if err != nil {
		return err
	}
	all, err := t.readNeighbours(filter)
	if err != nil {
		return err
	}
	for _, n := range all {
		// As iproute2 does, permanent entries stay unless they are asked for.
		if n.state&netlink.NUD_PERMANENT != 0 && filter.state == 0xff&^netlink.NUD_NOARP {
			continue
		}
		addr := n.Attrs.Addr(netlink.NDA_DST)
		if err := netlink.NeighDel(&netlink.Neigh{LinkIndex: n.index, IP: addr.AsSlice(), Flags: int(n.flags)}); err != nil && err != unix.ENOENT {
			return refused("delete neighbour", addr.String(), err)
		}
	}
	return nil
}
