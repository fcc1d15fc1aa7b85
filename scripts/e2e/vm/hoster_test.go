//go:build full

package vm_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/cavaliergopher/cpio"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/uki"
	"github.com/corebox-os/corebox/scripts/vm"
)

// rescueInit is all of a hoster's rescue system: Debian's kernel and BusyBox, in memory.
const rescueInit = `#!/busybox sh
/busybox mkdir -p /bin /dev /mnt /proc /sys /tmp
/busybox --install -s /bin
export PATH=/bin
mount -t devtmpfs none /dev; mount -t proc none /proc; mount -t sysfs none /sys
exec >/dev/console 2>&1
for module in $(grep virtio /etc/modules); do /corebox insmod $module; done
until [ -b /dev/vda ] && [ -b /dev/vdb ]; do sleep 1; done
for disk in vda vdb; do
	if [ $(cat /sys/block/$disk/ro) = 1 ]; then image=/dev/$disk; else target=$disk; fi
done
install="/corebox install --disk /dev/$target --erase --confirm $target --image $image --config /node.bu"
mkswap /dev/$target 65536 && swapon /dev/$target && $install
swapoff /dev/$target
$install
echo "rescue: status $?"
poweroff -f
`

// TestInstallFromARescueSystem installs a node with one command on another Linux, and boots it.
func TestInstallFromARescueSystem(t *testing.T) {
	t.Parallel()
	read := func(name string) []byte {
		data, err := os.ReadFile(name)
		require.NoError(t, err)
		return data
	}
	// Of the image's initramfs, only Debian's modules are used.
	modules, err := uki.Read(bytes.NewReader(read(filepath.Join(build, "slot/corebox.efi"))), ".initrd")
	require.NoError(t, err)
	initrd := bytes.NewBuffer(append(modules, make([]byte, -len(modules)&3)...))
	archive := cpio.NewWriter(initrd)
	for name, data := range map[string][]byte{
		"init": []byte(rescueInit), "busybox": read("/bin/busybox"), "corebox": read(filepath.Join(build, "corebox")),
		"node.bu": []byte(butaneHeader + "storage: {files: [{path: /etc/hostname, contents: {inline: rented}}]}\n"),
	} {
		require.NoError(t, archive.WriteHeader(&cpio.Header{Name: name, Mode: cpio.TypeReg | 0o755, Size: int64(len(data))}))
		_, err := archive.Write(data)
		require.NoError(t, err)
	}
	require.NoError(t, archive.Close())

	n := start(t, vm.Config{
		Image: sparseDisk(t, 5, ""), BIOS: true, Memory: 1536,
		Kernel: filepath.Join(build, "vmlinuz"), Initrd: writeConfig(t, filepath.Join(t.TempDir(), "initrd"), initrd.String()), Cmdline: "console=ttyS0 quiet",
		Args: []string{"-drive", "if=none,id=image,format=raw,readonly=on,file=" + filepath.Join(build, "corebox.raw"), "-device", "virtio-blk-pci,drive=image"},
	})
	n.expect("it is in use")
	require.Equal(t, "0", n.expect(`rescue: status (\d+)`)[1], n.Console.String())
	require.NoError(t, n.Wait(t.Context()))

	n.Change(func(c *vm.Config) { c.Kernel, c.Initrd, c.Args, c.Cmdline = "", "", nil, "systemd.show_status=yes" })
	require.NoError(t, n.Start(t.Context()))
	n.up()
	require.Equal(t, "rented", n.run("hostname"))
	require.Contains(t, n.run("grep ' /var ' /proc/mounts"), "/dev/vda6")
}
