package firewall

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/resolv"
)

// observe counts the frames that the firewall has let through. It
// knows them by their broadcast address, which the kernel's own multicasts do not have.
func (w *wire) observe() (passes func(packet string) bool) {
	table := w.tables.AddTable(&nftables.Table{Name: "observer", Family: nftables.TableFamilyINet})
	chain := w.tables.AddChain(&nftables.Chain{Table: table, Name: "after", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityLast})
	w.tables.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Payload{DestRegister: nft.Register, Base: expr.PayloadBaseLLHeader, Len: 1}, &expr.Cmp{Register: nft.Register, Data: []byte{0xff}}, &expr.Counter{},
	}})
	require.NoError(w.t, w.tables.Flush())
	count := func() (passed, dropped uint64) {
		all, err := w.tables.GetRules(table, chain)
		require.NoError(w.t, err)
		return all[0].Exprs[2].(*expr.Counter).Packets, w.counters()[droppedComment][0]
	}
	return func(packet string) bool {
		passedBefore, droppedBefore := count()
		require.NoError(w.t, unix.Sendto(w.socket, w.frame(packet), 0, &unix.SockaddrLinklayer{Ifindex: w.peer.Attrs().Index}))
		w.await(packet, func() bool {
			passed, dropped := count()
			return passed > passedBefore || dropped > droppedBefore
		})
		passed, _ := count()
		return passed > passedBefore
	}
}

// Each packet that is dropped differs from one that passes in a single property.
func TestWithoutRulesOnlyTheEssentialsPass(t *testing.T) {
	w := newWire(t)
	for _, text := range []string{"192.0.2.2/24", resolv.Local + "/32", "fe80::2/64", "2001:db8::2/64"} {
		address, err := netlink.ParseAddr(text)
		require.NoError(t, err)
		address.Flags = unix.IFA_F_NODAD
		require.NoError(t, netlink.AddrAdd(w.eth0, address))
		w.await("the route to "+text, func() bool {
			routes, err := netlink.RouteGet(address.IP)
			return err == nil && routes[0].Type == unix.RTN_LOCAL
		})
	}
	open, _ := rules.Parse("firewall.conf", "allow all on eth0")
	require.NoError(t, writeTable(open, membership{}))
	passes := w.observe()
	const v4, v6, linkLocal, toResolver = " 192.0.2.1 192.0.2.2", " 2001:db8::1 2001:db8::2", " fe80::1 fe80::2", " 192.0.2.1 " + resolv.Local
	require.True(t, passes("tcp 22"+v4))
	require.NoError(t, writeTable(nil, membership{}))

	ofType := func(protocol string, icmpType int) string { return fmt.Sprintf("%s %d>0", protocol, icmpType<<8) }
	// This source has the resolver's address where an IPv4 header has its destination.
	lookalike := netip.MustParseAddr("2001:db8::1").As16()
	copy(lookalike[8:], netip.MustParseAddr(resolv.Local).AsSlice())
	disguised := " " + netip.AddrFrom16(lookalike).String()
	for _, packet := range []string{
		"udp 67>68 192.0.2.1", "udp 67>68" + v4, "udp 547>546" + linkLocal, "udp 53" + toResolver, "tcp 53" + toResolver, "igmp 0" + v4,
	} {
		require.True(t, passes(packet), packet)
	}
	for _, packet := range []string{
		"tcp 22" + v4, "tcp 22" + v6, "udp 22 192.0.2.1", "udp 22 fe80::1",
		"udp 67>22" + v4, "udp 68" + v4, "tcp 67>68" + v4, "udp 67>68" + v6,
		"udp 547>22" + linkLocal, "tcp 547>546" + linkLocal, "udp 547>546" + v6, "udp 547>546" + v4,
		"udp 53" + v4, "tcp 53" + v4, "udp 22" + toResolver, "tcp 22" + toResolver, "esp 53" + toResolver, "udp 53" + disguised, "tcp 53" + disguised,
		"igmp 0" + v6, ofType("icmp", 8) + v6, ofType("icmpv6", 128) + v4, ofType("udp", 8) + v4, ofType("udp", 128) + v6,
	} {
		require.False(t, passes(packet), packet)
	}
	for n := range 20 {
		require.Equal(t, slices.Contains([]int{3, 8, 11, 12}, n), passes(ofType("icmp", n)+v4), "ICMP type %d", n)
		require.Equal(t, n >= 1 && n <= 4, passes(ofType("icmpv6", n)+v6), "ICMPv6 type %d", n)
		n += 128
		require.Equal(t, n == 128 || n >= 130 && n <= 136 || n == 143, passes(ofType("icmpv6", n)+v6), "ICMPv6 type %d", n)
	}
}

// An IPv4 header has its source where an IPv6 header has the second word of its own.
func TestAnAddressOfOneFamilyDoesNotAdmitTheOther(t *testing.T) {
	w := newWire(t)
	for _, rule := range []string{"allow all from 192.0.2.7", "allow all from role=web"} {
		list, problems := rules.Parse("firewall.conf", rule)
		require.Empty(t, problems)
		require.NoError(t, writeTable(list, membership{members: webNodes(7)}))
		require.True(t, w.admits("udp 1 192.0.2.7"), rule)
		require.False(t, w.admits("udp 1 2001:db8:c000:207::1"), rule)
	}
}
