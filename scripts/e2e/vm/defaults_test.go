//go:build full

package vm_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// bakeExtension makes an image in the layout of Flatcar's extensions: squashfs, for any
// system, with a program in /usr/local and a unit that a drop-in of a target starts.
const bakeExtension = `set -e
mkdir -p tree/usr/local/bin tree/usr/lib/extension-release.d tree/usr/lib/tmpfiles.d tree/usr/lib/systemd/system/multi-user.target.d
cd tree/usr
printf 'ID=_any\nARCHITECTURE=x86-64\nEXTENSION_RELOAD_MANAGER=1\n' >lib/extension-release.d/extension-release.greeter
printf '#!/bin/sh\necho hello >/run/greeter/said\n' >local/bin/greet
chmod +x local/bin/greet
echo 'd /run/greeter' >lib/tmpfiles.d/greeter.conf
printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/local/bin/greet\n' >lib/systemd/system/greeter.service
printf '[Unit]\nUpholds=greeter.service\n' >lib/systemd/system/multi-user.target.d/10-greeter.conf
cd ../..
mksquashfs tree greeter.raw -all-root -quiet -no-progress
`

const extensionConfig = butaneHeader + `storage:
  files:
    - path: /opt/extensions/greeter-1.raw
      contents: {source: "data:;base64,%s"}
  links:
    - {path: /etc/extensions/greeter.raw, target: /opt/extensions/greeter-1.raw}
`

// networkDefaults sets up a bond, a DHCP lease with an MTU, a route of networkd's own, and what a
// network plugin would add. Then it changes networkd's route as a config does, and restarts networkd.
const networkDefaults = `set -e
await() { timeout 300 sh -c "until $1; do sleep 2; done" || { echo "never: $1"; exit 1; }; }
mkdir -p /run/systemd/network
cd /run/systemd/network
printf '[NetDev]\nName=bond0\nKind=bond\n[Bond]\nMode=802.3ad\n' >10-bond0.netdev
printf '[NetDev]\nName=server\nKind=veth\n[Peer]\nName=client\n' >10-test.netdev
server='[Match]\nName=server\n[Network]\nAddress=192.0.2.1/24\nDHCPServer=yes\n[DHCPServer]\nEmitRouter=no\nPersistLeases=no\nSendOption=26:uint16:1450\n'
printf "$server[Route]\nDestination=203.0.113.0/24\n" >10-server.network
{ printf '[Match]\nName=client\n'; sed -n '/^\[Network\]/,$p' /usr/lib/systemd/network/80-ethernet.network; } >10-client.network
systemctl reload systemd-networkd
await 'grep -qx 1450 /sys/class/net/client/mtu'
await 'ip route | grep -q 203.0.113.0'
await 'test -e /sys/class/net/bond0'
ip rule add to 198.51.100.7 lookup 100 pref 700
ip route add 198.51.100.0/24 dev server
ip link add plugin type bridge
udevadm settle
printf "$server[Route]\nDestination=203.0.113.128/25\n" >10-server.network
systemctl try-reload-or-restart systemd-networkd
await 'ip route | grep -q 203.0.113.128'
await '! ip route | grep -q 203.0.113.0'
printf "$server[Route]\nDestination=203.0.113.192/26\n" >10-server.network
systemctl restart systemd-networkd
await 'ip route | grep -q 203.0.113.192'
`

// TestDefaults checks what the image's choice of Debian's files, modules and settings is for.
func TestDefaults(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	bake := exec.Command("sh", "-c", bakeExtension+"truncate -s 1M scsi sata; mkdir cd; bsdtar -cf cd.iso --format iso9660 --options volume-id=EXTRAS cd")
	bake.Dir = dir
	command(t, bake)
	extension, err := os.ReadFile(filepath.Join(dir, "greeter.raw"))
	if err != nil {
		t.Fatal(err)
	}
	config := writeConfig(t, filepath.Join(dir, "node.bu"), fmt.Sprintf(extensionConfig, base64.StdEncoding.EncodeToString(extension)))
	n := boot(t, vm.Config{NICModel: "e1000e", Args: slices.Concat(fwCfg(config), []string{
		"-device", "virtio-scsi-pci",
		"-drive", "if=none,id=scsi,format=raw,file=" + dir + "/scsi",
		"-device", "scsi-hd,drive=scsi,vendor=Google,product=PersistentDisk,serial=data,device_id=data",
		"-drive", "if=none,id=sata,format=raw,file=" + dir + "/sata",
		"-device", "ide-hd,drive=sata,bus=ide.0,serial=4711",
		"-drive", "if=none,id=cd,format=raw,media=cdrom,file=" + dir + "/cd.iso",
		"-device", "ide-cd,drive=cd,bus=ide.1",
	})})
	const greeted = "timeout 600 sh -c 'until test -s /run/greeter/said; do sleep 1; done'; cat /run/greeter/said"

	t.Run("extension", func(t *testing.T) {
		n.in(t).prints(settled, "", greeted, "hello", "sudo touch /opt/bin/still-writable", "")
	})
	t.Run("disk names", func(t *testing.T) {
		n.in(t).prints("sudo udevadm settle; ls /dev/disk/by-id | grep -v DVD; readlink /dev/disk/by-label/EXTRAS",
			"ata-QEMU_HARDDISK_4711\ngoogle-data\nscsi-0Google_PersistentDisk_data\n../../sr0")
	})
	t.Run("directories", func(t *testing.T) {
		n.in(t).prints("stat -c %a /; head -c 4 /etc/localtime", "755\nTZif",
			"sudo touch /media/new /var/lock/new /etc/sysctl.d/new.conf /usr/libexec/kubernetes/new; ls /var/media", "new",
			"echo vm.swappiness=7 | sudo tee -a /etc/sysctl.conf", "vm.swappiness=7")
	})
	t.Run("modules", func(t *testing.T) {
		n.in(t).prints("sudo dmesg | grep -c 'verity: sha256 using .*sha256-\\(ssse3\\|avx\\|ni\\)'", "1",
			"cat /sys/class/watchdog/watchdog0/identity", "iTCO_wdt",
			"sudo modprobe -a rbd ceph cifs vhost_net raid456 r8169; lsmod | grep -c '^realtek '", "1")
	})
	t.Run("network", func(t *testing.T) {
		n := n.in(t)
		n.pipe([]byte(networkDefaults), "sudo sh")
		n.prints("cat /sys/class/net/bond0/bonding/mode", "802.3ad 4",
			"ip rule | grep -c ^700:; ip route | grep -c ^198.51.100.0", "1\n1",
			"cat /sys/class/net/plugin/addr_assign_type", "1") // still the kernel's random address
	})
	t.Run("reboot", func(t *testing.T) {
		n := n.in(t)
		n.run("sudo rm /etc/localtime; sudo mkdir /etc/localtime") // as a container left it in an earlier release
		n.powerCycle()
		n.prints(settled, "", greeted, "hello", "head -c 4 /etc/localtime", "TZif", "ls /media; sysctl -n vm.swappiness", "new\n7")
	})
	t.Run("host's clock", func(t *testing.T) { n.in(t).followsHostClock() })
}
