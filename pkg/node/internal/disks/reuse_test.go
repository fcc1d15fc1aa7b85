package disks

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// unalignedDisk has a size that is no multiple of 1 MiB, like most real disks, and a partition
// with ext4 that ends at a given distance from the end of the disk.
func unalignedDisk(t *testing.T, distance int64) (device string, p gpt.Partition) {
	device = loopDiskOf(t, 16<<20+700<<10)
	require.NoError(t, with(device, os.O_RDWR, func(d *disk.Disk) error {
		table := gpt.New(gpt.RandomGUID(), d.Size, d.Sector)
		p = gpt.Partition{Number: 1, Type: gpt.RandomGUID(), ID: gpt.RandomGUID(), Start: gpt.Align, Size: d.Size - distance - gpt.Align}
		table.Partitions = []gpt.Partition{p}
		return table.Write(d)
	}))
	testHost("", device).Settle()
	require.NoError(t, checkUnused(device+"p1")) // mke2fs would create a file of that name
	require.NoError(t, run("mke2fs", "-q", "-t", "ext4", "-b", "4096", device+"p1"))
	return device, p
}

func TestNewTableKeepsTheWholeFilesystem(t *testing.T) {
	const storage = "disks: [{device: DISK, wipe_table: true, partitions: [{label: data}]}], filesystems: [{device: DISKp1, format: ext4}]"
	for name, distance := range map[string]int64{"aligned": 700 << 10, "to the last usable sector": 33 * 512} {
		t.Run(name, func(t *testing.T) {
			device, p := unalignedDisk(t, distance)
			precious := bytes.Repeat([]byte("kept"), 1024)
			require.NoError(t, with(device+"p1", os.O_RDWR, func(d *disk.Disk) error {
				_, err := d.WriteAt(precious, p.Size-int64(len(precious)))
				return err
			}))
			before, err := os.ReadFile(device + "p1")
			require.NoError(t, err)
			require.NoError(t, setUp(t, testHost("", device), device, storage))
			after, err := os.ReadFile(device + "p1")
			require.NoError(t, err)
			if !bytes.Equal(before, after) {
				t.Errorf("the partition has changed; it had %d bytes, and has %d", len(before), len(after))
			}
		})
	}
}

func TestKeptFilesystemMustFit(t *testing.T) {
	device, _ := unalignedDisk(t, 700<<10)
	for _, how := range []string{"wipe_table: true, partitions: [{number: 1, size_mib: 8}]", "partitions: [{number: 1, size_mib: 8, wipe_partition_entry: true}]"} {
		storage := "disks: [{device: DISK, " + how + "}], filesystems: [{device: DISKp1, format: ext4}]"
		refused(t, setUp(t, testHost("", device), device, storage), "holds ext4 of 15 MiB, which does not fit into 8")
	}
}

func TestLeftoverTable(t *testing.T) {
	device, _ := unalignedDisk(t, 700<<10)
	require.NoError(t, os.WriteFile(device, memberImage(1, 4<<10, 4<<10), 0)) // the backup table stays
	refused(t, setUp(t, testHost("", ""), device, "disks: [{device: DISK, partitions: [{number: 1}]}]"), `a member of the array "data"`)
}

func TestForeignDataIsNotBlank(t *testing.T) {
	device, h := loopDisk(t, 8), testHost("", "")
	require.NoError(t, os.WriteFile(device, []byte("bluestore block device\n"), 0))
	for _, storage := range []string{
		"filesystems: [{device: DISK, format: swap}]",
		"raid: [{name: a, level: raid1, devices: [DISK]}]",
		"disks: [{device: DISK, partitions: [{number: 1}]}]",
	} {
		refused(t, setUp(t, h, device, storage), "holds ceph_bluestore")
	}
}

func TestSignatureAtTheEndIsNotBlank(t *testing.T) {
	const size = 8 << 20
	device, h := loopDiskOf(t, size), testHost("", "")
	require.NoError(t, with(device, os.O_RDWR, func(d *disk.Disk) error {
		_, err := d.WriteAt([]byte("Intel Raid ISM Cfg Sig. "), size-1024)
		return err
	}))
	const partitioned = "disks: [{device: DISK, partitions: [{number: 1}]}]"
	for _, storage := range []string{"filesystems: [{device: DISK, format: swap}]", "raid: [{name: a, level: raid1, devices: [DISK]}]", partitioned} {
		refused(t, setUp(t, h, device, storage), "holds isw_raid_member")
	}
	require.NoError(t, with(device, os.O_RDWR, func(d *disk.Disk) error { return gpt.New(gpt.RandomGUID(), size-gpt.Align, d.Sector).Write(d) }))
	refused(t, setUp(t, h, device, partitioned), "holds isw_raid_member")
}
