package ip

import (
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// newLink reads the words that belong to a type of link.
func newLink(attrs netlink.LinkAttrs, kind string, w *words) (netlink.Link, error) {
	switch kind {
	case "bridge":
		bridge := &netlink.Bridge{LinkAttrs: attrs}
		return bridge, settings(kind, w, map[string]func(string) error{
			"vlan_filtering": func(word string) error {
				on, err := w.number(word)
				bridge.VlanFiltering = new(on != 0)
				return err
			},
		})
	case "dummy":
		return &netlink.Dummy{LinkAttrs: attrs}, settings(kind, w, nil)
	case "ifb":
		return &netlink.Ifb{LinkAttrs: attrs}, settings(kind, w, nil)
	case "veth":
		return newVeth(attrs, w)
	case "vlan":
		vlan := &netlink.Vlan{LinkAttrs: attrs, VlanProtocol: netlink.VLAN_PROTOCOL_8021Q}
		err := settings(kind, w, map[string]func(string) error{
			"id": func(word string) (err error) { vlan.VlanId, err = w.number(word); return err },
			"protocol": func(word string) error {
				name, err := w.value(word)
				if strings.EqualFold(name, "802.1ad") {
					vlan.VlanProtocol = netlink.VLAN_PROTOCOL_8021AD
				}
				return err
			},
		})
		if err == nil && (vlan.VlanId == 0 || attrs.ParentIndex == 0) {
			err = cli.Usagef("cannot add a vlan without link and id, as in 'ip link add link eth0 name eth0.5 type vlan id 5'")
		}
		return vlan, err
	case "macvlan", "macvtap":
		macvlan := netlink.Macvlan{LinkAttrs: attrs, Mode: netlink.MACVLAN_MODE_VEPA}
		err := settings(kind, w, map[string]func(string) error{
			"mode": func(word string) error {
				name, err := w.value(word)
				mode, ok := macvlanModes()[name]
				if err == nil && !ok {
					err = cli.Usagef("unknown mode %q: use private, vepa, bridge or passthru", name)
				}
				macvlan.Mode = mode
				return err
			},
		})
		if kind == "macvtap" {
			return &netlink.Macvtap{Macvlan: macvlan}, err
		}
		return &macvlan, err
	case "vxlan":
		return newVxlan(attrs, w)
	case "bond":
		bond := netlink.NewLinkBond(attrs)
		return bond, settings(kind, w, map[string]func(string) error{
			"miimon": func(word string) (err error) { bond.Miimon, err = w.number(word); return err },
			"mode": func(word string) error {
				name, err := w.value(word)
				if bond.Mode = netlink.StringToBondMode(name); err == nil && bond.Mode == netlink.BOND_MODE_UNKNOWN {
					err = cli.Usagef("unknown bond mode %q", name)
				}
				return err
			},
		})
	}
	return nil, cli.Usagef("unsupported link type %q: use bridge, bond, dummy, ifb, macvlan, macvtap, veth, vlan or vxlan", kind)
}

// settings reads pairs of a word and what follows it.
func settings(kind string, w *words, known map[string]func(word string) error) error {
	for word, ok := w.next(); ok; word, ok = w.next() {
		read, ok := known[word]
		if !ok {
			return cli.Usagef("unexpected %q for a link of type %s", word, kind)
		}
		if err := read(word); err != nil {
			return err
		}
	}
	return nil
}

func newVeth(attrs netlink.LinkAttrs, w *words) (netlink.Link, error) {
	veth := netlink.NewVeth(attrs)
	word, ok := w.next()
	if ok && word != "peer" {
		return nil, cli.Usagef("unexpected %q: write 'type veth peer name NAME'", word)
	}
	err := settings("veth", w, map[string]func(string) error{
		"name":    func(word string) (err error) { veth.PeerName, err = w.value(word); return err },
		"address": func(word string) (err error) { veth.PeerHardwareAddr, err = w.hardware(word); return err },
		"netns": func(word string) error {
			name, err := w.value(word)
			if err == nil {
				veth.PeerNamespace, err = namespaceFD(name)
			}
			return err
		},
	})
	if err == nil && veth.PeerName == "" {
		err = cli.Usagef("cannot add a veth without its peer's name, as in 'ip link add v0 type veth peer name v1'")
	}
	return veth, err
}

func newVxlan(attrs netlink.LinkAttrs, w *words) (netlink.Link, error) {
	vxlan := &netlink.Vxlan{LinkAttrs: attrs, Learning: true, Port: 8472}
	remote := func(word string) (err error) { vxlan.Group, err = w.address(word); return err }
	return vxlan, settings("vxlan", w, map[string]func(string) error{
		"id":      func(word string) (err error) { vxlan.VxlanId, err = w.number(word); return err },
		"vni":     func(word string) (err error) { vxlan.VxlanId, err = w.number(word); return err },
		"dstport": func(word string) (err error) { vxlan.Port, err = w.number(word); return err },
		"ttl":     func(word string) (err error) { vxlan.TTL, err = w.number(word); return err },
		"local":   func(word string) (err error) { vxlan.SrcAddr, err = w.address(word); return err },
		"group":   remote, "remote": remote,
		"nolearning": func(string) error { vxlan.Learning = false; return nil },
		"dev":        func(word string) (err error) { vxlan.VtepDevIndex, err = w.deviceIndex(word); return err },
	})
}
