package survey

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestSurroundings(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	add := func(name string, group uint32, text string) int {
		link := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name, Group: group, Flags: net.FlagUp}}
		require.NoError(t, netlink.LinkAdd(link))
		address, err := netlink.ParseAddr(text)
		require.NoError(t, err)
		require.NoError(t, netlink.AddrAdd(link, address))
		return link.Index
	}
	lan, _ := add("lan0", 0, "10.0.0.5/24"), add("docker0", containerGroup, "172.17.0.1/16")
	hops := []*netlink.NexthopInfo{{LinkIndex: lan, Gw: net.ParseIP("10.0.0.1")}, {LinkIndex: lan, Gw: net.ParseIP("10.0.0.2")}}
	for destination, route := range map[string]netlink.Route{"192.0.2.0/24": {MultiPath: hops, Table: 7}, "198.51.100.0/24": {Gw: net.ParseIP("172.17.0.2")}} {
		_, route.Dst, _ = net.ParseCIDR(destination)
		require.NoError(t, netlink.RouteAdd(&route))
	}
	n, err := Surroundings(t.TempDir())
	require.NoError(t, err)
	require.Equal(t, "[10.0.0.5/32 10.0.0.1/32 10.0.0.2/32]", fmt.Sprint(n.Vital()))
}

func TestLogins(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "proc/net"), 0o755))
	const mapped = "0000000000000000FFFF0000"
	var table []byte
	for client, state := range []string{"01", "01", "06", "01"} {
		table = fmt.Appendf(table, "0: %s0500000A:0016 %[1]s%02X0200C0:C001 %s\n", mapped, client, state)
	}
	require.NoError(t, os.WriteFile(filepath.Join(root, "proc/net/tcp6"), table, 0o644))
	var ends []func()
	for client := range 3 { // the fourth has not logged in
		ended, err := NoteLogin(root, netip.MustParseAddrPort(fmt.Sprintf("[::ffff:192.0.2.%d]:49153", client)), netip.MustParseAddrPort("10.0.0.5:22"))
		require.NoError(t, err)
		ends = append(ends, ended)
	}
	t.Setenv("SSH_CONNECTION", "")
	t.Setenv("SUDO_SSH_CONNECTION", "192.0.2.1 49153 10.0.0.5 22")
	require.Equal(t, "[{192.0.2.1 10.0.0.5 }]", fmt.Sprint(Logins(root, nil)))
	t.Setenv("SUDO_SSH_CONNECTION", "192.0.2.9 49153 10.0.0.5 22") // as in an old tmux
	require.Equal(t, "[{192.0.2.0 10.0.0.5 } {192.0.2.1 10.0.0.5 }]", fmt.Sprint(Logins(root, nil)))
	ends[0]()
	require.Len(t, Logins(root, nil), 1)
}
