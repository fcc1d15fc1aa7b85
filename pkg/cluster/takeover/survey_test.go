package takeover

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// newMadeServer has a BIOS and no disk yet. It is to be installed on sda.
func newMadeServer(t *testing.T) *madeServer {
	m := &madeServer{Server: Server{root: t.TempDir(), network: staticNetwork}, t: t, request: Request{Disk: "sda"}}
	m.add("/proc/sys/kernel/kexec_load_disabled", "0")
	m.add("/proc/meminfo", "MemAvailable: 600000 kB")
	return m
}

func newPlainServer(t *testing.T) *madeServer {
	m := newMadeServer(t)
	m.mount(m.disk("sda", "bootable"), "/", 1)
	return m
}

// RHEL's installer and OVH's older images put md's superblock at the end of a member.
func TestAMirrorWithItsSuperblockAtTheEndIsKept(t *testing.T) {
	const size, magic = 8 << 30, "\xfc\x4e\x2b\xa9"
	for version, write := range map[string]func(m *madeServer, member string, level string){
		"0.90": func(m *madeServer, member, level string) {
			m.writeAt(member, size-64<<10, magic+"\x00\x00\x00\x00\x5a")
			m.writeAt(member, size-64<<10+20, "id")
			m.writeAt(member, size-64<<10+28, level)
		},
		"1.0": func(m *madeServer, member, level string) {
			m.writeAt(member, size-8<<10, magic+"\x01")
			m.writeAt(member, size-8<<10+16, "id")
			m.writeAt(member, size-8<<10+72, level)
			m.writeAt(member, size-8<<10+144, string(binary.LittleEndian.AppendUint64(nil, size/512-16)))
		},
	} {
		for level, mirrors := range map[string]bool{"\x00": false, "\x01": true} {
			m := newMadeServer(t)
			m.steps, m.request.Wipe, m.mirrors = []string{version, level}, []string{"sdb"}, mirrors
			for _, name := range []string{"sda", "sdb"} {
				member := "/dev/" + m.disk(name, "bootable")
				require.NoError(t, os.Truncate(m.path(member), size))
				write(m, member, level)
			}
			m.check()
		}
	}
}

func TestAnotherPoolOfZFSIsNoMirror(t *testing.T) {
	for other, isSame := range map[string]bool{"rpool-id": true, "tank--id": false} {
		m := newMadeServer(t)
		for name, pool := range map[string]string{"sda": "rpool-id", "sdb": other} {
			member := "/dev/" + m.disk(name, "bootable")
			m.writeAt(member, 16<<10+20, "\x00\x00\x00\x07version")
			m.writeAt(member, 16<<10+172, "\x00\x00\x00\x09pool_guid\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x01"+pool)
		}
		m.expect(isSame, "--wipe")
		m.check()
	}
}

// The kernel names any one device of a Btrfs as the source of its mount.
func TestABtrfsGoesWithEachOfItsDisks(t *testing.T) {
	m := newMadeServer(t)
	m.disk("sdb", "bootable")
	m.disk("sda", "bootable")
	m.pool("btrfs single", "sda1", "sdb1")
	m.request.Disk = "sdb"
	m.addDocker("/var/lib/docker", false)
	m.check()
}

func TestTheDiskOfBootMayBeWhatTheFirmwareStarts(t *testing.T) {
	m := newPlainServer(t)
	m.mount(m.disk("sdb", "bootable"), "/boot", 2)
	m.expect(true, `warning +\S+sdb has a boot loader and is not erased`)
	m.check()
}

// An update of Debian's GRUB may write boot code to a Linode's disk, which its loader never runs.
func TestBootCodeOnABareDiskProvesNothing(t *testing.T) {
	m := newMadeServer(t)
	m.mount(m.disk("sda", "bare"), "/", 1)
	m.writeAt("/dev/sda", 0, "\xeb\x63\x90")
	m.writeAt("/dev/sda", 510, "\x55\xaa")
	m.add("/sys/class/dmi/id/sys_vendor", "Linode")
	m.expect(true, "Direct Disk")
	m.check()
}

func TestADiskForDockersVolumesIsCarriedOver(t *testing.T) {
	m := newPlainServer(t)
	m.mount(m.disk("sdb", "table"), "/var/lib/docker/volumes", 0xda)
	m.add("/etc/fstab", "/dev/sdb1 /var/lib/docker/volumes ext2 defaults 0 0\n")
	m.fstab = []string{"/mnt/var/lib/docker/volumes ext2"}
	m.check()
}

func TestAVolumeIsWhereItsDataIs(t *testing.T) {
	m := newPlainServer(t)
	m.mount(m.disk("sdb", "table"), "/var/lib/docker", 0xda)
	m.fstab = []string{"/mnt/var/lib/docker ext2"}
	m.add("/opt/db/file", "")
	link := m.path("/var/lib/docker/volumes/db/_data")
	require.NoError(t, os.MkdirAll(filepath.Dir(link), 0o755))
	require.NoError(t, os.Symlink(m.path("/opt/db"), link))
	m.expect(true, "erases +volumes of Docker: db")
	m.check()
}

func TestOnlyAShareIsSaidToOutlastTheDisk(t *testing.T) {
	for line, isShare := range map[string]bool{
		"1 0 0:40 / /data rw - nfs4 nas:/data rw":     true,
		"1 0 0:40 / /data rw - zfs rpool/data rw":     false,
		"1 0 0:40 / /data rw - fuse.gocryptfs /.c rw": false,
		"1 0 8:3 / /data rw - ext4 /dev/loop0 rw":     false,
	} {
		m := newPlainServer(t)
		m.device("loop0")
		m.add("/proc/self/mountinfo", line+"\n")
		m.add("/data/uploads/file", "")
		m.add("/var/lib/docker/containers/0a/config.v2.json", `{"MountPoints": {"/up": {"Type": "bind", "Source": "/data/uploads", "RW": true}}}`)
		m.steps = []string{line}
		m.expect(isShare, "on /data: .*add it to the node's /etc/fstab")
		m.expect(!isShare, "on /data: .*lost")
		m.expect(isShare, "unused +directories that its containers write to: /data/uploads")
		m.check()
	}
}

func TestOtherEnginesAreNamed(t *testing.T) {
	for file, want := range map[string]string{
		"/var/lib/libvirt/images/mail.qcow2":                       "disks of virtual machines: mail.qcow2",
		"/var/lib/machines/mail/etc/hostname":                      "containers of systemd-nspawn: mail",
		"/var/lib/nerdctl/1935db59/names/default/blog":             "containers of nerdctl: blog",
		"/var/lib/nerdctl/1935db59/volumes/default/db/_data/file":  "volumes of nerdctl: db",
		"/var/snap/microk8s/common/default-storage/shop-db/a/file": "volumes of Kubernetes: shop-db",
	} {
		m := newPlainServer(t)
		m.add(file, "")
		m.expect(true, "erases +"+want+"\n")
		m.check()
	}
}

func TestAClonedFileSystemIsNotMountedByItsUUID(t *testing.T) {
	m := newPlainServer(t)
	m.mount(m.disk("sdb", "table"), "/srv", 0xda)
	copied, err := os.ReadFile(m.path("/dev/sdb1"))
	require.NoError(t, err)
	m.writeAt("/dev/"+m.disk("sdc", "table"), 0, string(copied))
	m.expect(true, "on /srv: .*same UUID")
	m.check()
}

func TestADiskBehindVMDNeedsItsDriver(t *testing.T) {
	const (
		vmd        = "/sys/devices/pci0000:00/0000:00:0e.0"
		port       = vmd + "/pci10000:e0/10000:e0:06.0"
		card       = port + "/10000:e1:00.0"
		controller = card + "/nvme/nvme0"
		subsystem  = "/sys/devices/virtual/nvme-subsystem/nvme-subsys0"
	)
	m := newMadeServer(t)
	link := func(name, target string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(m.path(name)), 0o755))
		require.NoError(t, os.Symlink(m.path(target), m.path(name)))
	}
	for dir, d := range map[string]driver{
		vmd:  {"vmd", "pci:v00008086d0000467Fsv00000000sd00000000bc01sc04i00"},
		port: {"shpchp", "pci:v00008086d0000464Dsv00000000sd00000000bc06sc04i00"},
		card: {"nvme", "pci:v0000144Dd0000A80Asv0000144Dsd0000A801bc01sc08i02"},
	} {
		m.add(dir+"/modalias", d.Alias)
		link(dir+"/driver/module", "/sys/module/"+d.Module)
	}
	m.add(controller+"/transport", "pcie")
	link(subsystem+"/nvme0", controller)
	link("/sys/class/block/plain/device", controller)
	link("/sys/class/block/multipath/device", subsystem)
	for _, disk := range []string{"plain", "multipath"} {
		used := m.drivers("/sys/class/block/" + disk)
		require.Equal(t, "vmd", driverSet{"nvme": nil}.missing(used), disk)
		require.Empty(t, driverSet{"nvme": nil, "vmd": nil}.missing(used), disk)
	}
}
