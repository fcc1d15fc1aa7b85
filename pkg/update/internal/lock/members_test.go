package lock

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestWhichURLsNameThisNode(t *testing.T) {
	need.Root(t)
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	lo, err := netlink.LinkByName("lo")
	require.NoError(t, err)
	address, err := netlink.ParseAddr("192.0.2.1/24")
	require.NoError(t, err)
	require.NoError(t, netlink.AddrAdd(lo, address))
	for url, want := range map[string]bool{"http://127.0.0.1:2379": true, "https://192.0.2.1:2380": true, "https://192.0.2.2:2380": false, "://": false} {
		if got := local(t.Context(), url); got != want {
			t.Errorf("%s: got %t", url, got)
		}
	}
}
