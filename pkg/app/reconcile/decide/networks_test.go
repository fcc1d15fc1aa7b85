package decide

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
)

func TestANetworkWithoutAddressesIsRefused(t *testing.T) {
	automatic := func(name string) spec.Network {
		return spec.Network{Resource: spec.Resource{Name: name}, NeedsSubnet: true}
	}
	subnets := func(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }
	fixed := spec.Network{Resource: spec.Resource{Name: "back"}, Subnets: subnets("172.20.5.0/24")}
	for name, c := range map[string]struct {
		free     int
		back     spec.Network
		existing state.Network
		want     string
	}{
		"enough":           {free: 2, back: automatic("back")},
		"one too few":      {free: 1, back: automatic("back"), want: "the node has 1 left, and the project needs 2"},
		"one exists":       {free: 1, back: automatic("back"), existing: state.Network{Name: "back"}},
		"one is replaced":  {free: 1, back: automatic("back"), existing: state.Network{Name: "back", IsOutdated: true}},
		"one is renamed":   {free: 1, back: automatic("back"), existing: state.Network{Name: "old", IsOutdated: true}},
		"one is built in":  {free: 1, back: automatic("bridge")},
		"a free subnet":    {free: 1, back: fixed, existing: state.Network{Name: "blog", Subnets: subnets("172.21.0.0/16")}},
		"a subnet in use":  {free: 1, back: fixed, existing: state.Network{Name: "blog", Subnets: subnets("172.20.0.0/16")}, want: "overlaps that of the network blog"},
		"its own subnet":   {free: 1, back: fixed, existing: state.Network{Name: "back", Subnets: fixed.Subnets}},
		"its own, changed": {free: 1, back: fixed, existing: state.Network{Name: "back", Subnets: fixed.Subnets, IsOutdated: true}},
	} {
		web, db := service("web"), service("db")
		web.Networks, db.Networks = []spec.Network{automatic("front"), c.back}, []spec.Network{c.back}
		f := trialOf(web, db)
		f.FreeSubnets, f.Networks = &c.free, []state.Network{c.existing}
		if c.want == "" {
			require.NoError(t, planOf(t, f).Refusal(), name)
		} else {
			require.ErrorContains(t, planOf(t, f).Refusal(), c.want, name)
		}
	}
}

func TestASubnetThatHidesTheNodeIsRefused(t *testing.T) {
	lan := []netip.Prefix{netip.MustParsePrefix("10.77.0.0/24")}
	for name, c := range map[string]struct {
		bridged  []netip.Prefix
		existing string
		refused  bool
	}{
		"a new bridge":         {bridged: lan, refused: true},
		"macvlan":              {},
		"a bridge that exists": {bridged: lan, existing: "back"},
	} {
		web := service("web")
		web.Networks = []spec.Network{{Resource: spec.Resource{Name: "back"}, Subnets: lan, Bridged: c.bridged}}
		f := trialOf(web)
		f.Host, f.Networks = &hostnet.Network{Gateways: []netip.Addr{netip.MustParseAddr("10.77.0.1")}}, []state.Network{{Name: c.existing}}
		if c.refused {
			require.ErrorContains(t, planOf(t, f).Refusal(), "would hide the node's gateway 10.77.0.1", name)
		} else {
			require.NoError(t, planOf(t, f).Refusal(), name)
		}
	}
}
