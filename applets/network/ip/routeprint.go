package ip

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/netx"
)

// routeRecord prints a route. What the filter fixed goes without saying.
func (t *tool) routeRecord(r route, f routeFilter) *record {
	out := &record{}
	cloned := r.flags&unix.RTM_F_CLONED != 0
	if r.kind != unix.RTN_UNICAST || t.details {
		out.say("type", netx.RouteTypes().Of(r.kind), "%s ")
	}
	to := r.destination()
	switch {
	case r.bits == 0:
		out.say("dst", "default", "%s ")
	case r.bits == to.Addr().BitLen():
		out.say("dst", to.Addr().String(), "%s ")
	default:
		out.say("dst", to.String(), "%s ")
	}
	if from := r.Attrs.Addr(unix.RTA_SRC); from.IsValid() {
		text := from.String()
		if r.sourceBits != from.BitLen() {
			text = netip.PrefixFrom(from, r.sourceBits).String()
		}
		out.say("from", text, "from %s ")
	}
	if r.tos != 0 {
		out.say("tos", fmt.Sprintf("%#x", r.tos), "tos %s ")
	}
	if !f.via.IsValid() {
		t.gateway(&out.object, out, r.Attrs)
	}
	if device := int(r.Attrs.Uint(unix.RTA_OIF)); device != 0 && f.device < 0 {
		out.say("dev", t.linkName(device), "dev %s ")
	}
	if r.table != 0 && (r.table != unix.RT_TABLE_MAIN || t.details && f.table < 0) && f.table < 0 {
		out.say("table", netx.Tables().Of(r.table), "table %s ")
	}
	if !cloned {
		if (r.protocol != unix.RTPROT_BOOT || t.details) && f.protocol < 0 {
			out.say("protocol", netx.RouteProtocols().Of(r.protocol), "proto %s ")
		}
		if (r.scope != unix.RT_SCOPE_UNIVERSE || t.details) && f.scope < 0 {
			out.say("scope", netx.Scopes().Of(r.scope), "scope %s ")
		}
	}
	if source := r.Attrs.Addr(unix.RTA_PREFSRC); source.IsValid() {
		out.say("prefsrc", source.String(), "src %s ")
	}
	if r.Attrs.Has(unix.RTA_PRIORITY) {
		out.say("metric", r.Attrs.Uint(unix.RTA_PRIORITY), "metric %d ")
	}
	hopFlags(&out.object, out, r.flags)
	if r.Attrs.Has(unix.RTA_MARK) && r.Attrs.Uint(unix.RTA_MARK) != 0 {
		out.say("mark", r.Attrs.Uint(unix.RTA_MARK), "mark %d ")
	}
	if r.Attrs.Has(unix.RTA_UID) {
		out.say("uid", r.Attrs.Uint(unix.RTA_UID), "uid %d ")
	}
	if cloned && r.family == unix.AF_INET {
		routeCache(out, r.flags)
	}
	if times := r.Attrs[unix.RTA_CACHEINFO]; len(times) >= 12 {
		if expires := int32(binary.NativeEndian.Uint32(times[8:])); expires != 0 {
			out.say("expires", expires/100, "expires %dsec ")
		}
	}
	routeMetrics(out, r.Attrs.Nested(unix.RTA_METRICS))
	t.nexthops(out, r)
	if r.Attrs.Has(unix.RTA_PREF) {
		out.say("pref", netx.Names{{Number: 0, Name: "medium"}, {Number: 1, Name: "high"}, {Number: 3, Name: "low"}}.Of(int(r.Attrs.Uint(unix.RTA_PREF))), "pref %s")
	}
	return out
}

func (t *tool) gateway(o *object, out *record, attrs netx.Attrs) {
	if gateway := attrs.Addr(unix.RTA_GATEWAY); gateway.IsValid() {
		o.set("gateway", gateway.String())
		out.printf("via %s ", gateway)
	}
	// An IPv4 route through an IPv6 gateway: the family stands before the address.
	if via := attrs[unix.RTA_VIA]; len(via) > 2 {
		inner := netx.Attrs{unix.RTA_VIA: via[2:]}
		o.set("via", object{{"family", "inet6"}, {"host", inner.Addr(unix.RTA_VIA).String()}})
		out.printf("via inet6 %s ", inner.Addr(unix.RTA_VIA))
	}
}

func hopFlags(o *object, out *record, flags uint32) {
	names := []string{}
	for _, f := range []namedBit{
		{unix.RTNH_F_DEAD, "dead"}, {unix.RTNH_F_ONLINK, "onlink"}, {unix.RTNH_F_PERVASIVE, "pervasive"},
		{unix.RTNH_F_OFFLOAD, "offload"}, {unix.RTNH_F_LINKDOWN, "linkdown"}, {unix.RTNH_F_UNRESOLVED, "unresolved"},
	} {
		if flags&f.bit != 0 {
			names = append(names, f.name)
			out.printf("%s ", f.name)
		}
	}
	o.set("flags", names)
}

// routeCache prints how the kernel sees a route that it looked up (RTCF_*).
func routeCache(out *record, flags uint32) {
	names := []string{}
	for _, f := range []namedBit{
		{0x80000000, "local"}, {0x08000000, "reject"}, {0x20000000, "mc"}, {0x10000000, "brd"}, {0x02000000, "dst-nat"},
		{0x00800000, "src-nat"}, {0x00400000, "masq"}, {0x01000000, "dst-direct"}, {0x04000000, "src-direct"},
		{0x00040000, "redirected"}, {0x00020000, "redirect"}, {0x00010000, "fastroute"}, {0x00002000, "notify"}, {0x00001000, "tproxy"},
	} {
		if flags&f.bit != 0 && f.bit > 0xffff {
			names = append(names, f.name)
		}
	}
	out.set("cache", names)
	out.printf("\n    cache ")
	if len(names) > 0 {
		out.printf("<%s> ", strings.Join(names, ","))
	}
}

func routeMetrics(out *record, metrics netx.Attrs) {
	all := object{}
	locked := metrics.Uint(unix.RTAX_LOCK)
	for _, m := range []struct {
		kind uint16
		name string
	}{
		{unix.RTAX_MTU, "mtu"}, {unix.RTAX_WINDOW, "window"}, {unix.RTAX_RTT, "rtt"}, {unix.RTAX_RTTVAR, "rttvar"},
		{unix.RTAX_SSTHRESH, "ssthresh"}, {unix.RTAX_CWND, "cwnd"}, {unix.RTAX_ADVMSS, "advmss"},
		{unix.RTAX_REORDERING, "reordering"}, {unix.RTAX_HOPLIMIT, "hoplimit"}, {unix.RTAX_INITCWND, "initcwnd"},
		{unix.RTAX_RTO_MIN, "rto_min"}, {unix.RTAX_INITRWND, "initrwnd"}, {unix.RTAX_QUICKACK, "quickack"},
	} {
		if !metrics.Has(m.kind) || m.kind == unix.RTAX_HOPLIMIT && int32(metrics.Uint(m.kind)) == -1 {
			continue
		}
		all.set(m.name, metrics.Uint(m.kind))
		out.printf("%s ", m.name)
		if locked&(1<<m.kind) != 0 {
			out.printf("lock ")
		}
		out.printf("%d ", metrics.Uint(m.kind))
	}
	if len(all) > 0 {
		out.set("metrics", []object{all})
	}
}

// nexthops prints the ways of a multipath route; each begins with a struct rtnexthop.
func (t *tool) nexthops(out *record, r route) {
	const headerLen = 8
	hops := []object{}
	for rest := r.Attrs[unix.RTA_MULTIPATH]; len(rest) >= headerLen; {
		length := int(binary.NativeEndian.Uint16(rest))
		if length < headerLen || length > len(rest) {
			break
		}
		attrs, err := netx.ParseAttrs(rest[headerLen:length])
		if err != nil {
			break
		}
		hop := object{}
		out.printf("\n\tnexthop ")
		t.gateway(&hop, out, attrs)
		device := t.linkName(int(binary.NativeEndian.Uint32(rest[4:])))
		hop.set("dev", device)
		out.printf("dev %s ", device)
		if r.family != unix.AF_MPLS {
			weight := int(rest[3]) + 1
			hop.set("weight", weight)
			out.printf("weight %d ", weight)
		}
		hopFlags(&hop, out, uint32(rest[2]))
		hops = append(hops, hop)
		rest = rest[min((length+3)&^3, len(rest)):]
	}
	if len(hops) > 0 {
		out.set("nexthops", hops)
	}
}
