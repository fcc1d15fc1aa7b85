package ip

import (
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

func (t *tool) route(w *words) error {
	return t.run(w, "route", []command{
		{"list", (*tool).routeShow}, {"lst", (*tool).routeShow}, {"show", (*tool).routeShow},
		{"add", (*tool).routeAdd}, {"append", (*tool).routeAppend}, {"change", (*tool).routeChange}, {"chg", (*tool).routeChange},
		{"replace", (*tool).routeReplace}, {"delete", (*tool).routeDelete}, {"get", (*tool).routeGet}, {"flush", (*tool).routeFlush},
	})
}

// A route is one answer to RTM_GETROUTE; its fields are those of struct rtmsg.
type route struct {
	netx.Message
	family, bits, sourceBits, tos, table, protocol, scope, kind int
	flags                                                       uint32
}

func newRoute(m netx.Message) route {
	h := m.Header
	r := route{m, int(h[0]), int(h[1]), int(h[2]), int(h[3]), int(h[4]), int(h[5]), int(h[6]), int(h[7]), binary.NativeEndian.Uint32(h[8:])}
	if m.Attrs.Has(unix.RTA_TABLE) {
		r.table = int(m.Attrs.Uint(unix.RTA_TABLE))
	}
	return r
}

// destination of the default route is the whole address space.
func (r route) destination() netip.Prefix {
	addr := r.Attrs.Addr(unix.RTA_DST)
	if !addr.IsValid() {
		addr = netip.IPv4Unspecified()
		if r.family == unix.AF_INET6 {
			addr = netip.IPv6Unspecified()
		}
	}
	return netip.PrefixFrom(addr, r.bits)
}

// A routeFilter says which routes to show. What it fixes is not printed again.
type routeFilter struct {
	device, table, protocol, scope, kind int // -1: any
	exact, root, match                   netip.Prefix
	via                                  netip.Addr
}

func (f routeFilter) matches(r route) bool {
	to := r.destination()
	within := func(outer, inner netip.Prefix) bool {
		return outer.Bits() <= inner.Bits() && outer.Masked().Contains(inner.Addr())
	}
	return (f.device < 0 || f.device == int(r.Attrs.Uint(unix.RTA_OIF))) &&
		(f.table < 0 || f.table == r.table) &&
		(f.protocol < 0 || f.protocol == r.protocol) &&
		(f.scope < 0 || f.scope == r.scope) &&
		(f.kind < 0 || f.kind == r.kind) &&
		(!f.exact.IsValid() || f.exact == to) &&
		(!f.root.IsValid() || within(f.root, to)) &&
		(!f.match.IsValid() || within(to, f.match)) &&
		(!f.via.IsValid() || f.via == r.Attrs.Addr(unix.RTA_GATEWAY)) &&
		r.flags&unix.RTM_F_CLONED == 0
}

func (t *tool) routeFilter(w *words) (f routeFilter, err error) {
	f = routeFilter{device: -1, table: unix.RT_TABLE_MAIN, protocol: -1, scope: -1, kind: -1}
	prefix := func(to *netip.Prefix, word string) {
		if *to, err = parsePrefix(word, t.family); err == nil && t.family == unix.AF_UNSPEC && to.Addr().Is6() {
			t.family = unix.AF_INET6
		}
	}
	for word, ok := w.next(); ok && err == nil; word, ok = w.next() {
		switch word {
		case "dev", "oif":
			f.device, err = w.deviceIndex(word)
		case "table":
			if next, _ := w.peek(); next == "all" {
				w.next()
				f.table = -1
				continue
			}
			f.table, err = w.named(word, netx.Tables())
		case "proto", "protocol":
			f.protocol, err = w.named(word, netx.RouteProtocols())
		case "scope":
			f.scope, err = w.named(word, netx.Scopes())
		case "type":
			f.kind, err = w.named(word, netx.RouteTypes())
		case "via":
			ip, e := w.address(word)
			err = e
			f.via, _ = netip.AddrFromSlice(ip)
		case "root", "match", "exact", "to":
			next, e := w.value(word)
			if err = e; err == nil {
				prefix(map[string]*netip.Prefix{"root": &f.root, "match": &f.match, "exact": &f.exact, "to": &f.exact}[word], next)
			}
		default:
			prefix(&f.exact, word)
		}
	}
	return f, err
}

func (t *tool) readRoutes(f routeFilter) ([]route, error) {
	family := t.family
	if family == unix.AF_UNSPEC && f.table >= 0 {
		family = unix.AF_INET
	}
	messages, err := netx.Dump(unix.RTM_GETROUTE, &nl.RtMsg{RtMsg: unix.RtMsg{Family: uint8(family)}})
	if err != nil {
		return nil, cli.Cannot("read", "the routes", err)
	}
	return lists.Filter(lists.Map(messages, newRoute), f.matches), nil
}

func (t *tool) routeShow(w *words) error {
	filter, err := t.routeFilter(w)
	if err != nil {
		return err
	}
	routes, err := t.readRoutes(filter)
	if err != nil {
		return err
	}
	for _, r := range routes {
		t.records = append(t.records, t.routeRecord(r, filter))
	}
	return nil
}

// routeGet asks the kernel which way a packet would go.
func (t *tool) routeGet(w *words) error {
	var attrs []*nl.RtAttr
	question := &nl.RtMsg{}
	add := func(kind int, addr netip.Addr) {
		question.Family = unix.AF_INET
		if addr.Is6() {
			question.Family = unix.AF_INET6
		}
		attrs = append(attrs, nl.NewRtAttr(kind, addr.AsSlice()))
	}
	for word, ok := w.next(); ok; word, ok = w.next() {
		switch word {
		case "from":
			ip, err := w.address(word)
			if err != nil {
				return err
			}
			from, _ := netip.AddrFromSlice(ip)
			add(unix.RTA_SRC, from)
			question.Src_len = uint8(from.BitLen())
		case "oif", "dev", "iif":
			found, err := w.device(word)
			if err != nil {
				return err
			}
			kind := unix.RTA_OIF
			if word == "iif" {
				kind = unix.RTA_IIF
			}
			attrs = append(attrs, nl.NewRtAttr(kind, nl.Uint32Attr(uint32(found.Attrs().Index))))
		case "mark":
			mark, err := w.number(word)
			if err != nil {
				return err
			}
			attrs = append(attrs, nl.NewRtAttr(unix.RTA_MARK, nl.Uint32Attr(uint32(mark))))
		default:
			prefix, err := parsePrefix(word, t.family)
			if err != nil {
				return err
			}
			add(unix.RTA_DST, prefix.Addr())
			question.Dst_len = uint8(prefix.Bits())
		}
	}
	if question.Dst_len == 0 {
		return cli.Usagef("cannot get a route without an address, as in 'ip route get 192.0.2.1'")
	}
	question.Flags = unix.RTM_F_LOOKUP_TABLE
	answer, err := netx.Get(unix.RTM_GETROUTE, question, attrs...)
	if err != nil {
		return refused("find", "a route to it", err)
	}
	t.records = append(t.records, t.routeRecord(newRoute(answer), routeFilter{device: -1, table: -1, protocol: -1, scope: -1, kind: -1}))
	return nil
}
