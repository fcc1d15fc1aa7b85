package network

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

func testCards() Cards {
	return Cards{
		{Name: "ens18", AltNames: []string{"enp0s18"}, Driver: "virtio_net", MAC: net.HardwareAddr{2, 0, 0, 0, 0, 1}, Permanent: true},
		{Name: "ens19", Driver: "e1000", MAC: net.HardwareAddr{2, 0, 0, 0, 0, 2}, Permanent: true},
	}
}

// read picks the reader by name. Keyfiles are separated by a line of hyphens.
func read(format, text string, report *document.Report) *Config {
	switch format {
	case "interfaces":
		return FromInterfaces(document.Start("f"), text, report)
	case "keyfile":
		var files []Keyfile
		for i, one := range strings.Split(text, "\n--\n") {
			files = append(files, Keyfile{string(rune('a'+i%26)) + ".nmconnection", one, document.Start("f")})
		}
		return FromKeyfiles(files, report)
	}
	root := document.Parse("f", []byte(text), report)
	switch format {
	case "openstack":
		return FromOpenStack(root, report)
	case "digitalocean":
		return FromDigitalOcean(root, report)
	case "hetzner":
		return FromHetzner(root, report)
	}
	return FromCloudInit(root, report)
}

func render(format, text string, cards Cards) (map[string]string, *document.Report) {
	report, files := new(document.Report), map[string]string{}
	if c := read(format, text, report); !report.Failed() {
		for _, f := range c.Files("", cards, report) {
			files[f.Name] = f.Text
		}
	}
	return files, report
}

// A sample lists, for some of its files, parts of the text with spaces for line ends. A part
// that begins with a minus must be absent.
type sample struct {
	name, format, text string
	want               map[string][]string
}

const (
	keyfileCard = "[connection]\ntype=ethernet\ninterface-name=eth0\n"
	v1Card      = "version: 1\nconfig:\n- {type: physical, name: eth0, "
	v2Card      = "version: 2\nethernets:\n  eth0: "
)

func samples() []sample {
	return []sample{
		{"static version 1", "", v1Card + `mac_address: '02:00:00:00:00:01', mtu: 1400, subnets: [
    {type: static, address: 192.0.2.5, netmask: 255.255.255.0, gateway: 192.0.2.1, routes: [{network: 10.0.0.0, netmask: 255.0.0.0, gateway: 192.0.2.2, metric: 7}]},
    {type: static6, address: '2001:db8::5/64', gateway: 'fe80::1'}]}
- {type: nameserver, address: [192.0.2.3], search: [example.test]}
- {type: route, destination: 198.51.100.0/24, gateway: 192.0.2.9}`, map[string][]string{
			"eth0.network": {"PermanentMACAddress=02:00:00:00:00:01", "-Name=", "MTUBytes=1400", "DHCP=no", "DNS=192.0.2.3 Domains=example.test", "Address=192.0.2.5/24", "Address=2001:db8::5/64",
				"Destination=0.0.0.0/0 Gateway=192.0.2.1", "Destination=::/0 Gateway=fe80::1", "Destination=10.0.0.0/8 Gateway=192.0.2.2 Metric=7", "198.51.100.0/24 Gateway=192.0.2.9", "-OnLink"},
			"eth0.link": {"Name=eth0"}, "eth0.keep.link": {"OriginalName=eth*", "- Name=", "-\nNamePolicy"}}},
		{"eth1 is the second card", "", "version: 2\nethernets: {eth1: {dhcp4: true}}", map[string][]string{"eth1.network": {"Name=eth1 ens19", "DHCP=ipv4", "UseMTU=yes", "-Metric"}}},
		{"a pattern takes no veth", "", "network: {version: 2, ethernets: {all: {match: {name: 'e*'}, dhcp4: yes, optional: true}}}",
			map[string][]string{"zz-0.network": {"Name=e* Type=ether Kind=!*", "-RequiredForOnline"}}},
		{"a gateway outside the subnet", "", v2Card + "{addresses: [192.0.2.5/32], routes: [{to: default, via: 172.31.1.1}]}",
			map[string][]string{"eth0.network": {"Destination=0.0.0.0/0 Gateway=172.31.1.1 GatewayOnLink=yes"}}},
		{"Multipass", "", `version: 2
ethernets:
  eth0: {match: {macaddress: "02:00:00:00:00:01"}, dhcp4: true, dhcp-identifier: mac, set-name: eth0}
  eth1: {match: {macaddress: "02:00:00:00:00:09"}, dhcp4: true, dhcp4-overrides: {route-metric: 200}, optional: true, set-name: eth1}`,
			map[string][]string{"eth0.network": {"ClientIdentifier=mac RouteMetric=100", "-UseDomains=yes RouteMetric"}, "eth1.network": {"RouteMetric=200", "RequiredForOnline=no"}}},
		{"policy routing", "", v2Card + `{addresses: [192.0.2.5/24, {192.0.2.6/24: {label: "eth0:a"}}], routes: [{to: 0.0.0.0/0, via: 192.0.2.1, table: 7}, {to: 10.0.0.1}],
    routing-policy: [{from: 192.0.2.0/24, table: 7, priority: 9}], link-local: [], nameservers: {addresses: [192.0.2.3]}}`,
			map[string][]string{"eth0.network": {"Label=eth0:a", "Table=7", "Destination=10.0.0.1/32 Scope=link", "From=192.0.2.0/24 Table=7 Priority=9", "LinkLocalAddressing=no IPv6AcceptRA=no"}}},
		{"bond, VLAN and bridge", "", `version: 2
ethernets: {a: {match: {driver: virtio*}, set-name: lan0}, ens19: {}}
bonds: {bond0: {interfaces: [a, ens19], parameters: {mode: active-backup, primary: ens19, mii-monitor-interval: 100}}}
vlans: {vlan7: {id: 7, link: bond0}}
bridges: {br0: {interfaces: [vlan7], dhcp4: true, parameters: {stp: false, forward-delay: 4, path-cost: {vlan7: 50}}}}`, map[string][]string{
			"a.link": {"PermanentMACAddress=02:00:00:00:00:01", "Name=lan0"}, "a.network": {"Bond=bond0", "LinkLocalAddressing=no"}, "ens19.network": {"PrimarySlave=yes"},
			"bond0.netdev": {"MACAddress=02:00:00:00:00:01", "Mode=active-backup MIIMonitorSec=100ms"}, "bond0.network": {"VLAN=vlan7"},
			"vlan7.netdev": {"Id=7", "-MAC"}, "vlan7.network": {"Bridge=br0", "[Bridge] Cost=50"}, "br0.netdev": {"MACAddress=02:00:00:00:00:01", "STP=no ForwardDelaySec=4000ms"}}},
		{"version 1 in any order", "", `version: 1
config:
- {type: vlan, name: bond0.5, vlan_link: bond0, vlan_id: 5, subnets: [{type: dhcp}, {type: dhcp6}]}
- {type: bond, name: bond0, bond_interfaces: [eth0], params: {bond-mode: 4, bond-lacp_rate: 1, xmit_hash_policy: layer3+4}}
- {type: physical, name: eth0}`, map[string][]string{
			"bond0.netdev": {"Mode=802.3ad LACPTransmitRate=fast TransmitHashPolicy=layer3+4"}, "bond0.5.network": {"DHCP=yes"}, "eth0.network": {"Bond=bond0"}}},
		{"a bridge in version 1", "", v1Card + "}\n- {type: bridge, name: br0, bridge_interfaces: [eth0], params: {bridge_stp: 'off', bridge_fd: 1, bridge_pathcost: [eth0 50]}}",
			map[string][]string{"br0.netdev": {"STP=no ForwardDelaySec=1000ms"}, "eth0.network": {"Cost=50"}}},
		{"a bridge without members", "", "version: 2\nbridges: {br0: {addresses: [192.0.2.5/24]}}", map[string][]string{"br0.network": {"ConfigureWithoutCarrier=yes"}}},
		{"a VLAN with jumbo frames", "", v2Card + "{}\nvlans: {v: {id: 7, link: eth0, mtu: 9000}}", map[string][]string{"eth0.network": {"MTUBytes=9000"}}},
		{"a static backup route", "", v2Card + "{dhcp4: true}\n  eth1: {addresses: [192.0.2.5/24], routes: [{to: default, via: 192.0.2.1, metric: 200}]}",
			map[string][]string{"eth0.network": {"RouteMetric=100"}}},
		{"one manual subnet", "", v1Card + "subnets: [{type: dhcp}, {type: static, address: 192.0.2.5/24, control: manual}]}",
			map[string][]string{"eth0.network": {"DHCP=ipv4", "-ActivationPolicy"}}},
		{"only manual subnets", "", v1Card + "subnets: [{type: dhcp, control: manual}]}", map[string][]string{"eth0.network": {"ActivationPolicy=manual"}}},
		{"settings of subnets", "", v1Card + "subnets: [{type: dhcp, mtu: 9000}, {type: dhcp6, mtu: 1400, metric: 7}]}",
			map[string][]string{"eth0.network": {"[Link] MTUBytes=9000", "IPv6MTUBytes=1400", "[IPv6AcceptRA] UseDomains=yes RouteMetric=7"}}},
		{"offloads", "", v2Card + "{generic-receive-offload: false}",
			map[string][]string{"eth0.link": {"PermanentMACAddress=02:00:00:00:00:01", "NamePolicy=keep", "GenericReceiveOffload=no"}}},
		{"OpenStack", "openstack", `{"links": [{"id": "tap1", "type": "ovs", "ethernet_mac_address": "02:00:00:00:00:01", "mtu": 1450, "vif_id": "x"},
  {"id": "p", "type": "phy", "ethernet_mac_address": "02:00:00:00:00:02", "mtu": null},
  {"id": "b", "type": "bond", "bond_links": ["p"], "bond_mode": "802.3ad", "bond_miimon": 100, "ethernet_mac_address": "02:00:00:00:00:02"},
  {"id": "v", "type": "vlan", "vlan_link": "b", "vlan_id": 101, "vlan_mac_address": "02:00:00:00:00:03"}],
 "networks": [{"id": "n0", "link": "tap1", "type": "ipv4_dhcp"},
  {"id": "n1", "link": "v", "type": "ipv6", "ip_address": "2001:db8::5", "netmask": "ffff:ffff:ffff:ffff::", "routes": [{"network": "::", "netmask": "::", "gateway": "2001:db8::1"}]}],
 "services": [{"type": "dns", "address": "192.0.2.3"}]}`, map[string][]string{
			"tap1.network": {"MTUBytes=1450", "DHCP=ipv4", "DNS=192.0.2.3"}, "p.network": {"Bond=bond0", "-DNS"}, "b.netdev": {"Name=bond0", "Mode=802.3ad"},
			"v.netdev": {"Name=bond0.101", "MACAddress=02:00:00:00:00:03"}, "v.network": {"Address=2001:db8::5/64", "Destination=::/0 Gateway=2001:db8::1"}}},
		{"DigitalOcean", "digitalocean", `{"dns": {"nameservers": ["192.0.2.3"]}, "interfaces": {
 "public": [{"mac": "02:00:00:00:00:01", "ipv4": {"ip_address": "192.0.2.5", "netmask": "255.255.255.0", "gateway": "192.0.2.1"},
  "ipv6": {"ip_address": "2001:DB8:0000::5", "cidr": 64, "gateway": "2001:DB8::1"}, "anchor_ipv4": {"ip_address": "10.17.0.9", "netmask": "255.255.0.0", "gateway": "10.17.0.1"}}],
 "private": [{"mac": "02:00:00:00:00:02", "ipv4": {"ip_address": "10.1.0.5", "netmask": "255.255.0.0", "gateway": "10.1.0.1"}}]}}`, map[string][]string{
			"public0.network":  {"Address=192.0.2.5/24", "Address=10.17.0.9/16", "Gateway=192.0.2.1", "Gateway=2001:db8::1", "-10.17.0.1", "DNS=192.0.2.3"},
			"private0.network": {"Address=10.1.0.5/16", "-Gateway"}}},
		{"Hetzner", "hetzner", v1Card + `mac_address: '02:00:00:00:00:01', subnets: [{type: dhcp, ipv4: true},
    {address: '2001:db8::1/64', ipv6: true, dns_nameservers: ['2001:db8::53'], routes: [{gateway: 'fe80::1%eth0', netmask: 0, network: '::'}]}]}`,
			map[string][]string{"eth0.network": {"DHCP=ipv4", "Address=2001:db8::1/64", "Destination=::/0 Gateway=fe80::1 ", "DNS=2001:db8::53"}}},
		{"interfaces", "interfaces", "auto lo\niface lo inet loopback\n\n  dns_nameservers 192.0.2.3 192.0.2.4\nauto eth0\niface eth0 inet static\n  address 192.0.2.5\n  netmask 255.255.255.0\n  gateway 192.0.2.1\niface eth0 inet6 dhcp\n",
			map[string][]string{"eth0.network": {"Name=eth0 ens18", "DHCP=ipv6", "DNS=192.0.2.3 DNS=192.0.2.4", "Address=192.0.2.5/24", "Gateway=192.0.2.1"}}},
		{"static keyfile", "keyfile", keyfileCard + "permissions=\n[ethernet]\nmtu=1400\n[ipv4]\nmethod=manual\naddress1=192.0.2.5/24,192.0.2.1\naddress2=192.0.2.6/24\ndns=192.0.2.3;192.0.2.4;\ndns-search=\nroute-metric=50\n" +
			"route1=10.0.0.0/8,192.0.2.2,7\nroute1_options=table=9\nrouting-rule1=priority 5 to 10.0.0.0/8 table 9\n[ipv6]\nmethod=disabled\n[proxy]\n",
			map[string][]string{"eth0.network": {"Name=eth0 ens18", "MTUBytes=1400", "DHCP=no LinkLocalAddressing=no", "DNS=192.0.2.3 DNS=192.0.2.4", "Address=192.0.2.6/24",
				"Gateway=192.0.2.1 Metric=50", "Gateway=192.0.2.2 Metric=7 Table=9", "Priority=5 To=10.0.0.0/8 Table=9"}}},
		{"DHCP keyfile", "keyfile", keyfileCard + "[ipv4]\nignore-auto-dns=true\nnever-default=true\ndhcp-hostname=quay\n",
			map[string][]string{"eth0.network": {"DHCP=ipv4", "ClientIdentifier=mac", "Hostname=quay", "UseDNS=no", "UseGateway=no", "IPv6AcceptRA=yes"}}},
		{"keyfiles for a VLAN on a bond", "keyfile", "[connection]\ntype=vlan\n[vlan]\nid=7\nflags=1\nparent=bond0\n--\n" +
			"[connection]\nuuid=u-1\ntype=bond\ninterface-name=bond0\n[bond]\nmode=active-backup\nprimary=eth0\n[ipv4]\nmethod=disabled\n--\n" + keyfileCard + "controller=u-1\nport-type=bond\n",
			map[string][]string{"bond0.7.netdev": {"Id=7"}, "bond0.7.network": {"DHCP=ipv4"}, "bond0.network": {"VLAN=bond0.7 DHCP=no"},
				"bond0.netdev": {"MIIMonitorSec=100ms Mode=active-backup"}, "eth0.network": {"Bond=bond0", "PrimarySlave=yes", "DHCP=no"}}},
		{"a VLAN's card keeps DHCP", "keyfile", "[connection]\ntype=vlan\n[vlan]\nid=7\nparent=ens19\n", map[string][]string{"ens19.network": {"VLAN=ens19.7 DHCP=ipv4"}}},
		{"a preferred keyfile", "keyfile", keyfileCard + "[ipv4]\naddress1=192.0.2.5/24,192.0.2.1\n--\n" +
			"[connection]\ntype=ethernet\ninterface-name=eth1\n[ipv4]\naddress1=198.51.100.5/24,198.51.100.1\nroute-metric=50\n",
			map[string][]string{"eth0.network": {"Gateway=192.0.2.1 Metric=100"}}},
		{"a keyfile for all other cards", "keyfile", "[connection]\ntype=ethernet\n--\n" + keyfileCard + "[ipv4]\naddress1=192.0.2.5/24\n",
			map[string][]string{"zz-a.nmconnection.network": {"DHCP=ipv4"}, "eth0.network": {"Address=192.0.2.5/24"}}},
		{"a team is a bond", "keyfile", "[connection]\ntype=team\ninterface-name=team0\n[team]\nconfig={\"runner\": {\"name\": \"activebackup\"}}\n--\n" + keyfileCard + "master=team0\n",
			map[string][]string{"team0.netdev": {"Kind=bond", "Mode=active-backup"}}},
	}
}

func TestSamples(t *testing.T) {
	for _, s := range samples() {
		files, report := render(s.format, s.text, testCards())
		if len(report.Problems()) > 0 {
			t.Errorf("%s:\n%s", s.name, report)
		}
		for name, parts := range s.want {
			text := strings.ReplaceAll(files[name], "\n", " ")
			for _, part := range parts {
				if part, absent := strings.CutPrefix(part, "-"); text == "" || strings.Contains(text, strings.ReplaceAll(part, "\n", " ")) == absent {
					t.Errorf("%s: %q is wrong in %s:\n%s", s.name, part, name, files[name])
				}
			}
		}
	}
}

// mistakes has a format, a text and a part of the error.
func mistakes() [][3]string {
	return [][3]string{
		{"", "version: 3", "f:1:1: version: expected version: 1 or"},
		{"", "version: 2\nwifis: {wlan0: {dhcp4: true}}", "f:2:1: wifis: unknown or unsupported key"},
		{"", v2Card + "{adresses: [192.0.2.5/24]}", "f:3:10: ethernets.eth0.adresses: unknown"},
		{"interfaces", "iface eth0 inet static\n  address 192.0.2.5", "no prefix length"},
		{"", v2Card + "{addresses: [192.0.2.5/33]}", "from 0 to 32"},
		{"", v2Card + "{addresses: [0.0.0.0/24]}", "cannot have the address"},
		{"", v2Card + "{routes: [{to: '::/0', via: 192.0.2.1}]}", "cannot have the IPv4 gateway"},
		{"", v2Card + `{nameservers: {search: ["a\n[Route]"]}}`, "expected a domain"},
		{"", v2Card + "{match: {name: 'en*'}, set-name: lan0}", "several cards"},
		{"", "version: 2\nethernets: {eth2: {dhcp4: true}}", "no network card matches eth2; the node has: ens18 (02:00:00:00:00:01), ens19"},
		{"", v2Card + "{dhcp4: true}\nbonds: {b: {interfaces: [eth0]}}", "member of b, so it cannot have addresses"},
		{"", v2Card + "{}\nbonds: {a: {interfaces: [eth0]}, b: {interfaces: [eth0]}}", "already a member of a"},
		{"", v2Card + "{}\nbonds: {b: {interfaces: [eth0], parameters: {mode: fast}}}", "expected one of balance-rr"},
		{"", "version: 2\nbonds: {b: {interfaces: [eth7]}}", "no network card matches eth7"},
		{"", "version: 2\nbridges: {b: {interfaces: [v]}}\nvlans: {v: {id: 1, link: b}}", "built on itself"},
		{"", "version: 2\nbridges: {../b: {}}", "not an interface name"},
		{"", v1Card + "mac_address: '02:00:00:00:00:07'}", "no network card matches 02:00:00:00:00:07"},
		{"", v2Card + "{dhcp4: true}\n  ens18: {addresses: [192.0.2.5/24]}", "ens18 and eth0 both describe the card ens18"},
		{"", v1Card + "subnets: [{type: static}]}", "address is missing"},
		{"", v1Card + "mtu: 9}", "from 68 to 65535"},
		{"", "version: 1\nconfig: [{type: route, destination: 10.0.0.0/8, gateway: 192.0.2.1}]", "cannot tell which interface"},
		{"openstack", `{"links": [], "networks": [{"link": "a", "type": "ipv4"}]}`, `no interface "a"`},
		{"interfaces", "iface eth0 inet dhcp\n  post-up reboot", "f:2:1: iface.post-up: unknown"},
		{"keyfile", "[connection]\ntype=wifi", "a.nmconnection:2: connection.type: not supported"},
		{"keyfile", keyfileCard + "[ipv4]\nmethod=shared", "expected one of auto"},
		{"keyfile", keyfileCard + "[ipv4]\nmethod=manual", "needs address1="},
		{"keyfile", keyfileCard + "[802-1x]\neap=tls", "unknown or unsupported key"},
		{"keyfile", keyfileCard + "master=bond0", `no profile defines "bond0"`},
		{"keyfile", keyfileCard + "--\n" + keyfileCard, "also defined"},
	}
}

func TestMistakes(t *testing.T) {
	for _, m := range mistakes() {
		if _, report := render(m[0], m[1], testCards()); len(report.Errors()) != 1 || !strings.Contains(report.String(), m[2]) {
			t.Errorf("%s\ngave:\n%swant: %s", m[1], report, m[2])
		}
	}
}

func TestOfflineAnyCardMayExist(t *testing.T) {
	if files, report := render("", "version: 2\nethernets: {eno7: {dhcp4: true}}", nil); report.Failed() || len(files) != 1 {
		t.Errorf("%v\n%s", files, report)
	}
}

func TestCardOrder(t *testing.T) {
	places := []string{"pci0000:00/0000:00:14.0/usb1/1-1/net/a", "pci0000:00/0000:00:1c.0/0000:03:00.1/net/b", "pci0000:00/0000:00:1c.0/0000:03:00.0/net/c"}
	want := []string{places[2], places[1], places[0]}
	if slices.SortFunc(places, comparePlaces); !slices.Equal(places, want) {
		t.Error(places)
	}
}

func TestComplete(t *testing.T) {
	kernelNames := Cards{{Name: "eth1"}, {Name: "eth0"}}
	for _, c := range []struct {
		match, beside string
		cards         Cards
		want          string
	}{
		{"eth0", "", testCards(), "Name=ens18\n"},
		{"eth*", "", testCards(), "Name=ens18\nName=ens19\n"},
		{"e*", "", testCards(), ""},
		{"!eth1 lo", "", testCards(), "Name=!ens19\n"},
		{"eth2", "", testCards(), ""},
		{"eth0", "[Link]\nName=eth0", testCards(), ""},
		{"eth0", "", kernelNames, ""},
	} {
		got := ""
		for _, f := range Complete(map[string]string{"0.network": "[Match]\nName=" + c.match, "0.link": c.beside}, c.cards).Files {
			got += strings.TrimPrefix(f.Content, "[Match]\n")
		}
		if got != c.want {
			t.Errorf("Name=%s beside %q adds %q, want %q", c.match, c.beside, got, c.want)
		}
	}
}

// A platform's files begin with 70, and the image's default with 80.
func TestLateFilesComeFirst(t *testing.T) {
	for _, c := range [][3]string{
		{"static.network", "Name=eth0", "69-config-static.network"},
		{"75-a.network", "MACAddress=02:00:00:00:00:01", "69-config-75-a.network"},
		{"static.network", "Name=en*\n[Network]\nAddress=192.0.2.5/24", "69-config-static.network"},
		{"ports.network", "Name=en*\n[Network]\nBond=bond0", "69-config-ports.network"},
		{"zz-default.network", "Name=*\n[Network]\nDHCP=yes", "79-config-zz-default.network"},
		{"75-dhcp.network", "Name=en*", ""},
		{DefaultFile, "Type=ether", ""},
		{"10-a.network", "Name=eth0", ""},
	} {
		got := ""
		for _, link := range Complete(map[string]string{c[0]: "[Match]\n" + c[1] + "\n"}, nil).Links {
			got += link.Name
		}
		if got != c[2] {
			t.Errorf("%s with %q gets the name %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestInterruptedListIsRepeated(t *testing.T) {
	calls := 0
	links, err := wholeList(func() ([]netlink.Link, error) {
		calls++
		if calls < 3 {
			return nil, netlink.ErrDumpInterrupted
		}
		return []netlink.Link{new(netlink.Device)}, nil
	})
	if len(links) != 1 || err != nil {
		t.Errorf("%v, %v", links, err)
	}
}

// FuzzFiles holds that no input crashes, names a file outside Dir, or adds lines of its own.
func FuzzFiles(f *testing.F) {
	for _, s := range samples() {
		f.Add(s.format, s.text)
	}
	for _, m := range mistakes() {
		f.Add(m[0], m[1])
	}
	name := regexp.MustCompile(`^([\w.-]+|` + DefaultFile + `\.d/dns\.conf)$`)
	text := regexp.MustCompile(`^(\[\w+\]\n(\w+=[\w .:/*?!~+[\]-]+\n)+\n?)+$`)
	f.Fuzz(func(t *testing.T, format, input string) {
		files, _ := render(format, input, testCards())
		for file, content := range files {
			if !name.MatchString(file) || !text.MatchString(content) || strings.Contains(content, "invalid ") {
				t.Errorf("%s:\n%s", file, content)
			}
		}
	})
}
