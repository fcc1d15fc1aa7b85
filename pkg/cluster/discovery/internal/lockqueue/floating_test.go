package lockqueue

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFloating(t *testing.T) {
	front, router := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("10.0.0.1")
	queue := Sorted([]Entry{
		{Lock: "front", Node: "standby", Created: 2, Candidacy: Candidacy{Addresses: []netip.Addr{front}}},
		{Lock: "front", Node: "holder", Created: 1, Candidacy: Candidacy{Addresses: []netip.Addr{front}, Unfit: "drained"}},
		{Lock: "later", Node: "other", Created: 3, Candidacy: Candidacy{Addresses: []netip.Addr{front}}},
		{Lock: "mistyped", Node: "other", Created: 4, Candidacy: Candidacy{Addresses: []netip.Addr{router}, Unfit: CannotCarry}},
	})
	require.Equal(t, map[netip.Addr]string{front: "holder"}, queue.Floating())
	require.Equal(t, map[netip.Addr]string{front: "standby"}, queue[1:].Floating())
	queue[3].Unfit = ""
	require.Equal(t, map[netip.Addr]string{front: "holder", router: "other"}, queue.Floating())
}
