package egress

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMetadataAddresses(t *testing.T) {
	all, err := MetadataAddresses("192.0.2.9,2001:db8::9")
	require.NoError(t, err)
	for _, text := range []string{"169.254.169.254", "fd00:ec2::254", "168.63.129.16", "192.0.2.9", "2001:db8::9"} {
		require.Contains(t, all, netip.MustParseAddr(text))
	}
	_, err = MetadataAddresses("192.0.2.0/24")
	require.ErrorContains(t, err, MetadataVariable)
}
