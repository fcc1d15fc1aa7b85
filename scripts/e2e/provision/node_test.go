package provision

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

const stateDir = "/var/lib/corebox"

// A node is a root directory whose /dev and /sys have only its own devices.
type node struct {
	t    *testing.T
	root string
	// The names of loop devices, such as loop3. drive and data are "" until they are attached.
	boot, drive, data string
	loops             map[string]*os.File
	messages          string // a file with all that nodectl has printed
	input             string // for the next nodectl
	// cutAt is the number of calls of fsync after which the power fails, or 0.
	cutAt int
}

var errPowerCut = errors.New("the power has failed")

func newNode(t *testing.T, corebox string) *node {
	work := t.TempDir()
	n := &node{t: t, root: work + "/root", messages: work + "/messages", loops: map[string]*os.File{}}
	require.NoError(t, os.Mkdir(n.root, 0o755))
	require.NoError(t, unix.Mount("tmpfs", n.root, "tmpfs", 0, "mode=755"))
	t.Cleanup(func() {
		require.NoError(t, unix.Unmount(n.root, unix.MNT_DETACH))
		for _, loop := range n.loops {
			require.NoError(t, loop.Close())
		}
	})
	require.NoError(t, unix.Mount("", n.root, "", unix.MS_PRIVATE, ""))
	n.mkdir("/dev/disk/by-id", "/etc/systemd/system", "/proc", "/run", "/sys/real", "/sys/class/block", "/tmp", "/var")
	n.mount("proc", "/proc", "proc", 0)
	n.mount("sysfs", "/sys/real", "sysfs", unix.MS_RDONLY)
	n.write("/usr/bin/corebox", "")
	n.mount(corebox, "/usr/bin/corebox", "", unix.MS_BIND)
	for name, target := range map[string]string{
		"/home": "var/home", "/srv": "var/srv", "/bin": "usr/bin", "/sys/dev": "real/dev", "/sys/block": "real/block",
		"/usr/bin/nodectl": "corebox", "/usr/bin/sh": "corebox", "/usr/bin/hostname": "corebox",
	} {
		require.NoError(t, os.Symlink(target, n.root+name))
	}
	for _, name := range []string{"systemctl", "udevadm", "networkctl", "systemd-tmpfiles", "systemd-run", "modprobe"} {
		n.write("/usr/bin/"+name, "#!/usr/bin/sh\necho \""+name+" $*\" >>/run/commands\n")
		require.NoError(t, os.Chmod(n.root+"/usr/bin/"+name, 0o755))
	}
	n.write("/usr/lib/os-release", "ID=corebox\n")
	n.write("/etc/passwd", "root:x:0:0::/var/root:/usr/bin/sh\ncore:x:1000:1000::/var/home/core:/usr/bin/sh\n")
	n.write("/etc/group", "root:x:0:\nwheel:x:10:core\nadm:x:4:\nsudo:x:27:\nsystemd-journal:x:991:\nusers:x:100:\ndocker:x:990:core\ncore:x:1000:\n")
	n.write("/etc/shadow", "root:!:1::::::\ncore:!:1::::::\n")
	require.NoError(t, unix.Mknod(n.root+"/dev/null", unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))))
	n.makeState()
	return n
}

// makeState keeps its disk in memory, where a sync takes no time.
func (n *node) makeState() {
	const size, stateSize = 66 << 20, 63 << 20
	disk := n.sparse("boot", size)
	table := gpt.New(gpt.GUID{1}, size, 512)
	state, err := table.Add(gpt.Partition{Type: gpt.Var, ID: gpt.GUID{2}}, stateSize)
	require.NoError(n.t, err)
	file, err := os.OpenFile(disk, os.O_RDWR, 0)
	require.NoError(n.t, err)
	require.NoError(n.t, errors.Join(table.Write(file), file.Close()))
	n.attach(&n.boot, disk)
	if _, err := os.Stat("/sys/class/block/" + n.state()); err != nil { // this kernel reads no GPT
		n.addPartition(int64(state.Start), int64(state.Size))
	}
	n.expose(n.state())
	n.host("mkfs.ext4", "-q", "-b", "4096", n.root+"/dev/"+n.state())
	n.mount(n.root+"/dev/"+n.state(), "/var", "ext4", 0)
	n.mkdir(stateDir+"/ssh", "/var/home/core", "/var/root", "/var/srv")
	require.NoError(n.t, os.Chown(n.root+"/var/home/core", 1000, 1000))
}

// addPartition tells the kernel where the boot disk's first partition is, in bytes.
func (n *node) addPartition(start, size int64) {
	disk, err := os.Open("/dev/" + n.boot)
	require.NoError(n.t, err)
	partition := unix.BlkpgPartition{Start: start, Length: size, Pno: 1}
	request := unix.BlkpgIoctlArg{Op: unix.BLKPG_ADD_PARTITION, Datalen: int32(unsafe.Sizeof(partition)), Data: (*byte)(unsafe.Pointer(&partition))}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, disk.Fd(), unix.BLKPG, uintptr(unsafe.Pointer(&request)))
	require.Zero(n.t, errno)
	require.NoError(n.t, disk.Close())
}

func (n *node) state() string { return n.boot + "p1" }

// host runs a program of the host, and returns its output.
func (n *node) host(program string, args ...string) string {
	command := exec.Command(program, args...)
	output, err := command.CombinedOutput()
	require.NoError(n.t, err, "%s: %s", command, output)
	return strings.TrimSpace(string(output))
}

func (n *node) sparse(name string, size int64) string {
	n.remove("/disks/" + name)
	n.write("/disks/"+name, "")
	require.NoError(n.t, os.Truncate(n.root+"/disks/"+name, size))
	return n.root + "/disks/" + name
}

// attachLoop returns a device that exists while it is open. losetup would close it, and the host's
// udev would then replace its partitions.
func attachLoop(t *testing.T, file string) *os.File {
	device, err := mount.AttachLoop("", file, unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_PARTSCAN}})
	require.NoError(t, err)
	return device
}

// attach puts a file in the place of a device.
func (n *node) attach(device *string, file string) {
	if *device != "" {
		n.remove("/dev/"+*device, "/sys/class/block/"+*device)
		require.NoError(n.t, n.loops[*device].Close())
		delete(n.loops, *device)
	}
	loop := attachLoop(n.t, file)
	*device = filepath.Base(loop.Name())
	n.loops[*device] = loop
	n.expose(*device)
}

func (n *node) expose(device string) {
	place, err := filepath.EvalSymlinks("/sys/class/block/" + device)
	require.NoError(n.t, err)
	require.NoError(n.t, os.Symlink("../../real"+strings.TrimPrefix(place, "/sys"), n.root+"/sys/class/block/"+device))
	var major, minor uint32
	_, err = fmt.Sscanf(n.read("/sys/class/block/"+device+"/dev"), "%d:%d", &major, &minor)
	require.NoError(n.t, err)
	require.NoError(n.t, unix.Mknod(n.root+"/dev/"+device, unix.S_IFBLK|0o600, int(unix.Mkdev(major, minor))))
}

// setDrive attaches a config drive with these files. Without any, its device is blank.
func (n *node) setDrive(files map[string]string) {
	n.remove("/cidata")
	for name, text := range files {
		n.write("/cidata/"+name, text)
	}
	image := n.sparse("drive", 2<<20)
	if files != nil {
		n.host("mkfs.ext4", "-q", "-O", "^has_journal", "-L", "cidata", "-d", n.root+"/cidata", image)
	}
	n.attach(&n.drive, image)
}

func (n *node) attachBlankDisk() {
	n.attach(&n.data, n.sparse("data", 16<<20))
	n.remove(dataDisk)
	require.NoError(n.t, os.Symlink("../../"+n.data, n.root+dataDisk))
}

// swapID returns the UUID in the data disk's swap header, or "" if it has no such header.
func (n *node) swapID() string {
	disk, err := os.Open(n.root + dataDisk)
	require.NoError(n.t, err)
	defer func() { _ = disk.Close() }()
	page := make([]byte, os.Getpagesize())
	_, err = disk.ReadAt(page, 0)
	require.NoError(n.t, err)
	if !strings.HasSuffix(string(page), "SWAPSPACE2") {
		return ""
	}
	return fmt.Sprintf("%x", page[1036:1052])
}

func (n *node) mount(source, name, kind string, flags uintptr) {
	require.NoError(n.t, unix.Mount(source, n.root+name, kind, flags, ""))
}

func (n *node) mkdir(names ...string) {
	for _, name := range names {
		require.NoError(n.t, os.MkdirAll(n.root+name, 0o755))
	}
}

func (n *node) write(name, text string) {
	n.mkdir(filepath.Dir(name))
	require.NoError(n.t, os.WriteFile(n.root+name, []byte(text), 0o644))
}

// read returns "" for a file that does not exist.
func (n *node) read(name string) string {
	text, _ := os.ReadFile(n.root + name)
	return string(text)
}

func (n *node) has(name string) bool {
	_, err := os.Lstat(n.root + name)
	return err == nil
}

func (n *node) glob(patterns ...string) (names []string) {
	for _, pattern := range patterns {
		found, err := filepath.Glob(n.root + pattern)
		require.NoError(n.t, err)
		for _, name := range found {
			names = append(names, strings.TrimPrefix(name, n.root))
		}
	}
	return names
}

func (n *node) remove(names ...string) {
	for _, name := range names {
		require.NoError(n.t, os.RemoveAll(n.root+name))
	}
}

// start boots the node until it stays up: again after a power cut, and whenever it asks for a reboot.
func (n *node) start() error {
	defer func() { n.cutAt = 0 }()
	for range 6 {
		err := n.bootOnce()
		if !errors.Is(err, errPowerCut) && !n.wantsReboot() {
			return err
		}
	}
	return errors.New("the node reboots again and again")
}

func (n *node) wantsReboot() bool {
	return strings.Contains(n.read("/run/commands"), "start reboot.target")
}

// bootOnce does what init and the units corebox-provision, sshd, corebox-instance and corebox-first-boot do.
func (n *node) bootOnce() error {
	const hostKey = stateDir + "/ssh/ssh_host_ed25519_key"
	n.remove(n.glob("/run/*")...)
	n.mkdir("/run/corebox", "/run/systemd")
	require.NoError(n.t, os.Symlink("/dev/"+n.state(), n.root+"/run/corebox/state-device"))
	if n.has(stateDir + "/clone-requested") {
		n.write(stateDir+"/config/cloned", "")
		n.remove(stateDir+"/machine-id", hostKey, stateDir+"/clone-requested")
	}
	if !n.has(stateDir + "/machine-id") {
		n.write(stateDir+"/first-boot", "")
		n.write(stateDir+"/machine-id", rand.Text())
	}
	if n.has(stateDir+"/first-boot") || n.has(stateDir+"/config/undo.json") {
		if err := n.nodectl("provision"); err != nil || n.wantsReboot() {
			return err
		}
	}
	if !n.has(hostKey) {
		n.write(hostKey, rand.Text())
	}
	if n.has(stateDir + "/config/instance-id") {
		if err := n.nodectl("check-instance"); err != nil {
			return err
		}
	}
	if !n.has("/run/systemd/first-boot") {
		return nil
	}
	return n.nodectl("complete-first-boot")
}

// identity returns the machine ID and the host key.
func (n *node) identity() [2]string {
	return [2]string{n.read(stateDir + "/machine-id"), n.read(stateDir + "/ssh/ssh_host_ed25519_key")}
}
