package ip

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

func (t *tool) routeAdd(w *words) error     { return t.routeModify(w, "add", netlink.RouteAdd) }
func (t *tool) routeAppend(w *words) error  { return t.routeModify(w, "append", netlink.RouteAppend) }
func (t *tool) routeChange(w *words) error  { return t.routeModify(w, "change", netlink.RouteChange) }
func (t *tool) routeReplace(w *words) error { return t.routeModify(w, "replace", netlink.RouteReplace) }
func (t *tool) routeDelete(w *words) error  { return t.routeModify(w, "delete", netlink.RouteDel) }

func (t *tool) routeModify(w *words, verb string, modify func(*netlink.Route) error) error {
	route := &netlink.Route{Scope: unix.RT_SCOPE_NOWHERE}
	var to netip.Prefix
	for word, ok := w.next(); ok; word, ok = w.next() {
		known, err := routeWord(route, word, w)
		if err != nil {
			return err
		}
		if known {
			continue
		}
		if kind, err := netx.RouteTypes().Number(word); err == nil && !to.IsValid() && route.Type == 0 && !isNumber(word) {
			route.Type = kind
			continue
		}
		if word == "to" {
			if word, err = w.value(word); err != nil {
				return err
			}
		}
		if to.IsValid() {
			return cli.Usagef("unexpected %q in a route", word)
		}
		if to, err = parsePrefix(word, t.family); err != nil {
			return err
		}
	}
	if !to.IsValid() {
		return cli.Usagef("cannot %s a route without a destination, as in 'ip route %s 192.0.2.0/24 via 198.51.100.1'", verb, verb)
	}
	// "default" takes the family of its gateway.
	if to.Bits() == 0 && (route.Gw != nil && route.Gw.To4() == nil) {
		to = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	route.Dst = ipNet(to)
	if route.Scope == unix.RT_SCOPE_NOWHERE {
		route.Scope = routeScope(route, to.Addr().Is6(), verb == "delete")
	}
	if route.Table == 0 && !slices.Contains([]int{0, unix.RTN_UNICAST, unix.RTN_BLACKHOLE, unix.RTN_UNREACHABLE, unix.RTN_PROHIBIT, unix.RTN_THROW}, route.Type) {
		route.Table = unix.RT_TABLE_LOCAL
	}
	return refused(verb+" route", to.String(), modify(route))
}

func isNumber(word string) bool { return word != "" && word[0] >= '0' && word[0] <= '9' }

// routeScope is what a route reaches when nobody says: an IPv4 route without a gateway
// ends at the link. To delete, any scope will do.
func routeScope(r *netlink.Route, ipv6, deleted bool) netlink.Scope {
	switch {
	case ipv6:
		return unix.RT_SCOPE_UNIVERSE
	case deleted:
		return unix.RT_SCOPE_NOWHERE
	case r.Type == unix.RTN_LOCAL || r.Type == unix.RTN_NAT:
		return unix.RT_SCOPE_HOST
	case r.Type == unix.RTN_BROADCAST || r.Type == unix.RTN_MULTICAST || r.Type == unix.RTN_ANYCAST:
		return unix.RT_SCOPE_LINK
	case (r.Type == 0 || r.Type == unix.RTN_UNICAST) && r.Gw == nil && r.Via == nil && len(r.MultiPath) == 0:
		return unix.RT_SCOPE_LINK
	}
	return unix.RT_SCOPE_UNIVERSE
}

// routeWord reads one setting of a route, or says that the word is none.
func routeWord(r *netlink.Route, word string, w *words) (known bool, err error) {
	numbers := map[string]*int{
		"metric": &r.Priority, "priority": &r.Priority, "preference": &r.Priority, "mtu": &r.MTU, "advmss": &r.AdvMSS,
		"window": &r.Window, "initcwnd": &r.InitCwnd, "initrwnd": &r.InitRwnd, "hoplimit": &r.Hoplimit, "quickack": &r.QuickACK,
	}
	if number, ok := numbers[word]; ok {
		if next, _ := w.peek(); word == "mtu" && next == "lock" {
			w.next()
			r.MTULock = true
		}
		*number, err = w.number(word)
		return true, err
	}
	switch word {
	case "via":
		err = setGateway(r, w)
	case "dev", "oif":
		r.LinkIndex, err = w.deviceIndex(word)
	case "src":
		r.Src, err = w.address(word)
	case "table":
		r.Table, err = w.named(word, netx.Tables())
	case "tos", "dsfield":
		r.Tos, err = w.number(word)
	case "proto", "protocol":
		var protocol int
		protocol, err = w.named(word, netx.RouteProtocols())
		r.Protocol = netlink.RouteProtocol(protocol)
	case "scope":
		var scope int
		scope, err = w.named(word, netx.Scopes())
		r.Scope = netlink.Scope(scope)
	case "onlink":
		r.Flags |= unix.RTNH_F_ONLINK
	case "nexthop":
		err = addNexthop(r, w)
	default:
		return false, nil
	}
	return true, err
}

// setGateway reads "via ADDRESS"; an IPv4 route may go "via inet6 ADDRESS".
func setGateway(r *netlink.Route, w *words) (err error) {
	next, _ := w.peek()
	if next != "inet6" {
		r.Gw, err = w.address("via")
		return err
	}
	w.next()
	gateway, err := w.address(next)
	r.Via = &netlink.Via{AddrFamily: unix.AF_INET6, Addr: gateway}
	return err
}

func addNexthop(r *netlink.Route, w *words) error {
	hop := &netlink.NexthopInfo{}
	for word, ok := w.peek(); ok && word != "nexthop"; word, ok = w.peek() {
		w.next()
		var err error
		switch word {
		case "via":
			hop.Gw, err = w.address(word)
		case "dev":
			hop.LinkIndex, err = w.deviceIndex(word)
		case "weight":
			hop.Hops, err = w.number(word)
			hop.Hops--
		case "onlink":
			hop.Flags |= unix.RTNH_F_ONLINK
		default:
			err = cli.Usagef("unexpected %q in a next hop", word)
		}
		if err != nil {
			return err
		}
	}
	r.MultiPath = append(r.MultiPath, hop)
	return nil
}

// routeFlush deletes what the words select.
func (t *tool) routeFlush(w *words) error {
	if _, ok := w.peek(); !ok {
		return cli.Usagef("cannot flush all routes at once: add a selector, as in 'ip route flush dev eth0'")
	}
	filter, err := t.routeFilter(w)
	if err != nil {
		return err
	}
	routes, err := t.readRoutes(filter)
	if err != nil {
		return err
	}
	for _, r := range routes {
		gone := &netlink.Route{
			Dst: ipNet(r.destination()), Table: r.table, Type: r.kind, Protocol: netlink.RouteProtocol(r.protocol), Tos: r.tos,
			Scope: netlink.Scope(r.scope), LinkIndex: int(r.Attrs.Uint(unix.RTA_OIF)), Priority: int(r.Attrs.Uint(unix.RTA_PRIORITY)),
		}
		if err := netlink.RouteDel(gone); err != nil && err != unix.ESRCH {
			return refused("delete route", r.destination().String(), err)
		}
	}
	return nil
}
