package facts

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestAPlanSaysWhereADomainLeads(t *testing.T) {
	proxy, other, foreign := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::2"), netip.MustParseAddr("198.51.100.1")
	describe := func(found ...netip.Addr) string {
		return describeRecords(found, []string{"n1"}, map[string]registry.Node{"n1": {Address: proxy}, "n2": {SecondAddress: other}})
	}
	require.Empty(t, describe())
	require.Equal(t, ", and does", describe(netip.AddrFrom16(proxy.As16())))
	require.Equal(t, "; it leads to n2 (2001:db8::2) now, so change its DNS record", describe(proxy, other))
	require.Equal(t, "; it resolves to 198.51.100.1, so change its DNS record, unless that address forwards them", describe(foreign))
}
