package netplan

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissing(t *testing.T) {
	via := func(to, gateway string, metric int) Route {
		r := Route{Table: mainTable, To: netip.MustParsePrefix(to), Metric: metric}
		r.Via, _ = netip.ParseAddr(gateway) // "" is none
		return r
	}
	const all, own = "0.0.0.0/0", "192.0.2.0/24"
	gateway, other, direct := via(all, "192.0.2.1", 0), via(all, "192.0.2.9", 0), via(own, "", 0)
	for name, c := range map[string]struct {
		old, live []Route
		want      []string
	}{
		"another metric":             {[]Route{gateway}, []Route{via(all, "192.0.2.1", 1024)}, nil},
		"a DHCP client's host route": {[]Route{gateway, via("198.51.100.53/32", "192.0.2.1", 0)}, []Route{gateway}, nil},
		"a tie in another order":     {[]Route{gateway, other}, []Route{other, gateway}, nil},
		"the loser of a tie":         {[]Route{gateway, other}, []Route{gateway}, nil},
		"an unused route":            {[]Route{gateway, via(all, "192.0.2.9", 5)}, []Route{gateway}, nil},
		"no default route":           {[]Route{gateway, direct}, []Route{direct}, []string{"the default route via 192.0.2.1"}},
		"another gateway first":      {[]Route{gateway}, []Route{other, via(all, "192.0.2.1", 5)}, []string{"the default route via 192.0.2.1"}},
		"a shadowed route": {
			[]Route{via(own, "192.0.2.1", 0), direct}, []Route{direct, via(own, "192.0.2.1", 0)}, []string{"the route to 192.0.2.0/24 via 192.0.2.1"},
		},
	} {
		require.Equal(t, c.want, State{Routes: c.old}.Missing(State{Routes: c.live}), name)
	}
	addresses := []netip.Prefix{netip.MustParsePrefix("192.0.2.5/24"), netip.MustParsePrefix("2001:db8::5/64")}
	require.Equal(t, []string{"the address 2001:db8::5/64"}, State{Addresses: addresses}.Missing(State{Addresses: addresses[:1]}))
}
