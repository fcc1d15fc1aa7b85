//go:build full

package vm_test

import (
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/vm"
)

// mirrorScript makes first.raw and second.raw from the root file system of the Debian in $debian. Each has GRUB
// on its ESP, and a half of the array at 256 MiB, with its data 1 MiB further on. data.raw is mounted on /data.
const mirrorScript = `
dd if=$debian of=root.raw bs=1M skip=256 count=3072 conv=sparse status=none
tune2fs -L root root.raw
printf 'LABEL=root / ext4 defaults 0 0\nLABEL=data /data ext4 defaults 0 0\n' >fstab
printf '[Match]\nType=ether\n[Network]\nAddress=10.0.2.50/24\nGateway=10.0.2.2\nDNS=10.0.2.3\n[Route]\nDestination=10.0.2.0/24\nGateway=10.0.2.2\n' >static
printf '[Route]\nDestination=10.9.0.0/16\nGateway=10.0.2.2\n' >>static
chmod 644 fstab static key.pub
debugfs -w -f - root.raw <<END
mkdir /data
mkdir /root/.ssh
write key.pub /root/.ssh/authorized_keys
write static /etc/systemd/network/10-static.network
rm /etc/fstab
write fstab /etc/fstab
dump /usr/lib/grub/x86_64-efi/monolithic/grubx64.efi BOOTX64.EFI
END
cat >grub.cfg <<END
search --label --set=root root
linux /vmlinuz root=LABEL=root ro quiet no_timer_check console=ttyS0,115200
initrd /initrd.img
boot
END
for disk in first.raw second.raw; do
	truncate -s 4G $disk
	sgdisk -n 1:1M:+255M -t 1:ef00 -n 2:256M:+3073M -t 2:fd00 $disk
	mformat -i $disk@@1M -F -T $((255 * 2048)) -c 4
	mmd -i $disk@@1M ::EFI ::EFI/BOOT ::EFI/debian
	mcopy -i $disk@@1M BOOTX64.EFI ::EFI/BOOT
	mcopy -i $disk@@1M grub.cfg ::EFI/debian
	dd if=root.raw of=$disk bs=1M seek=257 conv=notrunc,sparse status=none
done
rm root.raw
mkdir files; echo kept >files/note
mkfs.ext4 -q -L data -d files data.raw 64M`

// writeSuperblock makes a partition of mirrorScript a half of a RAID 1 with metadata 1.2, which mdadm would
// need the host's kernel for. The offsets are those of struct mdp_superblock_1 in linux/raid/md_p.h.
func writeSuperblock(t *testing.T, disk string, number uint32) {
	const sectors = 3072 << 11
	le, block := binary.LittleEndian, make([]byte, 260)
	for offset, value := range map[int]uint32{
		0: 0xa92b4efc, 4: 1, // the magic number, and the major version
		16: 0x1234, 72: 1, 80: sectors, 92: 2, // the array's UUID, level, size and number of disks
		128: 2048, 136: sectors, 144: 8, // where the data begins, its size, and where this block is
		160: number, 168: 1 + number, // the device's number and UUID
		200: 1, 208: 0xffffffff, 212: 0xffffffff, // the event count, and that nothing needs a resync
		220: 2, 256: 1 << 16, // the roles of two devices, which are 0 and 1
	} {
		le.PutUint32(block[offset:], value)
	}
	copy(block[32:], "any:0")
	var sum uint64
	for word := range slices.Chunk(block, 4) {
		sum += uint64(le.Uint32(word))
	}
	le.PutUint32(block[216:], uint32(sum)+uint32(sum>>32))
	f, err := os.OpenFile(disk, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(block, 256<<20+4096)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// TestInstallOverSSHKeepsAMirror takes over a Debian that GRUB starts from RAID 1, and boots the node from each disk
// alone. The second disk does that as a snapshot would: on another server, whose address DHCP does not give.
func TestInstallOverSSHKeepsAMirror(t *testing.T) {
	w := newWorkstation(t)
	debian, err := filepath.Abs(build + "/mirrored-debian.raw")
	require.NoError(t, err)
	command(t, exec.Command(filepath.Dir(build)+"/scripts/bench/reboot/debian", debian, "sudo,iproute2,mdadm,grub-efi-amd64-unsigned"))
	w.expect("debian="+debian+mirrorScript, "<nil>")
	writeSuperblock(t, w.home+"/first.raw", 0)
	writeSuperblock(t, w.home+"/second.raw", 1)
	second, data := virtioDisk("second", w.home+"/second.raw", "bootindex=2"), virtioDisk("data", w.home+"/data.raw", "write-cache=on")
	n := start(t, vm.Config{Image: w.home + "/first.raw", SSHPort: w.port, Address: "10.0.2.50", Args: slices.Concat(second, data)})
	w.awaitDebian()
	w.expect("ssh root@server 'cat /proc/mdstat /proc/cmdline'", `raid1 .*\[UU\].*BOOT_IMAGE=/vmlinuz.*<nil>`)

	// Without --yes, the command would fail if it had to ask about a difference between the networks.
	w.expect(`printf 'yes\n\n' | nodectl install --no-cluster --timeout 20m --disk /dev/vda --wipe /dev/vdb root@server`,
		`mirror +/dev/vda and /dev/vdb.*mounts +/dev/vdc \(ext4\) on /mnt/data.*route to 10.9.0.0/16.*log in with.*<nil>`)
	w.expect("ssh core@server 'ip route; cat /mnt/data/note'", `10.9.0.0/16 via 10.0.2.2.*kept\n<nil>`)
	w.expect(`ssh core@server 'for i in $(seq 400); do nodectl probe mirror 2>/dev/null && break; sleep 3; done; sudo nodectl health && nodectl mirror'`,
		`/dev/vda +in sync.*/dev/vdb +in sync.*<nil>`)
	w.expect(`ssh-keygen -q -t ed25519 -N '' -f new; ssh core@server 'cat >.ssh/authorized_keys; echo before >event; sync' <new.pub
		mv key revoked; mv new key; rm key.pub`, "<nil>")

	t.Log("the first disk alone")
	n.PowerCut()
	n.Change(func(c *vm.Config) { c.Args = data })
	n.powerOn()
	w.awaitNode("cat event /mnt/data/note; findmnt -no SOURCE /var", "before\nkept\n/dev/md0\n")

	t.Log("the second disk alone, on another server")
	n.PowerCut()
	makeBlank(t, n.Disk)
	n.Change(func(c *vm.Config) {
		c.Args, c.Address, c.NICModel = second, "10.0.2.60", "virtio-net-pci,mac=52:54:00:00:00:60"
	})
	n.powerOn()
	n.expect(`\(rescue\)`) // the menu shows itself
	require.NoError(t, n.Console.Send("2\r"))
	n.expect(`SSH keys from the config sources: 0`)
	require.NoError(t, n.Console.Send("\r"))
	n.expect(`core@debian:~\$`)
	require.NoError(t, n.Console.Send("sudo nodectl rescue network 10.0.2.60/24 10.0.2.2\r"))
	n.expect(`now has 10.0.2.60/24`)
	w.awaitNode("cat /mnt/node/var/home/core/event", "before\n")
	w.expect("mv key new; mv revoked key; status=0; ssh core@server true || status=$?; mv new key; exit $status", "Permission denied.*exit status 255")
	require.NoError(t, n.Console.Send("sudo reboot\r"))
	n.expect(`debian login:`)
	w.awaitNode("cat event; findmnt -no SOURCE /var", "before\n/dev/md0\n")
}

// awaitNode waits for a login as core, and matches the output of a script with a pattern.
func (w *workstation) awaitNode(script, want string) {
	w.t.Helper()
	w.expect("for i in $(seq 400); do ssh -o ConnectTimeout=30 core@server true 2>/dev/null && break; sleep 3; done; ssh core@server '"+script+"'", want+"<nil>")
}
