package join

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// held parses addresses such as 10.0.0.2/24,dhcp or 10.0.0.9/24,alias,eth1.
func held(text string) (all []assigned) {
	for word := range strings.FieldsSeq(text) {
		parts := strings.Split(word, ",")
		prefix := netip.MustParsePrefix(parts[0])
		a := assigned{address: prefix.Addr(), link: "eth0", hostPrefix: prefix.IsSingleIP()}
		a.alias, a.leased = slices.Contains(parts, "alias"), slices.Contains(parts, "dhcp")
		if slices.Contains(parts, "eth1") {
			a.link = "eth1"
		}
		all = append(all, a)
	}
	return all
}

func TestFloatingAddresses(t *testing.T) {
	// Each step is what the node holds, ten minutes after the last, and what it then advertises.
	for name, steps := range map[string][][2]string{
		"a host prefix":          {{"10.0.0.2/24", "10.0.0.2"}, {"10.0.0.9/32", "10.0.0.2"}},
		"an alias":               {{"10.0.0.2/24", "10.0.0.2"}, {"10.0.0.9/24,alias", "10.0.0.2"}},
		"kube-vip":               {{"10.0.0.2/24,dhcp", "10.0.0.2"}, {"10.0.0.9/32,dhcp", "10.0.0.2"}},
		"seen beside":            {{"10.0.0.2/24 10.0.0.9/24", "10.0.0.2"}, {"10.0.0.9/24", "10.0.0.2"}},
		"seen beside earlier":    {{"10.0.0.2/24 10.0.0.9/24", "10.0.0.2"}, {"10.0.0.2/24", "10.0.0.2"}, {"10.0.0.9/24", "10.0.0.2"}},
		"a new lease beside it":  {{"10.0.0.2/24,dhcp 10.0.0.9/24", "10.0.0.2"}, {"10.0.0.9/24 10.0.0.3/24,dhcp", "10.0.0.3"}},
		"renumbered":             {{"10.0.0.2/24", "10.0.0.2"}, {"10.0.0.3/24", "10.0.0.3"}},
		"a cloud with /32":       {{"10.0.0.2/32,dhcp", "10.0.0.2"}, {"10.0.0.3/32,dhcp", "10.0.0.3"}},
		"a new IPv6 prefix":      {{"fd00::2/64,dhcp fd01::2/64,dhcp", "fd00::2"}, {"fd01::2/64,dhcp", "fd01::2"}},
		"another interface":      {{"10.0.0.2/24", "10.0.0.2"}, {"10.1.0.2/24,eth1 fd00::2/64", "10.0.0.2"}},
		"mistaken, and put back": {{"10.0.0.2/24", "10.0.0.2"}, {"10.0.0.9/24", "10.0.0.9"}, {"10.0.0.9/24 10.0.0.2/24", "10.0.0.2"}, {"10.0.0.9/24", "10.0.0.2"}},
		"the former, much later": slices.Concat([][2]string{{"10.0.0.2/24", "10.0.0.2"}}, slices.Repeat([][2]string{{"10.0.0.3/24", "10.0.0.3"}}, 7), [][2]string{{"10.0.0.2/24 10.0.0.3/24", "10.0.0.3"}}),
	} {
		s, now := local.State{Interface: "eth0"}, time.Unix(1e9, 0)
		s.Node.Address = netip.MustParseAddr(steps[0][1])
		for i, step := range steps {
			now = now.Add(10 * time.Minute)
			s.Node.Address = currentAddress(s, held(step[0]), now)
			s.Addresses = observe(s, held(step[0]), now)
			if s.Node.Address.String() != step[1] {
				t.Errorf("%s, step %d: with %s the node advertises %s, want %s", name, i, step[0], s.Node.Address, step[1])
			}
		}
	}
}

func TestSubnetChoosesAnyAddress(t *testing.T) {
	all := held("10.0.0.2/24 10.1.0.9/32 10.1.0.2/24")
	for subnet, want := range map[string]string{"10.1.0.0/24": "10.1.0.2", "10.1.0.9/32": "10.1.0.9", "10.0.0.0/8": "10.0.0.2", "10.2.0.0/24": "10.0.0.2"} {
		s := local.State{Interface: "eth0"}
		s.Node.Address = all[0].address
		s.Addresses = observe(s, all, time.Time{})
		s.Subnet = netip.MustParsePrefix(subnet)
		if got := currentAddress(s, all, time.Time{}); got.String() != want {
			t.Errorf("--subnet %s: got %s, want %s", subnet, got, want)
		}
	}
}

func TestSecondAddress(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.2/24 10.0.0.3/24":           "invalid IP",
		"10.0.0.2/24 fd00::2/64,eth1":       "invalid IP",
		"10.0.0.2/24 fd00::1/128":           "invalid IP",
		"10.0.0.2/24 fd00::2/128,dhcp":      "fd00::2",
		"10.0.0.2/24 fd00::3/64 fd00::2/64": "fd00::2",
		"10.0.0.2/24 fd00::2/64 fd00::7/64": "fd00::7",
		"fd00::2/64 10.0.0.2/24":            "10.0.0.2",
	} {
		var s local.State
		s.Node.Address, s.Node.SecondAddress = held(text)[0].address, netip.MustParseAddr("fd00::7")
		if got := secondAddress(s, held(text)); got.String() != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
