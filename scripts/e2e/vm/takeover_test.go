//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/vm"
)

// rentDebian boots Debian from the only disk, behind a NAT that forwards port 22 to a static address. The
// address and the key are only on that disk, and DHCP offers another address.
func (w *workstation) rentDebian() *node {
	debian, err := filepath.Abs(build + "/rescue-debian.raw")
	require.NoError(w.t, err)
	command(w.t, exec.Command(filepath.Dir(build)+"/scripts/bench/reboot/debian", debian, "mdadm,efibootmgr"))
	w.write("static", "[Match]\nType=ether\n[Network]\nAddress=10.0.2.50/24\nGateway=10.0.2.2\n")
	w.write("edits", "cd /etc/systemd/network\nwrite static 10-static.network\ncd /root/.ssh\nwrite key.pub authorized_keys\nls\n")
	w.expect("cp --sparse=always "+debian+` disk.raw; chmod 644 static key.pub
		root="disk.raw?offset=$((256 << 20))"
		debugfs -R 'ls /root' "$root" | grep -q '\.ssh' || debugfs -w -R 'mkdir /root/.ssh' "$root"
		debugfs -w -f edits "$root"`, "<nil>")
	n := start(w.t, vm.Config{Image: w.home + "/disk.raw", DiskSize: "8G", SSHPort: w.port, Address: "10.0.2.50"})
	w.awaitDebian(n)
	return n
}

func (w *workstation) awaitDebian(n *node) {
	n.expect(`Debian GNU/Linux \d+ debian`)
	w.expect("for i in $(seq 100); do ssh -o ConnectTimeout=30 root@server cat /etc/debian_version && exit; sleep 3; done; false", "<nil>")
}

func TestInstallOverSSH(t *testing.T) {
	w := newWorkstation(t)
	w.rentDebian()
	w.expect(`printf 'yes\n\n' | nodectl install root@server`,
		`erases +/dev/vda.*mounted on /\n.*10.0.2.50/24, .*gateway 10.0.2.2.*context is now debian.*make upgrade.*window 03:00 2h .UTC.\n<nil>`)
	w.deploy("debian")
	w.expect("ssh core@server 'test ! -e /run/corebox/live && sudo nodectl firewall'", "allow tcp 22\n.*site/web +allow tcp 8080\n.*<nil>")
	w.expect("nodectl install --yes root@server; "+fetchPage+" | cmp - page", "runs corebox already.*<nil>")
}

func TestInstallReturnsToTheOldSystem(t *testing.T) {
	w := newWorkstation(t)
	n := w.rentDebian()
	w.write("wrong", "version: 2\nethernets: {eth0: {addresses: [10.0.2.99/24]}}\n")
	w.expect("nodectl install --yes --network wrong --timeout 5m root@server", "nothing was erased.*exit status 1")
	n.expect(`This is a live node`)
	w.awaitDebian(n)
	w.expect("ssh root@server 'echo 1 >/proc/sys/kernel/kexec_load_disabled'; nodectl install --yes root@server", "forbids kexec.*nothing was changed\nexit status 1")
}
