package firewall

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}) }

func selecting(t *testing.T, text string) rules.Rule {
	selector, err := rollout.ParseSelector(text)
	if err != nil {
		t.Fatal(err)
	}
	return rules.Rule{Nodes: &selector}
}

func TestWhichNodesARuleAdmits(t *testing.T) {
	web, db := registry.Labels{"role": "web"}, registry.Labels{"role": "db"}
	m := membership{replicas: []netip.Addr{address(1), address(9)}, members: []Member{
		{Name: "granted", Address: address(1), SecondAddress: netip.MustParseAddr("2001:db8::1"), Labels: web, Granted: web},
		{Name: "chose the label itself", Address: address(2), Labels: web},
		{Name: "dropped a granted label", Address: address(3), Granted: web},
		{Name: "has another label", Address: netip.MustParseAddr("::ffff:192.0.2.4"), Labels: db, Granted: db},
		{Name: "has none", Address: address(5)},
	}}
	cases := []struct{ selector, ipv4, ipv6 string }{
		{"role=web", "1", "1"},
		{"role=db", "4", ""},
		{"role", "1 4", "1"},
		{"role!=web", "4 5", ""},
		{"!role", "5", ""},
		{"role=web,zone=a", "", ""},
		{"", "1 2 3 4 5 9", "1"}, // also the replica whose record has not been read yet
	}
	list := []rules.Rule{{Containers: true}}
	for _, c := range cases {
		list = append(list, selecting(t, c.selector), selecting(t, c.selector))
	}
	sets := clusterSets(list, m)
	if len(sets) != len(clusterSets(nil, m))+2*len(cases) {
		t.Fatalf("got %d sets for %d selectors", len(sets), len(cases))
	}
	for _, c := range cases {
		for f, want := range map[family]string{ipv4: c.ipv4, ipv6: c.ipv6} {
			name := nodeSetName(f, *selecting(t, c.selector).Nodes)
			var got []string
			for _, e := range sets[slices.IndexFunc(sets, func(s set) bool { return s.name == name })].elements {
				got = append(got, fmt.Sprint(e.Key[len(e.Key)-1]))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%q, %s: got the nodes %v, want %s", c.selector, f, got, want)
			}
		}
	}
}

func TestWhichNodesOpenTheClustersPorts(t *testing.T) {
	watchers := []uint16{layout.EnginePort, layout.JoinPort, layout.InspectPort}
	for role, c := range map[string]struct {
		state *local.State
		ports []uint16
	}{
		"alone":    {nil, nil},
		"watcher":  {&local.State{}, watchers},
		"replica":  {&local.State{Node: registry.Node{Replica: true}}, append(slices.Clone(watchers), layout.ClientPort, layout.PeerPort)},
		"expelled": {&local.State{Node: registry.Node{Replica: true}, Expelled: "removed"}, nil},
	} {
		h := Host{Root: t.TempDir()}
		if err := os.MkdirAll(h.path(local.Dir), 0o700); err != nil {
			t.Fatal(err)
		}
		if c.state != nil {
			if err := local.Root(h.Root).Save(*c.state); err != nil {
				t.Fatal(err)
			}
		}
		m := h.membership([]Member{{Address: address(1)}})
		admits := len(m.addresses(nil)) > 0
		if !slices.Equal(m.ports, c.ports) || admits != (c.ports != nil) {
			t.Errorf("%s: opens %v, and admits %v", role, m.ports, m.addresses(nil))
		}
	}
}
