package nodectl

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
)

func TestRescueNetworkTakesOnlyAddresses(t *testing.T) {
	for _, c := range [][4]string{
		{"203.0.113.9/32", "192.0.2.1", "192.0.2.53", "Name=ens3\n\n[Network]\nAddress=203.0.113.9/32\nDNS=192.0.2.53\n\n[Route]\nDestination=0.0.0.0/0\nGateway=192.0.2.1\nGatewayOnLink=yes\n<nil>"},
		{"2001:db8::9/64", "fe80::1", "2001:db8::53", "Destination=::/0\nGateway=fe80::1\n"},
		{"10.0.0.9/16", "", "10.0.0.1", "DNS=10.0.0.1\n<nil>"},
		{"203.0.113.9", "", "192.0.2.53", "invalid address"},
		{"127.0.0.1/8", "", "192.0.2.53", "invalid address"},
		{"203.0.113.9/24", "fe80::1", "192.0.2.53", "invalid gateway"},
		{"2001:db8::9/64", "fe80::1%a\nDHCP=yes", "192.0.2.53", "invalid gateway"},
		{"203.0.113.9/24", "", "dns.example", "invalid DNS server"},
	} {
		s, err := parseStatic(c[0], c[1], []string{c[2]})
		require.Contains(t, fmt.Sprint(s.file("Name=ens3"), err), c[3])
	}
}

func TestRescueNetworkGuessesNoCard(t *testing.T) {
	card := func(name, kind string) netlink.Link {
		return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name, EncapType: kind}}
	}
	links := []netlink.Link{card("lo", "loopback"), card("ens3", "ether"), card("ens4", "ether")}
	require.Contains(t, fmt.Sprint(chooseCard(links[:1], "")), "no network card")
	require.Equal(t, "ens3<nil>", fmt.Sprint(chooseCard(links[:2], "")))
	require.Equal(t, "ens4<nil>", fmt.Sprint(chooseCard(links, "ens4")))
	require.Regexp(t, "--card.*ens3.*ens4", fmt.Sprint(chooseCard(links, "")))
	require.Regexp(t, "--card", fmt.Sprint(chooseCard(links[:2], "lo")))
}

func TestRescueNetworkFindsARenamedCard(t *testing.T) {
	card := func(name string, address ...byte) netlink.Link {
		return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name, PermHWAddr: net.HardwareAddr(address)}}
	}
	links := []netlink.Link{card("ens2"), card("ens3", 2, 0, 0, 0, 0, 3), card("eth0", 2, 0, 0, 0, 0, 4), card("enP1s1", 2, 0, 0, 0, 0, 4)}
	require.Equal(t, "Name=ens2", matchFor("ens2", links))
	require.Equal(t, "PermanentMACAddress=02:00:00:00:00:03", matchFor("ens3", links))
	require.Equal(t, "Name=eth0", matchFor("eth0", links))
}

func TestARescueBootReadsTheNodesNetworkFiles(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/a.network", []byte("[Network]\nDNS=192.0.2.53 192.0.2.54\n#Gateway=192.0.2.1\nGateway=fe80::1\n"), 0o644))
	require.False(t, namesIPv4Gateway(dir))
	require.NoError(t, os.WriteFile(dir+"/b.network", []byte("[Network]\nDNS=192.0.2.53\n[Route]\nGateway=192.0.2.1\n"), 0o644))
	require.True(t, namesIPv4Gateway(dir))
	require.Equal(t, []string{"192.0.2.53", "192.0.2.54"}, dnsServersIn(dir))
}
