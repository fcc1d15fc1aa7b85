package network

import (
	"fmt"
	"net/netip"
	"testing"

	api "github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
)

// fill adds networks until the pools have no subnet left, and checks that FreeSubnets has foreseen each step.
func fill(t *testing.T, h testHost) (subnets []netip.Prefix) {
	for free := h.FreeSubnets(); free > 0; free-- {
		one := &api.Network{ID: fmt.Sprint(free), EnableIPv4: true}
		require.NoError(t, h.addresses(one, nil))
		require.False(t, overlapsAny(one.IPAM.Config[0].Subnet, subnets))
		subnets, h.all[one.ID] = append(subnets, one.IPAM.Config[0].Subnet), one
	}
	require.Zero(t, h.FreeSubnets())
	require.ErrorContains(t, h.addresses(&api.Network{EnableIPv4: true}, nil), "fully subnetted")
	return subnets
}

func TestTheDefaultPoolsHaveEightNetworksForEachApplication(t *testing.T) {
	subnets := fill(t, newTestHost(t, Config{}, families{}, "172.17.0.0/16"))
	require.GreaterOrEqual(t, len(subnets), 8*64)
	require.Equal(t, "172.18.0.0/16", subnets[0].String(), "as with Docker")
}

func TestPoolsThatOverlapCountOnce(t *testing.T) {
	pools := []Pool{{netip.MustParsePrefix("10.9.0.0/23"), 24}, {netip.MustParsePrefix("10.9.0.0/22"), 24}}
	require.Len(t, fill(t, newTestHost(t, Config{Pools: pools}, families{}, "10.9.3.128/25")), 3)
}
