//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/vm"
)

// copyDebian writes disk.raw, on which root has the workstation's key, and which has one more file.
// It returns the path of the original.
func (w *workstation) copyDebian(file, text string) string {
	debian, err := filepath.Abs(build + "/rented-debian.raw")
	require.NoError(w.t, err)
	command(w.t, exec.Command(filepath.Dir(build)+"/scripts/bench/reboot/debian", debian, "sudo,iproute2"))
	w.write("file", text)
	w.write("edits", "write file "+file+"\nwrite key.pub /root/.ssh/authorized_keys\n")
	w.expect("cp --sparse=always "+debian+` disk.raw; chmod 644 file key.pub
		root="disk.raw?offset=$((256 << 20))"
		debugfs -R 'ls /root' "$root" | grep -q '\.ssh' || debugfs -w -R 'mkdir /root/.ssh' "$root"
		debugfs -w -f edits "$root"`, "Allocated inode.*Allocated inode.*<nil>")
	return debian
}

// rentDebian boots Debian from the only disk, behind a NAT that forwards port 22 to a static address. The
// address and the key are only on that disk, and DHCP offers another address.
func (w *workstation) rentDebian() *node {
	w.copyDebian("/etc/systemd/network/10-static.network", "[Match]\nType=ether\n[Network]\nAddress=10.0.2.50/32\n[Route]\nGateway=10.0.2.2\nGatewayOnLink=yes\n")
	n := start(w.t, vm.Config{Image: w.home + "/disk.raw", DiskSize: "8G", SSHPort: w.port, Address: "10.0.2.50"})
	w.awaitDebian()
	return n
}

// awaitDebian ignores the console, whose login Debian gives up on a slow host.
func (w *workstation) awaitDebian() {
	w.expect("for i in $(seq 400); do ssh -o ConnectTimeout=30 root@server cat /etc/debian_version && exit; sleep 3; done; false", "<nil>")
}

func TestInstallOverSSH(t *testing.T) {
	w := newWorkstation(t)
	w.rentDebian()
	w.expect(`printf 'yes\n\n' | nodectl install --timeout 20m root@server`,
		`erases +/dev/vda.*mounted on /\n.*10.0.2.50/32, .*gateway 10.0.2.2.*login keys +SHA256:.*context is now debian.*make upgrade.*window 03:00 2h .UTC.\n<nil>`)
	w.deploy("debian")
	w.expect("ssh core@server 'test ! -e /run/corebox/live && sudo nodectl firewall'", "allow tcp 22\n.*site/web +allow tcp 8080\n.*<nil>")
	w.expect("nodectl context list; nodectl nodes; cd site; appctl status; appctl exec web /busybox cat /www/index.html | cmp - ../page", "running.*<nil>")
	w.expect("nodectl install --yes root@server; "+fetchPage+" | cmp - page", "runs corebox already.*<nil>")
}

// TestInstallReturnsToTheOldSystem logs in as a user with sudo.
func TestInstallReturnsToTheOldSystem(t *testing.T) {
	w := newWorkstation(t)
	n := w.rentDebian()
	w.expect(`ssh root@server 'useradd -m admin; cp -r .ssh ~admin; chown -R admin ~admin'
		nodectl install --yes admin@server`, "sudo without a password.*nothing was changed\nexit status 1")
	w.write("wrong", "version: 2\nethernets: {all: {match: {name: 'e*'}, addresses: [10.0.2.99/24]}}\n")
	w.expect(`echo 'admin ALL=NOPASSWD: ALL' | ssh root@server tee /etc/sudoers.d/admin
		nodectl install --yes --network wrong --timeout 3m admin@server`, "nothing was erased.*exit status 1")
	n.expect(`This is a live node`)
	w.awaitDebian()
	w.expect("ssh root@server 'echo 1 >/proc/sys/kernel/kexec_load_disabled'; nodectl install --yes admin@server", "forbids kexec.*nothing was changed\nexit status 1")
}

// TestInstallOverSSHInARescueSystem also has what the others lack: a BIOS, DHCP, another SSH port, a config, and an interruption.
func TestInstallOverSSHInARescueSystem(t *testing.T) {
	w := newWorkstation(t)
	debian := w.copyDebian("/etc/ssh/sshd_config.d/port.conf", "Port 2222\n")
	w.expect("mcopy -i disk.raw@@1M ::linux ::initrd .", "<nil>")
	n := start(t, vm.Config{
		Image: debian, DiskSize: "8G", BIOS: true, Ports: map[int]int{2222: w.port},
		Kernel: w.home + "/linux", Initrd: w.home + "/initrd", Cmdline: "root=/dev/vdb2 ro fstab=no quiet no_timer_check console=ttyS0",
		Args: []string{"-drive", "if=none,id=rescue,format=raw,readonly=on,file=" + w.home + "/disk.raw", "-device", "virtio-blk-pci,drive=rescue"},
	})
	n.Change(func(c *vm.Config) { c.Kernel, c.Cmdline, c.Args = "", "", nil }) // a hoster starts it only once
	w.awaitDebian()
	w.write("config", "#cloud-config\nwrite_files: [{path: /etc/note, content: configured}]\n")
	const install = "nodectl install --yes --timeout 20m --name shop --config config root@server"
	w.expect(install+` >log 2>&1 &
		until grep -q 'writing the disk' log || ! kill -0 $!; do sleep 1; done
		cat log; kill $!`, "erases +/dev/vda.*ext4\n.*DHCP.*port 2222.*writing the disk.*<nil>")
	w.expect(install, "was interrupted.*context is now shop.*<nil>")
	w.expect(install, "runs corebox already.*<nil>")
	w.expect("sed -i s/configured/changed/ config; "+install, "not installed with this --config.*exit status 1")
	w.expect("ssh core@server 'hostname; cat /etc/note'; nodectl nodes", "shop\nconfigured.*shop.*<nil>")
}
