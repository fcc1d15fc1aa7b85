package netplan

import (
	"encoding/json"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestHostersNetworks follows each from the kernel to the files of a node.
func TestHostersNetworks(t *testing.T) {
	need.Root(t)
	need.Programs(t, "ip")
	const card = "ip link add eth0 address 52:54:00:00:00:01 mtu 1400 type veth peer name switch; ip link set switch up; ip link set eth0 up\n"
	for name, c := range map[string]struct{ script, has, lacks string }{
		"static": {
			"ip address add 192.0.2.5/24 dev eth0; ip route add default via 192.0.2.1",
			"MACAddress=52:54:00:00:00:01 MTUBytes=1400 Address=192.0.2.5/24 Gateway=192.0.2.1 DNS=192.0.2.53 example.org", "OnLink 127.0.0.53 DHCP=ipv4",
		},
		"a gateway outside the subnet": {
			"ip address add 192.0.2.5 peer 198.51.100.1 dev eth0; ip route add default via 198.51.100.1",
			"Address=192.0.2.5/32 Gateway=198.51.100.1 GatewayOnLink=yes", "Address=198",
		},
		"a lease beside static IPv6": {
			`ip address add 192.0.2.5/24 dev eth0 valid_lft 600 preferred_lft 600; ip route add default via 192.0.2.1
			ip address add 2001:db8::5/64 dev eth0 nodad; ip route add default via fe80::1 dev eth0`,
			"DHCP=ipv4 ClientIdentifier=mac Address=2001:db8::5/64 Gateway=fe80::1", "192.0.2.5/ 192.0.2.1 Address=fe80",
		},
		"a lease that never ends": {
			"ip address add 192.0.2.5/24 dev eth0; ip route add default via 192.0.2.1 proto dhcp",
			"Address=192.0.2.5/24 Gateway=192.0.2.1", "DHCP=ipv4",
		},
		"a lease with a metric and an added route": {
			`ip address add 192.0.2.5/24 dev eth0 valid_lft 600 preferred_lft 600; ip route add default via 192.0.2.1 proto dhcp metric 200
			ip route add 10.0.0.0/8 via 192.0.2.9`,
			"RouteMetric=200 Destination=10.0.0.0/8 Gateway=192.0.2.9", "192.0.2.1 UseRoutes",
		},
		"a lease with an added default route": {
			"ip address add 192.0.2.5/24 dev eth0 valid_lft 600 preferred_lft 600; ip route add default via 192.0.2.9", "DHCP=ipv4 Gateway=192.0.2.9", "RouteMetric",
		},
		"the own subnet through the gateway": {
			"ip address add 192.0.2.5/27 dev eth0; ip route prepend 192.0.2.0/27 via 192.0.2.1", "Destination=192.0.2.0/27 RouteMetric=1", "",
		},
		"IPv6 addresses from the MAC and from a secret": {
			`ip address add 2001:db8::5054:ff:fe00:1/64 dev eth0 valid_lft 600 preferred_lft 600 nodad
			ip address add 2001:db8::9c1d:77aa:1:2/64 dev eth0 valid_lft 600 preferred_lft 600 nodad`,
			"IPv6AcceptRA=yes Address=2001:db8::9c1d:77aa:1:2/64", "fe00",
		},
		"a lease without its routes": {
			"ip address add 192.0.2.5/24 dev eth0 valid_lft 600 preferred_lft 600", "DHCP=ipv4 UseRoutes=no", "RouteMetric",
		},
		"DNS through a tunnel": {
			"ip address add 192.0.2.5/24 dev eth0; ip route add 192.0.2.53 dev switch", "Address=192.0.2.5/24", "192.0.2.53",
		},
		"policy routing": {
			"ip address add 192.0.2.5/24 dev eth0; ip route add default via 192.0.2.1 table 7; ip rule add from 192.0.2.5 table 7 priority 70",
			"Table=7 From=192.0.2.5/32 Priority=70", "Table=25",
		},
		"a bridge beside Docker's": {
			`ip link add br0 up type bridge; ip link set eth0 master br0; ip address add 192.0.2.5/24 dev br0
			ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0`,
			"Kind=bridge Bridge=br0 Address=192.0.2.5/24", "docker0 172.17",
		},
	} {
		t.Run(name, func(t *testing.T) {
			host, err := testbed.NewHost()
			require.NoError(t, err)
			defer host.Close()
			require.NoError(t, host.Shell(card+c.script))
			var d Description
			require.NoError(t, host.Do(func() (err error) {
				d, err = Describe(Host{
					IsCard:     func(name string) bool { return name == "eth0" },
					ResolvConf: "nameserver 127.0.0.53\nnameserver 192.0.2.53\nsearch example.org\n",
					Leases:     "lease {\n  option routers 192.0.2.1,192.0.2.2;\n}\n",
				})
				return err
			}))
			require.Equal(t, []string{"eth0"}, d.Cards)
			files, report := provision.PreviewNetwork(provision.Document{Name: name, Text: d.Config})
			require.Empty(t, report.String(), "%s", d.Config)
			for line := range strings.FieldsSeq(c.has) {
				require.Contains(t, files, line)
			}
			for line := range strings.FieldsSeq(c.lacks) {
				require.NotContains(t, files, line)
			}
		})
	}
}

// TestAVLANOnABond describes the links itself, because a test's kernel may lack both kinds.
func TestAVLANOnABond(t *testing.T) {
	mac := func(last byte) net.HardwareAddr { return net.HardwareAddr{0x52, 0x54, 0, 0, 0, last} }
	member := func(index byte, name string) netlink.Link {
		return &netlink.Device{LinkAttrs: netlink.LinkAttrs{
			Index: int(index), Name: name, MasterIndex: 3, HardwareAddr: mac(1), Slave: &netlink.BondSlave{PermHardwareAddr: mac(index)},
		}}
	}
	bond := &netlink.Bond{LinkAttrs: netlink.LinkAttrs{Index: 3, Name: "bond0", HardwareAddr: mac(1)}, Mode: netlink.BOND_MODE_802_3AD, LacpRate: netlink.BOND_LACP_RATE_FAST}
	vlan := &netlink.Vlan{LinkAttrs: netlink.LinkAttrs{Index: 4, Name: "bond0.7", ParentIndex: 3, HardwareAddr: mac(1)}, VlanId: 7}
	r := newReader(Host{IsCard: func(name string) bool { return strings.HasPrefix(name, "eth") }})
	r.links = []netlink.Link{member(1, "eth0"), member(2, "eth1"), bond, vlan}
	r.add(vlan).Addresses = []string{"192.0.2.5/24"}
	text, err := json.Marshal(r.config)
	require.NoError(t, err)
	files, report := provision.PreviewNetwork(provision.Document{Name: "bond", Text: text})
	require.Empty(t, report.String())
	for line := range strings.FieldsSeq("MACAddress=52:54:00:00:00:02 Bond=bond0 Mode=802.3ad LACPTransmitRate=fast VLAN=bond0.7 Id=7 Address=192.0.2.5/24") {
		require.Contains(t, files, line)
	}
}
