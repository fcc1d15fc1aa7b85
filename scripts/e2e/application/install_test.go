//go:build full

package application

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// TestInstallBeforeAndAfterKexec has what `nodectl install` does over SSH without a VM.
func TestInstallBeforeAndAfterKexec(t *testing.T) {
	build := need.Build(t)
	o := &operator{binary: build + "/corebox", site: &site{Lab: lab.New(t)}}
	o.useSSH()
	add := func() *lab.Node { return o.bootServer(o.Add()) }
	nodectl := func(want string, args ...string) {
		output, err := o.nodectl(args...)
		o.T.Logf("%s", output)
		require.Regexp(o.T, "(?s)"+want+"$", fmt.Sprint(output, err))
	}
	first := add()
	o.Step("refusals", func() {
		nodectl("invalid window.*", "install", "--window", "at night", "core@"+first.Address)
		first.Run("echo ID=debian >/run/other; mount --bind /run/other /usr/lib/os-release")
		nodectl("100%.*it is a container.*nothing was changed.*", "install", "--image", build+"/slot", "--window", "Sun 03:00 2h", "core@"+first.Address)
		first.Run("test ! -e /run/corebox-install; umount /usr/lib/os-release")
		nodectl("runs corebox already.*you have not agreed.*", "install", "core@"+first.Address)
	})
	o.Step("first", func() {
		nodectl("is healthy\nlog in with.*<nil>", "install", "--no-cluster", "core@"+first.Address)
		nodectl("context is now node1.*make upgrade.*in the window 03:00 2h .UTC.\n<nil>", "install", "--yes", "root@"+first.Address)
		nodectl("is a node of the cluster node1.*<nil>", "install", "root@"+first.Address)
		nodectl("already the node node1 of the context node1.*status 1", "install", "--new-cluster", "--name", "staging", "core@"+first.Address)
		nodectl("not installed with this --window.*status 1", "install", "--window", "01:00 1h", "core@"+first.Address)
		nodectl("node1: runs 1, and is up to date\n<nil>", "upgrade", "--image", o.Slot)
	})
	o.Step("a key for the relay alone", func() {
		first.Run(`sed -i 's/^/restrict,command="nodectl context dial-stdio" /' /etc/ssh/authorized_keys.d/core`)
		nodectl("node1.*<nil>", "nodes")
		nodectl("cannot get credentials.*may only use the relay.*", "context", "add", "more", "core@"+first.Address)
	})
	o.Step("second", func() {
		second := add()
		nodectl("has a node node1.*", "install", "--yes", "--name", "node1", "root@"+second.Address)
		nodectl("is a node of the cluster node1.*<nil>", "install", "--yes", "root@"+second.Address)
		nodectl("core@"+second.Address+".*<nil>", "context", "list")
	})
	o.Step("another cluster", func() {
		third := add()
		nodectl("context is now node3.*<nil>", "install", "--yes", "--new-cluster", "root@"+third.Address)
		nodectl("cannot start a new cluster.*status 1", "install", "--yes", "--new-cluster", "root@"+third.Address)
		nodectl("node3.*<nil>", "nodes")
		nodectl("node1.*node2.*<nil>", "nodes", "--context", "node1")
		nodectl("of the context node3, and it belongs to another cluster.*", "install", "--context", "node1", "core@"+third.Address)
	})
	o.Step("sshd blocks a client that keeps trying root", func() {
		fourth := add()
		output := o.Host("sh", "-c", `cd "$0"; for i in $(seq 20); do HOME=$0 PATH=$0/bin "$1" nodectl install --window '01:00 1h' "root@$2" 2>&1; done; true`, o.Dir, o.binary, fourth.Address)
		require.Contains(o.T, output, "wait a minute, and log in as core")
	})
}
