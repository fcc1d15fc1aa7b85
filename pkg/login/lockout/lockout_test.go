package lockout

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// node has no firewall if its rules are empty.
func node(sshd, firewall string, more ...string) Node {
	root := fstest.MapFS{sshdLink: {}, "etc/ssh/sshd_config": {Data: []byte(sshd)}}
	if firewall != "" {
		root[rules.File[1:]] = &fstest.MapFile{Data: []byte(firewall)}
	}
	for i := 0; i < len(more); i += 2 {
		root[more[i]] = &fstest.MapFile{Data: []byte(more[i+1])}
	}
	return Read(root)
}

func network(addresses ...string) *hostnet.Network {
	eth0 := hostnet.Interface{Name: "eth0"}
	for _, address := range addresses {
		eth0.Addresses = append(eth0.Addresses, netip.MustParsePrefix(address))
	}
	lo := hostnet.Interface{Name: "lo", IsLocal: true, Addresses: []netip.Prefix{netip.MustParsePrefix("198.19.53.53/32")}}
	return &hostnet.Network{Interfaces: []hostnet.Interface{lo, eth0, {Name: "eth1"}}}
}

func login(from, to string) Login {
	return Login{From: netip.MustParseAddr(from), To: netip.MustParseAddr(to), Interface: "eth0"}
}

func expect(t *testing.T, err error, want, name string) {
	t.Helper()
	if want == "" {
		require.NoError(t, err, name)
	} else {
		require.ErrorContains(t, err, want, name)
	}
}

func TestCheck(t *testing.T) {
	dual, only6, cluster := network("10.0.0.5/24", "10.0.0.6/24", "fd00::5/64"), network("fd00::5/64"), network("10.0.0.5/24")
	cluster.Nodes = []netip.Addr{netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.9")}
	owner, colleague := login("192.0.2.7", "10.0.0.5"), login("198.51.100.7", "10.0.0.5")
	for name, c := range map[string]struct {
		sshd, rules string
		network     *hostnet.Network
		logins      []Login
		want        string
	}{
		"no firewall":                {"", "", dual, []Login{owner}, ""},
		"a first rule":               {"", "allow udp 51820", dual, nil, "add a rule such as 'allow tcp 22'"},
		"other services":             {"", "allow udp 22\nallow cluster\nallow deployed\nallow gre", nil, nil, "would close SSH"},
		"a range":                    {"", "allow tcp 20-30 from 192.0.2.0/24", dual, []Login{owner}, ""},
		"invalid files":              {"", "allow tcp 80\nx", dual, []Login{owner}, ""},
		"only this host":             {"", "allow all on lo\nallow tcp 22 from containers 127.0.0.1", nil, nil, "admits no other host"},
		"its own address":            {"", "allow tcp 22 from 10.0.0.5 fd00::5", dual, nil, "admits no other host"},
		"its own subnet":             {"", "allow tcp 22 from 10.0.0.6/31", dual, nil, ""},
		"one other host":             {"", "allow tcp 22 from 192.0.2.7", dual, nil, ""},
		"a missing interface":        {"", "allow tcp 22 on eth9", dual, nil, "names no interface"},
		"one without an address":     {"", "allow tcp 22 on eth1", dual, nil, "names no interface"},
		"one that is not known":      {"", "allow all on wg0", nil, nil, ""},
		"a pattern":                  {"", "allow tcp 22 on e*", dual, []Login{owner}, ""},
		"another than the session's": {"", "allow all on wg0", nil, []Login{owner}, "close SSH to 192.0.2.7"},
		"IPv4 sources on IPv6":       {"", "allow tcp 22 from 0.0.0.0/0", only6, nil, "address family"},
		"IPv6 sources on IPv6":       {"", "allow tcp 22 from 2001:db8::/32", only6, nil, ""},
		"IPv4 sshd on IPv6":          {"ListenAddress 0.0.0.0", "", only6, nil, "no ListenAddress"},
		"IPv4 sshd, IPv6 sources":    {"AddressFamily inet", "allow tcp 22 from ::/0", dual, nil, "address family"},
		"before DHCP":                {"Port 2222", "allow tcp 22", network(), nil, ""},
		"nodes of a lone node":       {"", "allow tcp 22 from nodes", dual, nil, "admits no other host"},
		"nodes of a cluster":         {"", "allow tcp 22 from nodes", cluster, []Login{login("10.0.0.9", "10.0.0.5")}, ""},
		"nodes, but not the owner":   {"", "allow tcp 22 from nodes", cluster, []Login{owner}, "close SSH to 192.0.2.7"},
		"other sources":              {"", "allow tcp 22 from 198.51.100.0/24", dual, []Login{owner}, "'allow tcp 22 from 192.0.2.7'"},
		"one of two logins":          {"", "allow tcp 22 from 198.51.100.0/24", dual, []Login{owner, colleague}, ""},
		"sshd moves":                 {"Port 2222", "allow tcp 22 from 192.0.2.0/24", dual, []Login{owner}, ""},
		"to a port of others":        {"Port 5432", "allow tcp 22\nallow tcp 5432 from containers", dual, nil, "would close SSH"},
		"loopback":                   {"ListenAddress localhost\nListenAddress ::1", "", nil, nil, "only loopback"},
		"a missing address":          {"ListenAddress 10.0.0.99", "", dual, nil, "no ListenAddress"},
		"the session's address":      {"ListenAddress 10.0.0.5", "", dual, []Login{owner}, ""},
		"another address":            {"ListenAddress 10.0.0.6", "", dual, []Login{owner}, "would not listen on 10.0.0.5"},
	} {
		before, after := node("", ""), node(c.sshd, c.rules)
		before.Network, after.Network, after.Ports = c.network, c.network, before.Moved(before.SSHD)
		expect(t, Check(before, after, c.logins), c.want, name)
	}
}

func TestWhatIsClosedOnPurposeOrAlready(t *testing.T) {
	const closed = "allow tcp 80"
	open := node("", "")
	disabled := Read(fstest.MapFS{rules.File[1:]: {Data: []byte(closed)}})
	for _, after := range []Node{disabled, node("", closed, sshdUnit, ""), node("", closed, AllowFile[1:], "")} {
		require.NoError(t, Check(open, after, nil))
	}
	require.NoError(t, Check(node("", closed), node("", "allow tcp 81"), nil))
	require.Error(t, Check(node("", closed), node("Port 23", closed), nil))
	office := "allow tcp 22 from 198.51.100.0/24"
	require.NoError(t, Check(node("", office), node("", office+"\n"+closed), []Login{login("192.0.2.7", "10.0.0.5")}))
}

func TestOptionsOfTheUnit(t *testing.T) {
	for options, want := range map[string]string{
		"-D": ":22", "-l :23": ":23", "--listen=[::]:23": "[::]:23", "-oPort=23": ":23", `-o "Port 23"`: ":23", "-f /etc/other": ":24",
	} {
		n := node("", "", sshdUnit+".d/a.conf", "[Service]\nExecStart=\nExecStart=/usr/bin/sshd "+options+"\n", "etc/other", "Port 24")
		require.Equal(t, want, n.SSHD[0].Address, options)
	}
}

func TestFollow(t *testing.T) {
	for name, c := range map[string]struct {
		rules   string
		history [][]uint16
		want    string
	}{
		"no move":             {"allow tcp 22", [][]uint16{{22}}, ""},
		"the same sources":    {"allow tcp,udp 22,80 from 192.0.2.0/24 on eth0\nallow tcp 443", [][]uint16{{22}, {2222}}, "allow tcp 2222 from 192.0.2.0/24 on eth0"},
		"the installer's":     {"allow tcp 2200", [][]uint16{{2200}, {2222}}, "allow tcp 2222"},
		"two moves":           {"allow tcp 2200", [][]uint16{{2200}, {2222}, {2223}}, "allow tcp 2223"},
		"a second port":       {"allow tcp 22", [][]uint16{{22}, {22, 2222}}, "allow tcp 2222"},
		"beside a VPN":        {"allow tcp 22\nallow all on wg0", [][]uint16{{22}, {2222}}, "allow tcp 2222"},
		"into a range":        {"allow tcp 22\nallow tcp 2000-3000 from 10.0.0.9", [][]uint16{{22}, {2222}}, "allow tcp 2222"},
		"a rule of its own":   {"allow tcp 22\nallow tcp 2222 from 10.0.0.9", [][]uint16{{22}, {2222}}, ""},
		"22 is Gitea's now":   {"allow tcp 22\nallow tcp 2222 from 10.0.0.9", [][]uint16{{22}, {2222}, {2223}}, "allow tcp 2223 from 10.0.0.9"},
		"an upgrade":          {"allow tcp 22\nallow all on wg0", [][]uint16{{2222}}, ""},
		"a closed other port": {"allow tcp 22", [][]uint16{{22, 2222}}, ""},
		"a new node":          {"allow tcp 22 from 10.0.0.9", [][]uint16{{2222}}, "allow tcp 2222 from 10.0.0.9"},
		"sshd has never run":  {"allow tcp 22", nil, ""},
	} {
		n := node("", c.rules)
		for _, ports := range c.history {
			var sshd string
			for _, port := range ports {
				sshd += fmt.Sprintln("Port", port)
			}
			n.Ports = n.Moved(node(sshd, "").SSHD)
		}
		list := n.Firewall.Rules
		deployed := rules.Rule{Group: "git", Protocols: []rules.Protocol{rules.TCP}, Ports: []rules.PortRange{{First: 22, Last: 22}}}
		require.Equal(t, "["+c.want+"]", fmt.Sprint(Follow(append(list, deployed), n.Ports)), name)
	}
}

func TestOnlyWhoReachedSSHDFollows(t *testing.T) {
	const office = "allow tcp 22 from 192.0.2.0/24"
	for _, c := range [][3]string{ // at the move, later, and what follows
		{"allow all on wg0", "allow all on wg0\nallow tcp 22", ""},
		{office, office + "\nallow tcp 22", "allow tcp 2222 from 192.0.2.0/24"},
		{office, "allow tcp 22 from 192.0.0.0/8 10.0.0.9", "allow tcp 2222 from 192.0.2.0/24"},
		{office, "allow tcp 22 from 192.0.2.7 on eth0", "allow tcp 2222 from 192.0.2.7 on eth0"},
		{office, "allow tcp 22 from 10.0.0.9 nodes containers", ""},
		{office, "allow tcp 80", ""},
		{"allow tcp 22 on wg0", "allow tcp 22 on w*\nallow tcp 22 on eth0", "allow tcp 2222 on wg0"},
		{"allow tcp 22 from nodes", "allow tcp 22 from nodes 10.0.0.9", "allow tcp 2222 from nodes"},
		{"", office, "allow tcp 2222 from 192.0.2.0/24"},
	} {
		n := node("Port 2222", c[0])
		n.Ports = History{{Ports: []uint16{22}}}
		require.Equal(t, "["+c[2]+"]", fmt.Sprint(Follow(node("", c[1]).Firewall.Rules, n.Moved(n.SSHD))), c)
	}
}

func TestANewNodeStartsFromPort22(t *testing.T) {
	for text, want := range map[string]string{
		"allow tcp 22 from 10.0.0.9\nallow all on wg0":      "[allow tcp 2222 from 10.0.0.9]",
		"allow tcp 22 from 10.0.0.9\nallow tcp 2222 on wg0": "[]",
		"allow tcp 22\nallow all from containers":           "[allow tcp 2222]",
		"allow tcp 22\nallow all on wg0":                    "[]",
	} {
		n := node("Port 2222", text)
		require.Empty(t, Follow(n.Firewall.Rules, n.Moved(n.SSHD)), "an upgrade with %s", text)
		n.IsNew = true
		require.Equal(t, want, fmt.Sprint(Follow(n.Firewall.Rules, n.Moved(n.SSHD))), text)
	}
}

// Whatever ports sshd wanders through that no rule names, exactly the first clients reach it.
func TestMovesNeitherLoseNorGainAClient(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var text strings.Builder
		first := 22 + random.IntN(2)*2178
		fmt.Fprintf(&text, "allow tcp %d from 192.0.2.0\nallow tcp 80\n", first)
		for client := 1; client < 4; client++ {
			fmt.Fprintf(&text, "allow %s from 192.0.2.%d\n", []string{"all", "tcp 22", "tcp 2200", "tcp 1-2999", "udp 22"}[random.IntN(5)], client)
		}
		start := node(fmt.Sprint("Port ", first), text.String())
		history := start.Moved(start.SSHD)
		for range 5 {
			moved := node(fmt.Sprintf("Port %d\nPort %d", 3000+random.IntN(3), 3000+random.IntN(3)), text.String())
			moved.Ports = history
			history = moved.Moved(moved.SSHD)
			for client := range 5 {
				l := login(fmt.Sprint("192.0.2.", client), "10.0.0.5")
				require.Equal(t, start.Admits(l), moved.Admits(l), "%v after %v with\n%s", l, history, &text)
			}
		}
	}
}

func TestWhatIsNotKnownCountsAsOpen(t *testing.T) {
	owner := login("192.0.2.7", "10.0.0.5")
	owner.Interface = ""
	require.True(t, node("", "allow tcp 22 on wg0").Admits(owner))
	require.NoError(t, node("", "allow tcp 22 from nodes").findWayIn())
	require.False(t, node("", "allow tcp 22 from 198.51.100.7").Admits(owner), "that rule is not for nodes")
}

func TestOnlyAnOwnersRuleForTCPNamesAPort(t *testing.T) {
	require.False(t, namesAny(node("", "allow udp 2200").Firewall.Rules, []uint16{2200}))
	list := node("", "allow tcp 2200").Firewall.Rules
	require.True(t, namesAny(list, []uint16{2200}))
	for i := range list {
		list[i].Origin = rules.Origin{}
	}
	require.False(t, namesAny(list, []uint16{2200}))
}
