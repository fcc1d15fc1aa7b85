package network

import (
	"bytes"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	api "github.com/moby/moby/api/types/network"
	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

const sysctls = "/proc/sys/net/"

// A testHost gives the test's goroutine a network namespace, and a root with files in place of the sysctls.
type testHost struct {
	*Networks
	root   *roottest.Root
	logged *test.Hook
}

func newTestHost(t *testing.T, config Config, routes families, subnets ...string) testHost {
	root := roottest.Enter(t)
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	value := map[bool]string{false: "0\n", true: "1\n"}
	root.Write(sysctls+forwardIPv4, value[routes.v4])
	root.Write(sysctls+forwardIPv6, value[routes.v6])
	one := &api.Network{ID: "0123456789ab", Driver: "bridge"}
	for _, subnet := range subnets {
		one.IPAM.Config = append(one.IPAM.Config, api.IPAMConfig{Subnet: netip.MustParsePrefix(subnet)})
	}
	log, logged := test.NewNullLogger()
	n := &Networks{
		config: config, walled: !config.NoFirewall, log: logrus.NewEntry(log), restored: true,
		all: map[string]*api.Network{one.ID: one}, members: map[string]*member{},
	}
	return testHost{n, root, logged}
}

func forwarding() families { return families{enabled(forwardIPv4), enabled(forwardIPv6)} }

// rulesCompare reports whether a rule in the kernel compares something with a value.
func rulesCompare(t *testing.T, value []byte) bool {
	conn := new(nftables.Conn)
	chains, err := conn.ListChains()
	require.NoError(t, err)
	for _, chain := range chains {
		rules, err := conn.GetRules(chain.Table, chain)
		require.NoError(t, err)
		for _, rule := range rules {
			for _, e := range rule.Exprs {
				if comparison, compares := e.(*expr.Cmp); compares && bytes.HasPrefix(comparison.Data, value) {
					return true
				}
			}
		}
	}
	return false
}

func TestForwardingMakesNoRouterOfAHost(t *testing.T) {
	v4, v6, both := families{v4: true}, families{v6: true}, families{true, true}
	const subnet4, subnet6 = "10.9.0.0/24", "fd00:9::/64"
	dual := []string{subnet4, subnet6}
	for name, c := range map[string]struct {
		config                    Config
		subnets                   []string
		routes, forwards, blocked families // routes: before boxd
		warns                     bool
	}{
		"IPv4":                   {subnets: []string{subnet4}, forwards: v4, blocked: v4},
		"IPv6":                   {subnets: []string{subnet6}, forwards: v6, blocked: v6},
		"both":                   {subnets: dual, forwards: both, blocked: both},
		"both, with IPv6 first":  {subnets: []string{subnet6, subnet4}, forwards: both, blocked: both},
		"a router stays one":     {subnets: dual, routes: both, forwards: both},
		"no forwarding":          {config: Config{NoForwarding: true}, subnets: dual},
		"routing":                {config: Config{Routing: true}, subnets: dual, forwards: both},
		"no firewall":            {config: Config{NoFirewall: true}, subnets: dual, forwards: both, warns: true},
		"routing without either": {config: Config{NoFirewall: true, Routing: true}, subnets: dual, forwards: both},
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t, c.config, c.routes, c.subnets...)
			for range 2 { // the second time, forwarding is on
				require.NoError(t, h.protect())
				blocked, err := markedBefore(noRouting)
				require.NoError(t, err)
				require.Equal(t, c.blocked, blocked)
				require.Equal(t, c.forwards, forwarding())
			}
			if c.warns {
				require.Len(t, h.logged.Entries, 1)
			} else {
				require.Empty(t, h.logged.Entries)
			}
		})
	}
}

func TestTheLastEnginesRulesStayUntilAllContainersAreKnown(t *testing.T) {
	h := newTestHost(t, Config{}, families{}, "10.9.0.0/24")
	h.restored = false
	require.NoError(t, h.protect())
	h.followNodes()
	chains, err := new(nftables.Conn).ListChains()
	require.NoError(t, err)
	require.Empty(t, chains)
	require.Zero(t, forwarding())
}

func TestTheHostsOwnBridgesGoOnSwitching(t *testing.T) {
	h := newTestHost(t, Config{}, families{}, "10.9.0.0/24")
	h.root.Write(sysctls+"bridge/bridge-nf-call-iptables", "1\n")
	require.NoError(t, netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "switch0"}}))
	require.NoError(t, h.protect())
	require.True(t, rulesCompare(t, []byte("switch0")))
}

func TestPrivatePortsFollowTheClustersNodes(t *testing.T) {
	t.Setenv("COREBOX_ROOT", "/")
	synctest.Test(t, func(t *testing.T) { // so that no timer fires: its goroutine would be in the host's namespace
		h := newTestHost(t, Config{DirectRouting: true}, families{}, "10.9.0.0/24")
		t.Cleanup(func() { h.restored = false })
		first, second := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		h.root.Write(hostnet.NodesFile, first.String())
		require.NoError(t, h.protect())
		require.Nil(t, h.admitted.timer, "there is no private port")

		to := netip.MustParseAddrPort("10.9.0.2:80")
		h.members["web"] = &member{
			id: "web", plugs: map[string]*api.EndpointSettings{"0123456789ab": {NetworkID: "0123456789ab", IPAddress: to.Addr()}},
			open:      map[api.Port]bool{api.MustParsePort("80/tcp"): true},
			published: []*published{{forward: forward{host: netip.AddrPortFrom(privateport.Address(), 8080), to: to}}},
		}
		require.NoError(t, h.protect())
		require.True(t, rulesCompare(t, first.AsSlice()))
		require.True(t, h.opened[opening{bridge: "br-0123456789ab", to: to}])

		timer := h.admitted.timer
		require.True(t, timer.Stop())
		h.followNodes()
		require.Same(t, timer, h.admitted.timer, "the rules were written although nothing has changed")
		require.True(t, timer.Reset(nodesInterval), "it would not look again")

		require.NoError(t, os.WriteFile(hostnet.NodesFile, []byte(second.String()), 0o644))
		h.followNodes()
		require.False(t, rulesCompare(t, first.AsSlice()))
		require.True(t, rulesCompare(t, second.AsSlice()))
		require.False(t, timer.Stop(), "two timers run")
		require.True(t, h.admitted.timer.Stop())
	})
}
