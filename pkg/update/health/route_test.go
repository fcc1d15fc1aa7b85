package health

import (
	"fmt"
	"net"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestWhichNodesNeedADefaultRoute(t *testing.T) {
	const settings, lease = "etc/systemd/network/a.network", "run/systemd/netif/leases/2"
	four := netlink.Route{Family: netlink.FAMILY_V4, Type: unix.RTN_UNICAST, Dst: &net.IPNet{IP: net.IPv4zero}}
	six := netlink.Route{Family: netlink.FAMILY_V6, Type: unix.RTN_UNICAST, Dst: &net.IPNet{IP: net.IPv6zero}}
	blackhole := netlink.Route{Family: netlink.FAMILY_V4, Type: unix.RTN_BLACKHOLE, Dst: four.Dst}
	for _, c := range []struct {
		address, file, text string
		route               netlink.Route
		want                string
	}{
		{address: "10.0.0.2", want: "<nil>"},
		{address: "100.64.0.2", want: "<nil>"},
		{address: "203.0.113.5", want: "public address"},
		{address: "203.0.113.5", route: blackhole, want: "public address"},
		{address: "2001:db8::5", route: six, want: "<nil>"},
		{"10.0.0.2", settings, "[Network]\nAddress=10.0.0.2/24\nGateway=10.0.0.1\n", six, "for IPv4"},
		{"10.0.0.2", settings, "[Network]\nAddress=10.0.0.2/24\nGateway=10.0.0.1\n", four, "<nil>"},
		{"10.0.0.2", settings, "[Route]\nDestination=0.0.0.0/0\nGateway=10.0.0.1\n", six, "for IPv4"},
		{"10.0.0.2", settings, "[Network]\n[Route]\nDestination=10.1.0.0/16\nGateway=10.0.0.1\n", six, "<nil>"},
		{"10.0.0.2", lease, "ADDRESS=10.0.0.2\nROUTER=10.0.0.1\n", six, "for IPv4"},
		{"10.0.0.2", "etc/systemd/network/absent-card.network", "[Network]\nGateway=10.0.0.1\n", six, "<nil>"},
		{"10.0.0.2", lease, "ADDRESS=10.0.0.2\n", six, "<nil>"},
		{"10.0.0.2", lease, "ROUTER=10.0.0.1\nCLASSLESS_ROUTES=10.2.0.0/16,10.0.0.1\n", six, "<nil>"},
	} {
		root := fstest.MapFS{"run/systemd/netif/links/2": {Data: []byte("NETWORK_FILE=/" + settings + "\n")}}
		if c.file != "" {
			root[c.file] = &fstest.MapFile{Data: []byte(c.text)}
		}
		require.Contains(t, fmt.Sprint(checkDefaultRoute(root, []string{c.address}, []netlink.Route{c.route})), c.want, "%+v", c)
	}
}

func TestAGatewayThatTheSettingsDeclineIsNotMissed(t *testing.T) {
	for settings, isMissed := range map[string]bool{
		"[DHCPv4]\nClientIdentifier=mac\nUseRoutes=no\n": false,
		"[DHCPv4]\nUseGateway=false\n":                   false,
		"[DHCPv4]\n[IPv6AcceptRA]\nUseGateway=no\n":      true,
	} {
		root := fstest.MapFS{
			"run/systemd/netif/links/2":  {Data: []byte("NETWORK_FILE=/a.network\n")},
			"run/systemd/netif/leases/2": {Data: []byte("ROUTER=10.0.0.1\n")},
			"a.network":                  {Data: []byte(settings)},
		}
		require.Equal(t, isMissed, hasIPv4Gateway(root), settings)
	}
}
