//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

const rentedConfig = butaneHeader + `passwd: {users: [{name: core, ssh_authorized_keys: [KEY]}]}
boot_device:
  mirror: {devices: [/dev/disk/by-id/virtio-first, /dev/disk/by-id/virtio-second]}
storage:
  disks: [{device: /dev/disk/by-id/virtio-second, wipe_table: true}]
  files: [{path: /etc/hostname, contents: {inline: rented}}]
`

// TestInstallFromARescueSystem has Debian for a hoster's rescue system, on a server whose disks hold
// an old array. One command installs a mirrored node from a channel.
func TestInstallFromARescueSystem(t *testing.T) {
	t.Parallel()
	channel := lab.New(t, "../../..")
	channel.Command("scripts/bench/reboot/debian", "build/rescue-debian.raw", "mdadm,efibootmgr")
	channel.Release("add", "--channel", "stable", "build/slot")
	key, public := newKey(t, t.TempDir())
	first, second := virtioDisk("first", sparseDisk(t, 4, ""), "bootindex=2"), virtioDisk("second", sparseDisk(t, 4, ""), "bootindex=3")
	n := start(t, vm.Config{
		Image: filepath.Join(build, "rescue-debian.raw"), Memory: 1536, Servers: channel.Servers(),
		Secrets: map[string]string{"ssh.authorized_keys.root": public},
		Args:    slices.Concat(first, second, []string{"-drive", "if=virtio,format=raw,readonly=on,file=" + filepath.Join(build, "corebox")}),
	})
	n.key = key // the node gets it only from its config
	asRoot := func(script, input string) *exec.Cmd {
		login := n.client("ssh", "-l", "root", "corebox", script)
		login.Stdin = strings.NewReader(input)
		return login
	}
	n.expect(`debian login:`)
	command(t, asRoot("cat >server.bu", strings.Replace(rentedConfig, "KEY", public, 1)))
	command(t, asRoot("cat >root.json", readConfig(t, channel.Root())))
	command(t, asRoot("cat >/sys/firmware/efi/efivars/Boot0042-8be4df61-93ca-11d2-aa0d-00e098032b8c && efibootmgr --bootorder 42,0", networkBootEntry()))
	command(t, asRoot(`set -e
dd if=$(lsblk -dnpo NAME,RO | sed -n 's/^\(.dev.vd.\) *1$/\1/p') of=/usr/local/bin/corebox bs=1M
chmod +x /usr/local/bin/corebox
mdadm --create /dev/md0 --run --assume-clean --bitmap none --level 1 --raid-devices 2 /dev/disk/by-id/virtio-first /dev/disk/by-id/virtio-second
udevadm settle`, ""))

	const install = "corebox install --disk /dev/disk/by-id/virtio-first --erase --confirm $(basename $(readlink /dev/disk/by-id/virtio-first)) " +
		"--repository http://" + vm.HostAddress + " --root root.json --config server.bu"
	refusal, err := asRoot(install, "").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(refusal), "it is in use")
	command(t, asRoot("mdadm --stop --scan", ""))
	output := command(t, asRoot(install+" && efibootmgr && sync", ""))
	t.Log(output)
	expectAll(t, output, "reboot to start it")
	require.Regexp(t, `BootOrder: 0042,[0-9A-F]{4},0000\n`, output)
	n.PowerCut()

	makeBlank(t, n.Disk) // a rescue system is gone after one boot
	n.Change(func(c *vm.Config) { c.Args = slices.Concat(first, second) })
	n.powerOn()
	n.expect(`BdsDxe: starting Boot\w+ "corebox"`)
	// The node reboots once. A BIOS for that boot tries the release's other boot loader too.
	first[3] = strings.Replace(first[3], "bootindex=2", "bootindex=0", 1)
	n.Change(func(c *vm.Config) { c.BIOS, c.Args = true, slices.Concat(first, second) })
	n.expect("rebooting to mirror the boot disk")
	n.up()
	n.prints("hostname", "rented", "test -e /sys/firmware/efi || echo bios", "bios", "findmnt -no SOURCE /var", "/dev/md0")
	n.eventually("nodectl mirror && nodectl health", `(?s)in sync.*in sync`)
}

// virtioDisk returns the arguments for /dev/disk/by-id/virtio-NAME.
func virtioDisk(name, file, options string) []string {
	return []string{"-drive", "if=none,format=raw,id=" + name + ",file=" + file, "-device", "virtio-blk-pci,drive=" + name + ",serial=" + name + "," + options}
}

// networkBootEntry is the EFI variable of an active entry whose device path is a MAC address.
func networkBootEntry() string {
	const attributes, active, title = "\x07\x00\x00\x00", "\x01\x00\x00\x00", "c\x00a\x00r\x00d\x00\x00\x00"
	path := "\x03\x0b\x25\x00" + "\x52\x54\x00\x12\x34\x56" + strings.Repeat("\x00", 26) + "\x01" + "\x7f\xff\x04\x00"
	return attributes + active + string([]byte{byte(len(path)), 0}) + title + path
}

func newKey(t *testing.T, dir string) (file, public string) {
	file = filepath.Join(dir, "key")
	command(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", file))
	return file, strings.TrimSpace(readConfig(t, file+".pub"))
}
