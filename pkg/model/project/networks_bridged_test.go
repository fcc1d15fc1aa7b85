package project

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichSubnetsAreBridged(t *testing.T) {
	const both = "[10.0.0.0/24 fd00::/64]"
	subnets := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("fd00::/64")}
	for text, want := range map[string]string{
		`{}`: both, `{"driver": "bridge"}`: both, `{"driver": "macvlan"}`: "[]", `{"driver": "ipvlan"}`: "[]",
		`{"driver_opts": {"com.docker.network.bridge.inhibit_ipv4": "true"}}`:          "[fd00::/64]",
		`{"driver_opts": {"com.docker.network.bridge.gateway_mode_ipv6": "isolated"}}`: "[10.0.0.0/24]",
	} {
		var definition object
		require.NoError(t, json.Unmarshal([]byte(text), &definition))
		require.Equal(t, want, fmt.Sprint(bridged(definition, subnets)), text)
	}
}
