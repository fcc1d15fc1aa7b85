//go:build full

package clustertest_test

import (
	"errors"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestDegradedStateFull(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	n := c.Add()
	state := n.Root.Path("/var")
	require.NoError(t, errors.Join(os.Mkdir(state, 0o755), unix.Mount("tmpfs", state, "tmpfs", 0, "size=400m")))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(state, unix.MNT_DETACH)) })
	n.PowerOn()
	n.MustRun("nodectl", "init")
	put(t, n, "/key", "before")

	n.MustRun("sh", "-c", `fallocate -l $(($(df --output=avail -k var | tail -1) - 20000))K var/filler`)
	await(t, n, "NOSPACE", "kvctl", "alarm", "list")
	refused(t, n, "space exceeded", "kvctl", "put", "/key", "during")
	await(t, n, "before", "kvctl", "get", "/key")
	await(t, n, "n1 10.77.0.1 unhealthy", "nodectl", "nodes")
	await(t, n, "n1: store alarm NOSPACE", "nodectl", "nodes")

	n.MustRun("rm", "var/filler")
	put(t, n, "/key", "after")
	await(t, n, "n1 10.77.0.1 healthy", "nodectl", "nodes")
}

func TestSubnetAndIPv6(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	a, b := add(c), add(c)
	for i, n := range c.Nodes {
		require.NoError(t, n.Do(func() error {
			link, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			return netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.IP{0: 0xfd, 15: byte(i + 1)}, Mask: net.CIDRMask(64, 128)}, Flags: unix.IFA_F_NODAD})
		}))
	}
	refused(t, a, "choose one with --subnet", "nodectl", "init")
	a.MustRun("nodectl", "init", "--subnet", "fd00::/64")
	b.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket"))
	await(t, b, "n1 fd00::1 healthy voter", "nodectl", "nodes")
	await(t, a, "n2 fd00::2 healthy learner", "nodectl", "nodes")
	await(t, b, "OK", shell(credentials(a, "alice", "operator"), "etcdctl put /key value")...)
	b.MustRun("nodectl", "init", "--subnet", clustertest.Subnet)
	await(t, a, "n2 10.77.0.2 healthy learner", "nodectl", "nodes")
}
