package network

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// An option is a key that becomes one setting.
type option struct {
	names string // its spellings in the formats, with hyphens, separated by spaces
	key   string // networkd's
	value converter
}

// A converter checks a value and returns it as networkd spells it.
type converter func(reader, *node) string

func boolean(r reader, n *node) string { return yesNo(r.Bool(n)) }

func yesNo(on bool) string {
	if on {
		return "yes"
	}
	return "no"
}

func between(least, most int) converter {
	return func(r reader, n *node) string { return strconv.Itoa(r.number(n, least, most)) }
}

func unsigned(r reader, n *node) string { return between(0, math.MaxUint32)(r, n) }

func oneOf(values ...string) converter {
	return func(r reader, n *node) string {
		if !slices.Contains(values, r.Text(n)) {
			r.Errorf(n.At, "expected one of %s, found %.40q", strings.Join(values, ", "), n.Text)
			return ""
		}
		return n.Text
	}
}

// numbered is oneOf that also takes a value's index, as the bonding driver does.
func numbered(values ...string) converter {
	return func(r reader, n *node) string {
		if i, err := strconv.Atoi(n.Value()); err == nil && i >= 0 && i < len(values) {
			return values[i]
		}
		return oneOf(values...)(r, n)
	}
}

// duration reads a time, which has a default unit.
func duration(unit string) converter {
	return func(r reader, n *node) string {
		text := r.Text(n)
		if strings.Trim(text, "0123456789.") == "" {
			text += unit
		}
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 {
			r.Errorf(n.At, "expected a time such as 100ms or 2s, found %.40q", n.Text)
		}
		return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
	}
}

func oneIP(r reader, n *node) string {
	if r.Text(n) == "" {
		r.Errorf(n.At, "expected an IP address")
	}
	return r.ip(n).String()
}

func manyIPs(r reader, n *node) string {
	list := lists.Map(r.words(n), func(word *node) string { return oneIP(r, word) })
	return strings.Join(list, " ")
}

func subnet(r reader, n *node) string { return r.destination(n, nil).String() }

func macAddress(r reader, n *node) string { return r.mac(n).String() }

func dnsName(r reader, n *node) string {
	if text := r.Text(n); text == "" || len(text) > 253 || !madeOf(text, ".-") {
		r.Errorf(n.At, "expected a host name, found %.60q", text)
		return ""
	}
	return n.Text
}

// arpValidation also takes the boolean of cloud-init's schema.
func arpValidation(r reader, n *node) string {
	switch n.Value() {
	case "true":
		return "active"
	case "false":
		return "none"
	}
	return numbered("none", "active", "backup", "all")(r, n)
}

// bondOptions has the names of the kernel's bonding driver, then netplan's.
func bondOptions() []option {
	return []option{
		{"mode", "Mode", numbered("balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb")},
		{"miimon mii-monitor-interval", "MIIMonitorSec", duration("ms")},
		{"updelay up-delay", "UpDelaySec", duration("ms")},
		{"downdelay down-delay", "DownDelaySec", duration("ms")},
		{"peer-notif-delay", "PeerNotifyDelaySec", duration("ms")},
		{"lacp-rate", "LACPTransmitRate", numbered("slow", "fast")},
		{"xmit-hash-policy transmit-hash-policy", "TransmitHashPolicy", numbered("layer2", "layer3+4", "layer2+3", "encap2+3", "encap3+4")},
		{"min-links", "MinLinks", unsigned},
		{"ad-select", "AdSelect", numbered("stable", "bandwidth", "count")},
		{"ad-actor-sys-prio", "AdActorSystemPriority", between(1, 65535)},
		{"ad-actor-system", "AdActorSystem", macAddress},
		{"ad-user-port-key", "AdUserPortKey", between(0, 1023)},
		{"all-slaves-active all-members-active", "AllSlavesActive", boolean},
		{"arp-interval", "ARPIntervalSec", duration("ms")},
		{"arp-ip-target arp-ip-targets", "ARPIPTargets", manyIPs},
		{"arp-validate", "ARPValidate", arpValidation},
		{"arp-all-targets", "ARPAllTargets", numbered("any", "all")},
		{"fail-over-mac fail-over-mac-policy", "FailOverMACPolicy", numbered("none", "active", "follow")},
		{"num-grat-arp num-unsol-na gratuitous-arp gratuitious-arp", "GratuitousARP", between(0, 255)},
		{"packets-per-slave packets-per-member", "PacketsPerSlave", between(0, 65535)},
		{"primary-reselect primary-reselect-policy", "PrimaryReselectPolicy", numbered("always", "better", "failure")},
		{"resend-igmp", "ResendIGMP", between(0, 255)},
		{"lp-interval learn-packet-interval", "LearnPacketIntervalSec", duration("s")},
		{"tlb-dynamic-lb", "DynamicTransmitLoadBalancing", boolean},
	}
}

// bridgeOptions has the names of netplan and NetworkManager, then ifupdown's.
func bridgeOptions() []option {
	return []option{
		{"stp", "STP", boolean},
		{"priority bridgeprio", "Priority", between(0, 65535)},
		{"forward-delay fd", "ForwardDelaySec", duration("s")},
		{"hello-time hello", "HelloTimeSec", duration("s")},
		{"max-age maxage", "MaxAgeSec", duration("s")},
		{"ageing-time aging-time ageing", "AgeingTimeSec", duration("s")},
		{"multicast-snooping", "MulticastSnooping", boolean},
	}
}

func offloadOptions() []option {
	return []option{
		{"receive-checksum-offload", "ReceiveChecksumOffload", boolean},
		{"transmit-checksum-offload", "TransmitChecksumOffload", boolean},
		{"tcp-segmentation-offload", "TCPSegmentationOffload", boolean},
		{"tcp6-segmentation-offload", "TCP6SegmentationOffload", boolean},
		{"generic-segmentation-offload", "GenericSegmentationOffload", boolean},
		{"generic-receive-offload", "GenericReceiveOffload", boolean},
		{"large-receive-offload", "LargeReceiveOffload", boolean},
	}
}

func routeOptions() []option {
	return []option{
		{"metric", "Metric", unsigned},
		{"table", "Table", unsigned},
		{"from src", "PreferredSource", oneIP},
		{"scope", "Scope", oneOf("global", "link", "host")},
		{"type", "Type", oneOf("unicast", "local", "blackhole", "unreachable", "prohibit", "throw")},
		{"mtu", "MTUBytes", between(68, 65535)},
		{"congestion-window initcwnd", "InitialCongestionWindow", between(1, 1023)},
		{"advertised-receive-window initrwnd", "InitialAdvertisedReceiveWindow", between(1, 1023)},
	}
}

func ruleOptions() []option {
	return []option{
		{"from", "From", subnet},
		{"to", "To", subnet},
		{"table", "Table", unsigned},
		{"priority", "Priority", unsigned},
		{"mark fwmark", "FirewallMark", unsigned},
		{"type-of-service", "TypeOfService", between(0, 255)},
	}
}

// settings translates all keys of a map but those that the caller reads itself.
func (r reader) settings(n *node, section string, options []option, except ...string) (list []setting) {
	if !r.Expect(n, document.Map) {
		return nil
	}
	for _, child := range n.Children {
		name := strings.ReplaceAll(child.Name, "_", "-")
		i := slices.IndexFunc(options, func(o option) bool { return slices.Contains(strings.Fields(o.names), name) })
		switch {
		case child.Empty() || slices.Contains(except, child.Name):
		case i < 0:
			known := slices.Clone(except)
			for _, o := range options {
				known = append(known, strings.Fields(o.names)[0])
			}
			r.Errorf(child.At, "unknown or unsupported key; the keys here are %s", strings.Join(known, ", "))
		default:
			list = append(list, setting{section, options[i].key, options[i].value(r, child)})
		}
	}
	return list
}

// bondParameters reads a bond's options. Its members must be known already.
func (r reader) bondParameters(l *link, n *node) {
	l.settings = append(l.settings, r.settings(n, "Bond", bondOptions(), "primary")...)
	primary := n.Get("primary")
	if primary == nil {
		return
	}
	for _, member := range r.config.links {
		named := member.id == primary.Text || member.match.name == primary.Text
		if member.master == l && named {
			member.set("Network", "PrimarySlave", "yes")
			return
		}
	}
	r.Errorf(primary.At, "%.40q is not a member of %s", primary.Text, l.id)
}

// metric returns the setting for a route's metric, or none.
func (r reader) metric(n *node) []setting {
	if n == nil {
		return nil
	}
	return []setting{{"Route", "Metric", unsigned(r, n)}}
}

// only returns a map with those keys of n that begin with a prefix, without the prefix.
func only(n *node, prefix string) *node {
	part := n.NewMap()
	for _, child := range n.Children {
		if name, ok := strings.CutPrefix(strings.ReplaceAll(child.Name, "_", "-"), prefix); ok {
			part.Set(name, child)
		}
	}
	return part
}

// setGiven sets those of the options that n has. Each has one name, and other keys of n are left alone.
func (r reader) setGiven(l *link, n *node, section string, options []option) {
	for _, o := range options {
		if value := n.Get(o.names); value != nil {
			l.set(section, o.key, o.value(r, value))
		}
	}
}
