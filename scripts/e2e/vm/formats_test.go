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
)

// readVMDK uses libvmdk, because 7-Zip takes no compressed VMDK of qemu-img's.
const readVMDK = `import pyvmdk, sys
disk = pyvmdk.handle()
disk.open(sys.argv[1])
disk.open_extent_data_files()
while data := disk.read(1 << 20): sys.stdout.buffer.write(data)`

// TestImageFormats reads each image of `make image` with a program that has not written it. All hold
// the raw disk and then zeros, as does the grown disk that TestPlatforms boots. TestLibvirt boots the qcow2.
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
}

// builtImage returns the path of an image of `make image DEV=-dev`, unless a later `make disk` has outdated it.
func builtImage(t *testing.T, name string) string {
	t.Helper()
	const hint = "run 'make image DEV=-dev'"
	path := filepath.Join(build, name)
	image, err := os.Stat(path)
	require.NoError(t, err, hint)
	slot, err := os.Stat(filepath.Join(build, "slot/made"))
	require.NoError(t, err, hint)
	require.False(t, image.ModTime().Before(slot.ModTime()), "%s is outdated; %s", path, hint)
	return path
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
