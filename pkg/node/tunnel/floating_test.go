package tunnel

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhichFloatingAddressesAConfigHas(t *testing.T) {
	ip := netip.MustParseAddr
	v := View{Self: "a", Members: []Member{{Name: "a"}, {Name: "b", SecondAddress: ip("fd00::2")}}}
	v.Floating = map[netip.Addr]string{ip("fd00::2"): "b", ip("10.0.1.1"): "removed", ip("::ffff:10.0.1.2"): "b", ip("fd00::3%eth0"): "b"}
	var want []Floating
	for last := range byte(20) {
		address := netip.AddrFrom4([4]byte{10, 0, 0, 100 + last})
		v.Floating[address], want = "b", append(want, Floating{Address: address, Holder: "b"})
	}
	require.Equal(t, want, v.floating())
}

func TestAnOpenPeerKeepsItsFloatingAddressOutsideTheTunnel(t *testing.T) {
	ip := netip.MustParseAddr
	sealed := Peer{Name: "b", Addresses: []netip.Addr{ip("10.0.0.2")}, IsSealed: true}
	open := Peer{Name: "c", Addresses: []netip.Addr{ip("10.0.0.3")}}
	c := Config{Peers: []Peer{sealed, open}, Floating: []Floating{{Address: ip("10.0.0.100"), Holder: "c"}}}
	require.Empty(t, c.closedFloating())
	require.Equal(t, sealed.Addresses, c.Followers())
}
