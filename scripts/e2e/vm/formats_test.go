//go:build full

package vm_test

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/vm"
)

// readVMDK uses libvmdk, because 7-Zip takes no compressed VMDK of qemu-img's.
const readVMDK = `import pyvmdk, sys
disk = pyvmdk.handle()
disk.open(sys.argv[1])
disk.open_extent_data_files()
while data := disk.read(1 << 20): sys.stdout.buffer.write(data)`

// TestImageFormats reads each image of `make image` with a program that has not written it. All hold
// the raw disk and then zeros, so one boot stands for all. TestLibvirt boots the qcow2.
func TestImageFormats(t *testing.T) {
	t.Parallel()
	const sevenZip = `"$(command -v 7zz || echo 7z)" e -so `
	const readVHD = sevenZip + "-tvhd corebox.vhd"
	for format, c := range map[string]struct {
		read      string
		gibibytes int64
	}{
		"vhd":        {readVHD, 4},
		"gce.tar.gz": {"bsdtar -xOf corebox.gce.tar.gz disk.raw", 4},
		"vhdx":       {sevenZip + "-tvhdx corebox.vhdx", 16},
		"vdi":        {sevenZip + "-tvdi corebox.vdi", 16},
		"ova":        {`bsdtar -C "$0" -xf corebox.ova && /usr/bin/python3 -c '` + readVMDK + `' "$0"/corebox.vmdk`, 16},
	} {
		t.Run(format, func(t *testing.T) { requireSameDisk(t, readImage(t, c.read), c.gibibytes) })
	}
	t.Run("qcow2", func(t *testing.T) {
		command(t, exec.Command("qemu-img", "check", build+"/corebox.qcow2"))
		command(t, exec.Command("qemu-img", "compare", "-f", "qcow2", "-F", "raw", build+"/corebox.qcow2", build+"/corebox.raw"))
	})
	t.Run("boot", func(t *testing.T) {
		disk := filepath.Join(t.TempDir(), "disk")
		store := exec.Command("dd", "of="+disk, "bs=1M", "iflag=fullblock", "conv=sparse")
		store.Stdin = readImage(t, readVHD)
		command(t, store)
		n := boot(t, vm.Config{Image: disk, BIOS: true, NICModel: "e1000e"})
		// The backup of the partition table was where the raw disk ends.
		expectAll(t, n.run("lsblk -bnro SIZE /dev/vda6"), `^10\d{8}$`)
		n.followsHostClock()
	})
}

// readImage returns the output of a script that runs in the build directory. Its $0 is an empty directory.
func readImage(t *testing.T, script string) io.Reader {
	reader := exec.CommandContext(t.Context(), "sh", "-c", script, t.TempDir())
	reader.Dir, reader.Stderr = build, os.Stderr
	disk, err := reader.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, reader.Start())
	t.Cleanup(func() {
		_ = disk.Close() // ends a reader that is still writing
		_ = reader.Wait()
	})
	return disk
}

func requireSameDisk(t *testing.T, disk io.Reader, gibibytes int64) {
	raw, err := os.Open(filepath.Join(build, "corebox.raw"))
	require.NoError(t, err)
	defer func() { _ = raw.Close() }()
	got, want := make([]byte, 1<<20), make([]byte, 1<<20)
	for at := int64(0); at < gibibytes<<30; at += 1 << 20 {
		size, _ := raw.ReadAt(want, at) // zeros follow its end
		clear(want[size:])
		_, err := io.ReadFull(disk, got)
		require.NoError(t, err, "at %d", at)
		require.True(t, bytes.Equal(want, got), "the disks differ at %d", at)
	}
	_, err = disk.Read(got)
	require.ErrorIs(t, err, io.EOF)
}

// followsHostClock has the PTP clock of the network card stand for Azure's. The VM does not claim to
// be on Azure, because it has no mock of Azure's services.
func (n *node) followsHostClock() {
	n.t.Helper()
	n.eventually(`cd /run/systemd
mkdir -p system/corebox-host-clock.socket.d timesyncd.conf.d
printf '[Unit]\nConditionFirmware=\n' >system/corebox-host-clock.socket.d/test.conf
printf '[Time]\nFallbackNTP=127.0.0.123\n' >timesyncd.conf.d/test.conf
ln -sf ptp0 /dev/ptp_hyperv
systemctl daemon-reload
systemctl start corebox-host-clock.socket
date +%s >/run/before
date -s @$(($(date +%s) + 864000))
systemctl restart systemd-timesyncd`, "")
	n.eventually(`journalctl -o cat -u corebox-host-clock -u systemd-timesyncd
test $(date +%s) -lt $(($(cat /run/before) + 86400))`, `Contacted time server 127\.0\.0\.123`)
	n.eventually("systemctl show -P ActiveState corebox-host-clock.service", "^inactive$")
}
