package network

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	api "github.com/moby/moby/api/types/network"
)

// TestEveryFieldIsClassified fails when moby's types gain a field that nobody has looked at.
func TestEveryFieldIsClassified(t *testing.T) {
	for kind, known := range map[reflect.Type]struct{ applied, refused, output string }{
		reflect.TypeFor[api.CreateRequest]():      {"Name Driver EnableIPv4 EnableIPv6 IPAM Internal Attachable Options Labels ConfigOnly ConfigFrom", "Scope Ingress", ""},
		reflect.TypeFor[api.IPAM]():               {"Config", "Driver Options", ""},
		reflect.TypeFor[api.IPAMConfig]():         {"Subnet IPRange Gateway AuxAddress", "", ""},
		reflect.TypeFor[api.EndpointIPAMConfig](): {"IPv4Address IPv6Address LinkLocalIPs", "", ""},
		reflect.TypeFor[api.EndpointSettings](): {"IPAMConfig Links Aliases DriverOpts GwPriority MacAddress", "",
			"NetworkID EndpointID Gateway IPAddress IPPrefixLen IPv6Gateway GlobalIPv6Address GlobalIPv6PrefixLen DNSNames"},
	} {
		for field := range kind.Fields() {
			if !slices.Contains(strings.Fields(known.applied+" "+known.refused+" "+known.output), field.Name) {
				t.Errorf("%s.%s is neither applied nor refused", kind.Name(), field.Name)
			}
		}
	}
}

func TestRefusedByName(t *testing.T) {
	subnet, outside := netip.MustParsePrefix("10.1.0.0/24"), netip.MustParseAddr("10.2.0.1")
	config := func(c api.IPAMConfig) *api.IPAM { return &api.IPAM{Config: []api.IPAMConfig{c}} }
	requests := map[string]api.CreateRequest{
		"swarm manager":   {Scope: "swarm"},
		"not a swarm":     {Ingress: true},
		"config-from":     {ConfigOnly: true, ConfigFrom: &api.ConfigReference{Network: "x"}},
		"driver dhcp":     {IPAM: &api.IPAM{Driver: "dhcp"}},
		"IPAM option a":   {IPAM: &api.IPAM{Options: map[string]string{"a": "b"}}},
		"gateway":         {IPAM: config(api.IPAMConfig{Gateway: outside})},
		"ip-range":        {IPAM: config(api.IPAMConfig{Subnet: subnet, IPRange: netip.PrefixFrom(outside, 25)})},
		"auxiliary":       {IPAM: config(api.IPAMConfig{Subnet: subnet, AuxAddress: map[string]netip.Addr{"a": outside}})},
		"broadcast":       {IPAM: config(api.IPAMConfig{Subnet: subnet, Gateway: netip.MustParseAddr("10.1.0.255")})},
		"loopback":        {IPAM: config(api.IPAMConfig{Subnet: netip.MustParsePrefix("127.0.0.0/24")})},
		"multicast":       {IPAM: config(api.IPAMConfig{Subnet: netip.MustParsePrefix("224.1.0.0/24")})},
		"interface no0.7": {Driver: "macvlan", Options: map[string]string{optionParent: "no0.7"}},
		"VLAN ID":         {Driver: "ipvlan", Options: map[string]string{optionParent: "lo.4095"}},
		optionIPVlan:      {Driver: "ipvlan", Options: map[string]string{optionIPVlan: "l4"}},
		optionMacvlan:     {Driver: "macvlan", Options: map[string]string{optionMacvlan: "fast"}},
	}
	for name, value := range map[string]string{
		optionMTU: "big", optionICC: "no way", optionHost: "localhost", optionName: "longer-than-an-interface", optionMode4: "bridged", optionMode6: "isolated",
		optionSource4: "::1", optionParent: "eth0", optionKeep: "true", "mtu": "1400",
		"com.docker.network.bridge.inhibit_ipv4": "maybe", "com.docker.network.bridge.trusted_host_interfaces": "eth0::eth1", "com.docker.network.bridge.default_bridge": "true",
	} {
		requests[name] = api.CreateRequest{Options: map[string]string{name: value}}
	}
	var n Networks
	for want, ask := range requests {
		ask.Name = "new"
		if _, err := n.Create(ask); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	for name, value := range map[string]string{"speed": "1", endpointName: "a/b", endpointSysctls: "net.ipv4.ip_forward=1"} {
		if err := n.CheckEndpoint("any", &api.EndpointSettings{DriverOpts: map[string]string{name: value}}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestFreeSubnet compares with trying every subnet in turn.
func TestFreeSubnet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	subnet := func(third, bits int) netip.Prefix {
		return netip.PrefixFrom(netip.AddrFrom4([4]byte{255, 255, byte(third), 0}), bits).Masked()
	}
	for range 500 {
		var used []netip.Prefix
		for range random.IntN(12) {
			used = append(used, subnet(240+random.IntN(16), 21+random.IntN(6)))
		}
		var want netip.Prefix
		for third := 254; third >= 240; third -= 2 {
			if !overlapsAny(subnet(third, 23), used) {
				want = subnet(third, 23)
			}
		}
		if got, _ := freeSubnet([]Pool{{subnet(240, 20), 23}}, used); got != want {
			t.Fatalf("beside %v: %v, want %v", used, got, want)
		}
	}
}

func TestUpstreamServers(t *testing.T) {
	machine, own := []string{NodeResolver, "192.0.2.1"}, []netip.Addr{netip.MustParseAddr("192.0.2.2")}
	for _, test := range []struct {
		name     string
		upstream []netip.Addr
		confined bool
		want     string
	}{
		{"example.org.", nil, false, "[198.19.53.53 192.0.2.1] false"},
		{"example.org.", own, false, "[192.0.2.2] true"},
		{"example.org.", nil, true, "[] true"},
		{"notcorebox.", nil, true, "[] true"},
		{"web.CoreBox.", own, true, "[198.19.53.53] false"},
	} {
		if got := fmt.Sprint((&resolver{upstream: test.upstream}).choose(test.name, machine, test.confined)); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}
