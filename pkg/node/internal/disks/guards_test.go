package disks

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func TestOnlyPartitionsBehindStateAreNotTheSystems(t *testing.T) {
	newFileHost(t).addPartitioned("sda", fileDiskSize, "a", "b", "c")
	const missing = 9
	for state, want := range map[int][]string{1: {"/dev/sda2", "/dev/sda3", "/dev/sdb"}, 2: {"/dev/sda3", "/dev/sdb"}, missing: {"/dev/sdb"}} {
		w := &Work{bootDisk: "/dev/sda"}
		w.state.Partition = state
		var allowed []string
		for _, device := range []string{"/dev/sda1", "/dev/sda2", "/dev/sda3", "/dev/sdb"} {
			if w.checkNotSystem(extent{device: device}) == nil {
				allowed = append(allowed, device)
			}
		}
		require.Equal(t, want, allowed, "STATE is partition %d", state)
	}
	require.NoError(t, new(Work).checkNotSystem(extent{device: "/dev/sda1"}), "a live node has no boot disk")
}

func TestAnIntactTableOutranksOldSignatures(t *testing.T) {
	h := newFileHost(t)
	for _, name := range []string{"swap", "two", "mirror"} {
		h.AddDevice(name, fileDiskSize)
	}
	h.putSwap("/dev/swap", 0)
	h.putSwap("/dev/two", 0)
	h.put("/dev/two", 65536+64, "_BHRfS_M")
	h.put("/dev/mirror", fileDiskSize-1024, "Intel Raid ISM Cfg Sig. ")
	for _, device := range []string{"/dev/swap", "/dev/two", "/dev/mirror"} {
		check := func(d *disk.Disk) error { return checkNotStale(d, gpt.New(gpt.RandomGUID(), fileDiskSize, 512)) }
		require.NoError(t, open(device, os.O_RDONLY, check), device)
	}
}

func TestAnExtraPartitionMustNotOverlapState(t *testing.T) {
	table := bootTable(t)
	system := table.Partitions
	state := system[stateNumber-1]
	table.Partitions = append(table.Partitions, gpt.Partition{Number: 7, Type: gpt.GUID{7}, ID: gpt.GUID{7}, Start: state.Start + 1<<20, Size: 1 << 20})
	require.ErrorContains(t, checkSystemKept(table, system, state), "overlap")
}

func TestAnInterruptedFormatIsEncryptedWithoutAWipe(t *testing.T) {
	h := newFileHost(t)
	h.AddDevice("half", luks.MinSize)
	h.putSwap("/dev/half", 0)
	h.put("/dev/half", 0, ext4.ClaimText)
	h.expectPlans(map[string]string{"luks: [{name: a, device: /dev/half}]": "[encrypt /dev/half]"})
}

func TestAWipeIsSyncedWhenBothEndsAreZero(t *testing.T) {
	device := t.TempDir() + "/device"
	require.NoError(t, os.WriteFile(device, bytes.Repeat([]byte{1}, 3<<20), 0o600))
	openDisk = roottest.OpenDisk
	t.Cleanup(func() { openDisk = disk.Open })
	err := fsynctest.Intercept(t, func() error { return wipe(device) }, func(string, string) unix.Errno {
		content, err := os.ReadFile(device)
		require.NoError(t, err)
		require.Equal(t, 1<<20, len(bytes.Trim(content, "\x00")))
		return unix.EIO
	})
	require.ErrorIs(t, err, unix.EIO)
}
