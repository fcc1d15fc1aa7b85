package confine

import (
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/google/nftables"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// enterNamespace gives the test's thread a network with no way out, in which 192.0.2.0/24 leads to an empty bridge.
func enterNamespace(t *testing.T) netlink.Link {
	need.Root(t)
	runtime.LockOSThread() // for good, so the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	link := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "uplink", Flags: net.FlagUp}}
	require.NoError(t, netlink.LinkAdd(link))
	address, err := netlink.ParseAddr("192.0.2.1/24")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrAdd(link, address))
	return link
}

// sendsFrom reports whether the filter passes a packet of a socket that was made in a cgroup.
func sendsFrom(t *testing.T, cgroup, to string) bool {
	dir, err := cgroupDir(cgroup)
	require.NoError(t, err)
	const script = `echo $$ >"$0/cgroup.procs" || exit 2; exec 2>/dev/null; echo >"/dev/udp/$1/9" || exit 3`
	err = exec.Command("bash", "-c", script, dir, to).Run()
	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited && exit.ExitCode() == 3 {
		return false
	}
	require.NoError(t, err)
	return true
}

func TestTheFilterFollowsTheMark(t *testing.T) {
	need.Programs(t, "bash")
	link, root, cgroup := enterNamespace(t), t.TempDir(), "/confine-"+rand.Text()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+rehearsal.File), 0o755))
	require.NoError(t, rehearsal.Mark{}.Save(root))
	engine, agent := &Filter{Root: root}, &Filter{Root: root}
	require.NoError(t, engine.Cover(cgroup))
	dir, err := cgroupDir(cgroup)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.Remove(dir)) })
	require.False(t, sendsFrom(t, cgroup, "192.0.2.2"))
	require.NoError(t, exec.Command("bash", "-c", "echo >/dev/udp/192.0.2.2/9").Run(), "the node itself is not confined")

	require.NoError(t, rehearsal.Mark{Peers: []netip.Addr{netip.MustParseAddr("192.0.2.3")}}.Save(root))
	require.NoError(t, agent.Keep())
	require.True(t, sendsFrom(t, cgroup, "192.0.2.3"))

	conn, err := nftables.New()
	require.NoError(t, err)
	conn.FlushRuleset()
	require.NoError(t, conn.Flush())
	require.True(t, sendsFrom(t, cgroup, "192.0.2.2"), "the premise")
	require.NoError(t, agent.Keep())
	require.False(t, sendsFrom(t, cgroup, "192.0.2.2"))

	require.NoError(t, netlink.LinkSetGroup(link, Group))
	require.True(t, sendsFrom(t, cgroup, "192.0.2.2"), "a bridge of boxd")
	require.NoError(t, netlink.LinkSetGroup(link, 0))

	require.NoError(t, os.Remove(root+rehearsal.File))
	require.NoError(t, agent.Keep())
	require.True(t, sendsFrom(t, cgroup, "192.0.2.2"))
}
