package disks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/mkfs"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func run(command ...string) error {
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, output)
	}
	return nil
}

// testHost runs this host's own mkfs programs. Not every kernel can read a GPT, so partx
// tells it the partitions of a device, if one is named.
func testHost(state, device string) Host {
	tool := func(_ context.Context, name string, args ...string) error {
		return run(append([]string{name}, args...)...)
	}
	settle := func() {
		_ = run("udevadm", "settle")      // a container has no udev
		_ = run("partx", "--add", device) // fails if the kernel knows them
	}
	return Host{State: state, Run: run, Tool: tool, Settle: settle}
}

func loopDisk(t *testing.T, mib int64) string { return loopDiskOf(t, mib<<20) }

func loopDiskOf(t *testing.T, size int64) string {
	need.Root(t)
	need.Programs(t, "losetup")
	file := filepath.Join(t.TempDir(), "disk")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	require.NoError(t, os.Truncate(file, size))
	output, err := exec.Command("losetup", "--find", "--show", "--partscan", file).Output()
	if err != nil {
		need.Missing(t, "loop devices ("+err.Error()+")")
	}
	device := strings.TrimSpace(string(output))
	t.Cleanup(func() { require.NoError(t, run("losetup", "-d", device)) })
	return device
}

// setUp carries out a storage section in which DISK stands for a device.
func setUp(t *testing.T, h Host, device, storage string) error {
	t.Helper()
	var report document.Report
	text := "variant: fcos\nversion: 1.5.0\nstorage: {" + strings.ReplaceAll(storage, "DISK", device) + "}"
	c := config.Load("f", []byte(text), config.Options{}, &report)
	Check(c, &report)
	if report.Failed() {
		t.Fatal(&report)
	}
	work := h.Survey(c, &report)
	if report.Failed() {
		return errors.New(report.String())
	}
	return errors.Join(work.Apply(t.Context()), work.Unmount())
}

func refused(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func probe(t *testing.T, device string) (found blkid.Content) {
	t.Helper()
	require.NoError(t, open(device, os.O_RDONLY, func(d *disk.Disk) (err error) {
		found, err = blkid.Probe(d)
		return err
	}))
	return found
}

func TestSurveyProtectsDisks(t *testing.T) {
	device, h := loopDisk(t, 8), testHost("", "")
	require.NoError(t, with(device, os.O_RDWR, func(d *disk.Disk) error { // holds it as a mount would
		refused(t, setUp(t, h, device, "disks: [{device: DISK, wipe_table: true}]"), "in use")
		refused(t, setUp(t, h, device, "filesystems: [{device: DISK, format: swap, wipe_filesystem: true}]"), "in use")
		refused(t, setUp(t, h, device, "raid: [{name: a, level: raid1, devices: [DISK]}]"), "in use")
		return mkfs.Swap(d.File, d.Size, mkfs.Options{})
	}))
	refused(t, setUp(t, h, device, "disks: [{device: DISK, partitions: [{number: 1}]}]"), "holds swap")
	refused(t, setUp(t, h, device, "raid: [{name: a, level: raid1, devices: [DISK]}]"), "holds swap")
	require.NoError(t, setUp(t, h, device, "filesystems: [{device: DISK, format: none, wipe_filesystem: true}]"))
	refused(t, setUp(t, h, device, "filesystems: [{device: DISK, format: xfs}]"), "at least 300 MiB")
	refused(t, setUp(t, h, device, "filesystems: [{device: DISK, format: btrfs}]"), "holds no btrfs")
	refused(t, setUp(t, h, device, "raid: [{name: a, level: raid1, devices: [DISK]}], filesystems: [{device: DISK, format: swap}]"), "listed twice")

	require.NoError(t, os.WriteFile(device, memberImage(1, 4<<10, 4<<10), 0))
	if found := probe(t, device); found.Type != "linux_raid_member" { // so mkfs.ext4 refuses it too
		t.Errorf("blkid sees %+v", found)
	}
	refused(t, setUp(t, h, device, "disks: [{device: DISK, partitions: [{number: 1}]}]"), `a member of the array "data"`)
	refused(t, setUp(t, h, device, "filesystems: [{device: DISK, format: ext4}]"), `a member of the array "data"`)
}

func TestFormats(t *testing.T) {
	const uuid = "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b"
	const storage = `disks: [{device: DISK, partitions: [{label: big, size_mib: 320}, {label: small}]}], filesystems: [
		{device: /dev/disk/by-partlabel/big, format: xfs, label: big, uuid: ` + uuid + `},
		{device: DISKp2, format: ext4, label: small, options: [-b, "2048"]}]`
	device := loopDisk(t, 400)
	require.NoError(t, setUp(t, testHost("", device), device, strings.ReplaceAll(storage, "\t", " ")))
	big, small := probe(t, device+"p1"), probe(t, device+"p2")
	if big.Type != "xfs" || big.Label != "big" || big.UUID != uuid {
		t.Errorf("the first partition holds %+v", big)
	}
	if small.Type != "ext4" || small.Label != "small" || small.BlockSize != 2048 {
		t.Errorf("the second partition holds %+v", small)
	}
	again := testHost("", device)
	again.Tool = func(_ context.Context, name string, _ ...string) error { return errors.New(name + " ran again") }
	require.NoError(t, setUp(t, again, device, strings.ReplaceAll(storage, "\t", " ")))
}

func TestPartitionsBehindAMountedState(t *testing.T) {
	device, state := loopDisk(t, 1000), t.TempDir()
	require.NoError(t, setUp(t, testHost("", device), device, "disks: [{device: DISK, partitions: [{label: ROOT-B, size_mib: 10}, {label: STATE}]}]"))
	require.NoError(t, checkUnused(device+"p2")) // mke2fs would create a file of that name
	require.NoError(t, run("mke2fs", "-q", "-t", "ext4", "-b", "4096", device+"p2", "256M"))
	require.NoError(t, run("mount", device+"p2", state))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(state, 0)) })
	precious := filepath.Join(state, "precious")
	require.NoError(t, os.WriteFile(precious, []byte("kept"), 0o600))
	h := testHost(state, "") // the kernel must learn of the new partition without partx

	const bootDisk = "disks: [{device: " + bootDiskName + ", partitions: [{label: root, size_mib: 600}, {label: extra}]}]"
	for storage, want := range map[string]string{
		"disks: [{device: DISK, wipe_table: true}]":                                         "cannot be wiped",
		"disks: [{device: DISK, partitions: [{label: extra, size_mib: 900}]}]":              "cannot shrink",
		"filesystems: [{device: DISK, format: swap, wipe_filesystem: true}]":                "in use",
		"filesystems: [{device: DISKp1, format: swap, wipe_filesystem: true}]":              "a partition of the system",
		"raid: [{name: a, level: raid1, devices: [DISKp1]}]":                                "a partition of the system",
		bootDisk + ", filesystems: [{device: DISKp2, format: swap, wipe_filesystem: true}]": "a partition of the system",
	} {
		refused(t, setUp(t, h, device, storage), want)
	}
	storage := bootDisk + ", filesystems: [{device: /dev/disk/by-partlabel/extra, format: xfs, label: extra, path: " + state + "/extra}]"
	for range 2 {
		require.NoError(t, setUp(t, h, device, storage))
	}
	require.NoError(t, open(device+"p2", os.O_RDONLY, func(d *disk.Disk) error {
		size, err := ext4.SizeOf(d)
		if size != 256<<20 || d.Size != 600<<20 {
			t.Errorf("STATE has %d MiB, and its filesystem %d", d.Size>>20, size>>20)
		}
		return err
	}))
	if found := probe(t, device+"p3"); found.Label != "extra" {
		t.Errorf("the new partition holds %+v", found)
	}
	if text, err := os.ReadFile(precious); string(text) != "kept" {
		t.Errorf("STATE's file has %q, %v", text, err)
	}
	refused(t, setUp(t, h, device, strings.Replace(storage, "600", "255", 1)), "cannot shrink")
}
