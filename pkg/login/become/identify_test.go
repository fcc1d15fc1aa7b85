package become

import (
	"os"
	"runtime"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestWhoIsRefusedBeforeTheRequestIsRead(t *testing.T) {
	need.Root(t)
	identify := func(uid int, name, text string) error {
		root := hostWith("")
		root[name] = &fstest.MapFile{Data: []byte(text)}
		_, conn := connect(t, uid)
		_, err := (&Server{Root: root, Group: "wheel"}).identify(conn)
		return err
	}
	require.NoError(t, identify(0, "etc/shadow", ""))
	require.ErrorContains(t, identify(64124, "etc/shadow", ""), "ops is not in the group wheel")
	require.ErrorIs(t, identify(0, "etc/shadow", "root:*:19000:::::1:\n"), errExpired)
	require.ErrorContains(t, identify(0, "etc/shadow/a directory", ""), "cannot check the account")
}

func TestARuleForAnotherAddressLeavesAnAdministrator(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // for good: the thread ends with its network namespace
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	const sudoers = "core 203.0.113.77=!ALL"
	c := callOf(t, "core", sudoers)
	require.False(t, IsAdministrator(hostWith(sudoers), "wheel", c.db, c.caller.User), "the addresses may be hidden")

	loopback, err := netlink.LinkByName("lo")
	require.NoError(t, err)
	address, err := netlink.ParseAddr("192.0.2.1/24")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrAdd(loopback, address))
	require.True(t, IsAdministrator(hostWith(sudoers), "wheel", c.db, c.caller.User))
}

func TestOnlySudoIMakesALoginShell(t *testing.T) {
	command := append(loginWrapper(), "id")
	cmd, err := prepare(t, "core", "", Request{Command: command, Dir: workspace(t)})
	require.NoError(t, err)
	require.Equal(t, command, cmd.Args)
}

func TestAServerThatIsNotRootChangesNoIdentity(t *testing.T) {
	workspace(t)
	c, result := callOf(t, "core", ""), make(chan error)
	var changes bool
	go func() {
		runtime.LockOSThread() // for good: the thread ends with its changed identity
		const keep = ^uintptr(0)
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, keep, 64123, keep); errno != 0 {
			result <- errno
			return
		}
		cmd, err := c.prepare(Request{Command: []string{"sh"}, Dir: "/"}, make([]*os.File, 3))
		changes = err == nil && cmd.SysProcAttr.Credential != nil
		result <- err
	}()
	require.NoError(t, <-result)
	require.False(t, changes)
}
