package ip

import (
	"cmp"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// linkDetails prints what -d adds: limits, and the settings of the kinds of link that a
// server has.
func (t *tool) linkDetails(r *record, l link) {
	number := func(kind uint16, key string) {
		if l.Attrs.Has(kind) {
			r.say(key, l.Attrs.Uint(kind), key+" %d ")
		}
	}
	r.say("promiscuity", l.Attrs.Uint(unix.IFLA_PROMISCUITY), " promiscuity %d ")
	if l.Attrs.Has(unix.IFLA_ALLMULTI) {
		r.say("allmulti", l.Attrs.Uint(unix.IFLA_ALLMULTI), " allmulti %d ")
	}
	r.say("min_mtu", l.Attrs.Uint(unix.IFLA_MIN_MTU), "minmtu %d ")
	r.say("max_mtu", l.Attrs.Uint(unix.IFLA_MAX_MTU), "maxmtu %d ")
	if kind := l.kind(); kind != "" {
		info := object{{"info_kind", kind}}
		r.printf("\n    %s ", kind)
		if data := t.kindSettings(r, l); len(data) > 0 {
			info.set("info_data", data)
		}
		r.set("linkinfo", info)
	}
	number(unix.IFLA_NUM_TX_QUEUES, "numtxqueues")
	number(unix.IFLA_NUM_RX_QUEUES, "numrxqueues")
	number(unix.IFLA_GSO_MAX_SIZE, "gso_max_size")
	number(unix.IFLA_GSO_MAX_SEGS, "gso_max_segs")
	number(unix.IFLA_TSO_MAX_SIZE, "tso_max_size")
	number(unix.IFLA_TSO_MAX_SEGS, "tso_max_segs")
	number(unix.IFLA_GRO_MAX_SIZE, "gro_max_size")
}

func (t *tool) kindSettings(r *record, l link) object {
	found, err := netlink.LinkByIndex(l.index)
	if err != nil {
		return nil
	}
	settings := object{}
	say := func(key string, value any, format string) {
		settings.set(key, value)
		r.printf(format, value)
	}
	switch kind := found.(type) {
	case *netlink.Vlan:
		say("protocol", vlanProtocol(kind.VlanProtocol), "protocol %s ")
		say("id", kind.VlanId, "id %d ")
		if kind.ReorderHdr != nil && *kind.ReorderHdr {
			settings.set("flags", []string{"REORDER_HDR"})
			r.printf("<REORDER_HDR> ")
		}
	case *netlink.Macvlan:
		say("mode", macvlanMode(kind.Mode), "mode %s ")
	case *netlink.Vxlan:
		say("id", kind.VxlanId, "id %d ")
		if kind.Group != nil {
			word := "remote"
			if kind.Group.IsMulticast() {
				word = "group"
			}
			say(word, kind.Group.String(), word+" %s ")
		}
		if kind.SrcAddr != nil {
			say("local", kind.SrcAddr.String(), "local %s ")
		}
		if kind.VtepDevIndex != 0 {
			say("link", t.linkName(kind.VtepDevIndex), "dev %s ")
		}
		say("port", kind.Port, "dstport %d ")
	case *netlink.Bridge:
		if kind.VlanFiltering != nil {
			on := 0
			if *kind.VlanFiltering {
				on = 1
			}
			say("vlan_filtering", on, "vlan_filtering %d ")
		}
	case *netlink.Bond:
		say("mode", kind.Mode.String(), "mode %s ")
		say("miimon", kind.Miimon, "miimon %d ")
	}
	return settings
}

func vlanProtocol(p netlink.VlanProtocol) string {
	names := map[netlink.VlanProtocol]string{netlink.VLAN_PROTOCOL_8021Q: "802.1Q", netlink.VLAN_PROTOCOL_8021AD: "802.1ad"}
	return cmp.Or(names[p], fmt.Sprintf("0x%x", int(p)))
}

func macvlanMode(m netlink.MacvlanMode) string {
	for name, mode := range macvlanModes() {
		if mode == m {
			return name
		}
	}
	return fmt.Sprint(int(m))
}

func macvlanModes() map[string]netlink.MacvlanMode {
	return map[string]netlink.MacvlanMode{
		"private": netlink.MACVLAN_MODE_PRIVATE, "vepa": netlink.MACVLAN_MODE_VEPA,
		"bridge": netlink.MACVLAN_MODE_BRIDGE, "passthru": netlink.MACVLAN_MODE_PASSTHRU,
	}
}
