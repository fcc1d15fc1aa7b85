package nft

import (
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// newWriter moves the test's thread to a network namespace of its own.
func newWriter(t *testing.T) Writer {
	need.Root(t)
	need.Programs(t, "nft")
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	conn, err := Connect()
	require.NoError(t, err)
	w := NewWriter(conn, nftables.TableFamilyINet, "test")
	w.Reset()
	return w
}

func list(t *testing.T, w Writer) string {
	require.NoError(t, w.Conn.Flush())
	output, err := exec.Command("nft", "list", "ruleset").CombinedOutput()
	require.NoError(t, err, string(output))
	return string(output)
}

func TestNftReadsEachRuleAsItIsMeant(t *testing.T) {
	w := newWriter(t)
	v4, v6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	tcp, loopback := Protocol(unix.IPPROTO_TCP), ArrivesThrough("lo")
	require.NoError(t, w.AddSet(&nftables.Set{Table: w.Table, ID: 1, Name: "ports", KeyType: nftables.TypeInetService}, Ports(80)))
	w.Chain("other")
	chain := w.Chain("rules")
	rules := map[string][]Match{
		`iifname != "lo" oifname "eth0" drop`:          {Not(loopback), LeavesThrough("eth0"), Drop()},
		`iifname "lo" accept`:                          {loopback, Accept()},
		`iifname "lo" return`:                          {Not(Not(loopback)), Return()},
		"ip saddr 192.0.2.1 jump other":                {From(v4), Jump("other")},
		"ip daddr 192.0.2.1 goto other":                {To(v4), Goto("other")},
		"ip6 saddr 2001:db8::1":                        {From(v6)},
		"ip6 daddr 2001:db8::1":                        {To(v6)},
		"ip saddr 192.0.0.0/20":                        {Family(false), FromNetwork(netip.PrefixFrom(v4, 20))},
		"ip6 daddr != 2001:db8::/33":                   {Family(true), Not(ToNetwork(netip.PrefixFrom(v6, 33)))},
		"fib saddr type local fib daddr type != local": {FromLocal(), Not(ToLocal())},
		"udp dport 53":                                 {ToService(true, 53)},
		"tcp dport 443 tcp sport 1":                    {ToService(false, 443), FromPort(1)},
		"tcp dport != @ports":                          {tcp, Not(DestinationPort().In("ports"))},
		"tcp sport 10-20":                              {tcp, SourcePort().Between(Port(10), Port(20))},
		"icmpv6 type echo-request":                     {Protocol(unix.IPPROTO_ICMPV6), ICMPType().Is(128)},
		"ct state established,related":                 {Established()},
		"ct direction reply":                           {IsReply()},
		"meta mark & 0x000000ff == 0x00000095":         {HasMark(0x95, 0xff)},
		"meta mark set meta mark | 0x00002000":         {SetMark(0x2000, 0x2000)},
		"snat ip6 to 2001:db8::1":                      {SNAT(v6)},
		"dnat ip to 192.0.2.1":                         {DNAT(v4, 0)},
		"meta l4proto tcp dnat ip to 192.0.2.1:8080":   {tcp, DNAT(v4, 8080)},
	}
	for _, rule := range rules {
		w.Rule(chain, rule...)
	}
	w.Rule(chain, OpensTCP(), HasState(expr.CtStateBitNEW))
	listed := list(t, w)
	for text := range rules {
		require.Contains(t, listed, "\t"+text+"\n")
	}
	require.Regexp(t, `tcp flags (syn / syn,ack|& \(syn \| ack\) == syn) ct state new`, listed) // by the version of nft
}

func TestATransactionMayBeLarge(t *testing.T) {
	const rules, elements = 3000, 10000
	w := newWriter(t)
	chain := w.Filter("input", nftables.ChainHookInput, nftables.ChainPriorityFilter)
	for port := range uint16(rules) {
		w.Rule(chain, ToService(true, port), Drop())
	}
	var ports []uint16
	for port := range uint16(elements) {
		ports = append(ports, port)
	}
	set := &nftables.Set{Table: w.Table, ID: 1, Name: "ports", KeyType: nftables.TypeInetService}
	require.NoError(t, w.AddSet(set, Ports(ports...)))
	require.Equal(t, rules, strings.Count(list(t, w), " drop\n"))
	stored, err := w.Conn.GetSetElements(set)
	require.NoError(t, err)
	require.Len(t, stored, elements)

	w.Delete()
	w.Delete()
	require.Empty(t, list(t, w))
}
