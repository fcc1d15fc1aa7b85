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

func TestClosesMetadata(t *testing.T) {
	for _, byDefault := range []bool{false, true} {
		for value, want := range map[string]bool{"": byDefault, "true": false, "false": true} {
			labels := map[string]string{}
			if value != "" {
				labels[MetadataLabel] = value
			}
			closes, err := ClosesMetadata(labels, byDefault)
			require.NoError(t, err)
			require.Equal(t, want, closes, value)
		}
	}
	_, err := ClosesMetadata(map[string]string{MetadataLabel: "yes"}, true)
	require.ErrorContains(t, err, "must be true or false")
	_, err = ClosesMetadata(map[string]string{MetadataLabel: "true", Label: Confined}, true)
	require.ErrorContains(t, err, "remove that label")
}
