package disks

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

func TestPlansForDataDisks(t *testing.T) {
	h := newFileHost(t)
	for _, name := range []string{"blank", "swap", "busy", "protected", "member", "claimed", "half", "xfs", "two"} {
		h.AddDevice(name, fileDiskSize)
	}
	h.putSwap("/dev/swap", 0)
	h.SetAttribute("protected", "ro", "1")
	h.put("/dev/member", 0, string(memberImage(1, 4<<10, 4<<10)))
	h.putSwap("/dev/claimed", 0)
	h.putExt4("/dev/claimed", 0, 8)
	h.put("/dev/claimed", 0, ext4.ClaimText)
	for _, device := range []string{"/dev/half", "/dev/xfs"} {
		h.put(device, 0, "XFSB\x00\x00\x10\x00\x00\x00\x00\x00\x00\x00\x20\x00")
	}
	h.put("/dev/half", 126, "\x01")
	h.put("/dev/swap", 126, "\x01")
	h.putSwap("/dev/two", 0)
	h.put("/dev/two", 65536+64, "_BHRfS_M")
	h.addPartitioned("sda", fileDiskSize, "a", "b")
	h.putExt4("/dev/sda", gpt.Align, 8)
	h.addPartitioned("sdb", fileDiskSize, "a")
	h.busy = []string{"/dev/busy", "/dev/sdb"}

	const (
		one      = "partitions: [{number: 1}]"
		ext4OnA  = "filesystems: [{device: /dev/disk/by-partlabel/a, format: ext4}]"
		wipedSDA = "disks: [{device: /dev/sda, wipe_table: true, partitions: [{label: a, size_mib: 8}]}], "
	)
	h.expectPlans(map[string]string{
		"disks: [{device: /dev/blank, " + one + "}]":     "[replace the table of /dev/blank]",
		"disks: [{device: /dev/blank}]":                  "[]",
		"disks: [{device: /dev/swap}]":                   "[]",
		"disks: [{device: /dev/swap, " + one + "}]":      "holds swap; set wipe_table",
		"disks: [{device: /dev/two, " + one + "}]":       "set wipe_table",
		"disks: [{device: /dev/member, " + one + "}]":    "holds a member",
		"disks: [{device: /dev/swap, wipe_table: true}]": "[replace the table of /dev/swap]",
		"disks: [{device: /dev/busy, wipe_table: true}]": "in use",
		"disks: [{device: /dev/sda1, wipe_table: true}]": "not a whole disk",
		"disks: [{device: /dev/sda, " + one + "}]":       "[edit the table of /dev/sda]",

		"disks: [{device: /dev/protected, wipe_table: true}]":                 "read-only",
		"disks: [{device: /dev/absent, wipe_table: true}]":                    "no such disk",
		"disks: [{device: /dev/sda, partitions: [{number: 1, size_mib: 4}]}]": "exists and differs",

		"filesystems: [{device: /dev/blank, format: ext4}]":   "[format /dev/blank]",
		"filesystems: [{device: /dev/swap, format: swap}]":    "[keep /dev/swap]",
		"filesystems: [{device: /dev/swap, format: ext4}]":    "holds swap",
		"filesystems: [{device: /dev/two, format: ext4}]":     "/dev/two: ",
		"filesystems: [{device: /dev/member, format: ext4}]":  "holds a member",
		"filesystems: [{device: /dev/claimed, format: ext4}]": "[format /dev/claimed]",
		"filesystems: [{device: /dev/half, format: swap}]":    "[format /dev/half]",
		"filesystems: [{device: /dev/xfs, format: xfs}]":      "[keep /dev/xfs]",
		"filesystems: [{device: /dev/blank, format: xfs}]":    "at least 300 MiB",
		"filesystems: [{device: /dev/blank, format: btrfs}]":  "holds no btrfs",
		"filesystems: [{device: /dev/busy, format: ext4}]":    "in use",
		"filesystems: [{device: /dev/sdb1, format: ext4}]":    "in use",
		"filesystems: [{device: /dev/sda, format: ext4}]":     "holds gpt",

		"filesystems: [{device: /dev/two, format: ext4, wipe_filesystem: true}]":                           "[format /dev/two]",
		"disks: [{device: /dev/swap, wipe_table: true}], filesystems: [{device: /dev/swap, format: ext4}]": "format /dev/swap]",
		"disks: [{device: /dev/sda, " + one + "}], filesystems: [{device: /dev/swap, format: ext4}]":       "holds swap",

		wipedSDA + ext4OnA: "[replace the table of /dev/sda, keep /dev/sda1]",
		strings.Replace(wipedSDA, "8", "7", 1) + ext4OnA:                                                  "does not fit into 7",
		wipedSDA + "filesystems: [{device: /dev/sda1, format: swap}]":                                     "holds ext4",
		wipedSDA + "filesystems: [{device: /dev/swap, format: ext4}]":                                     "holds swap",
		wipedSDA + "filesystems: [{device: /dev/sda2, format: swap}]":                                     "the config partitions /dev/sda",
		wipedSDA + "filesystems: [{device: /dev/sda, format: swap}]":                                      "the config partitions /dev/sda",
		"disks: [{device: /dev/sda, wipe_table: true}], filesystems: [{device: /dev/sda1, format: swap}]": "the config partitions /dev/sda",

		wipedSDA + "raid: [{name: r, level: raid1, devices: [/dev/sda1, /dev/blank]}]":                    "create r]",
		wipedSDA + "raid: [{name: r, level: raid1, devices: [/dev/sda1, /dev/swap]}]":                     "/dev/swap holds swap",
		wipedSDA + "raid: [{name: r, level: raid1, devices: [/dev/sda1]}], " + ext4OnA:                    "listed twice",
		"disks: [{device: /dev/sda, " + one + "}], raid: [{name: r, level: raid1, devices: [/dev/sda1]}]": "holds ext4",
		"raid: [{name: data, level: raid5, devices: [/dev/member]}]":                                      "[assemble data]",
	})

	h.Symlink("blank", "/dev/link")
	h.expectPlans(map[string]string{"disks: [{device: /dev/blank, wipe_table: true}, {device: /dev/link, wipe_table: true}]": "listed twice"})
}

func TestLeftoverTablesAreNotWrittenAgain(t *testing.T) {
	h := newFileHost(t)
	for _, name := range []string{"swap", "member", "damaged", "two"} {
		h.addPartitioned(name, fileDiskSize, "a")
		h.put("/dev/"+name, 512, "no header")
	}
	h.put("/dev/swap", 0, string(make([]byte, 4096)))
	h.putSwap("/dev/swap", 0)
	h.put("/dev/member", 4<<10, string(memberImage(1, 4<<10, 4<<10)[4<<10:8<<10]))
	h.putSwap("/dev/two", 0)
	h.put("/dev/two", 65536+64, "_BHRfS_M")
	for _, name := range []string{"grown", "mirror"} {
		h.addPartitioned(name, fileDiskSize, "a")
		require.NoError(t, os.Truncate("/dev/"+name, 2*fileDiskSize))
	}
	h.put("/dev/mirror", 2*fileDiskSize-1024, "Intel Raid ISM Cfg Sig. ")
	for name, want := range map[string]string{
		"swap": "holds swap", "member": "holds a member", "two": "/dev/two: ", "mirror": "holds isw_raid_member", "damaged": "[edit", "grown": "[edit",
	} {
		h.expectPlans(map[string]string{"disks: [{device: /dev/" + name + ", partitions: [{number: 2, size_mib: 8}]}]": want})
	}
}

func TestNewTableSparesWhatItsPartitionsHold(t *testing.T) {
	const size = fileDiskSize + 700<<10
	h := newFileHost(t)
	f, old := h.AddDevice("sda", size), gpt.New(gpt.RandomGUID(), size, 512)
	last := gpt.Partition{Number: 1, Type: gpt.RandomGUID(), ID: gpt.RandomGUID(), Start: gpt.Align, Size: size - 33*512 - gpt.Align}
	old.Partitions = []gpt.Partition{last}
	require.NoError(t, old.Write(f))
	for partition, want := range map[string]int64{"label: a": last.End(), "label: a, size_mib: 8": 9 << 20, "label: a, start_mib: 2": fileDiskSize} {
		w, refusal := h.survey("disks: [{device: /dev/sda, wipe_table: true, partitions: [{" + partition + "}]}]")
		if refusal != "" || w.tables[0].Partitions[0].End() != want {
			t.Errorf("%s: %+v; %s", partition, w.tables[0].Partitions, refusal)
		}
	}

	// Apply ends where it tells the kernel, which does not know a file.
	for wipe, wantSignature := range map[string]bool{"false": true, "true": false} {
		require.NoError(t, old.Write(f))
		h.put("/dev/sda", gpt.Align-4, "old!")
		h.put("/dev/sda", last.End()-4, "data")
		refused(t, h.apply("disks: [{device: /dev/sda, wipe_table: "+wipe+", partitions: [{number: 1}]}]"), "cannot reread")
		end := make([]byte, 4)
		_, err := f.ReadAt(end, last.End()-4)
		require.NoError(t, err)
		table, err := gpt.Read(f, size, 512)
		require.NoError(t, err)
		hasSignature := strings.HasSuffix(h.start("/dev/sda"), "old!")
		if string(end) != "data" || hasSignature != wantSignature || (table.ID == old.ID) != wantSignature {
			t.Errorf("wipe_table: %s: the partition ends with %q; the old signature stays: %t", wipe, end, hasSignature)
		}
	}

	w, _ := h.survey("disks: [{device: /dev/sda, wipe_table: true}]")
	h.busy = []string{"/dev/sda"}
	refused(t, w.Apply(t.Context()), "in use")
}

func TestPlansForTheBootDisk(t *testing.T) {
	for _, holder := range []string{"vda2", "dm-0"} {
		t.Run(holder, func(t *testing.T) {
			h := newFileHost(t)
			h.addPartitioned("vda", 2*fileDiskSize, "ROOT-B", "STATE", "idle", "used")
			h.AddDevice("vdb", fileDiskSize)
			h.busy = []string{"/dev/vda", "/dev/vda2", "/dev/vda4"}
			filesystem, least := "/dev/vda2", "its filesystem has 6 "
			if holder == "dm-0" {
				h.SetAttribute(holder, "dm/name", handover.Name)
				h.SetAttribute(holder, "slaves/vda2", "")
				filesystem, least = handover.Device, "its filesystem has 22 "
				h.Sparse(filesystem, fileDiskSize)
			}
			h.putExt4(filesystem, 0, 6)
			h.mountState(holder)
			h.expectPlans(map[string]string{
				"disks: [{device: /dev/vda, wipe_table: true}]":                                     "cannot be wiped",
				"disks: [{device: " + bootDiskName + ", partitions: [{label: root, size_mib: 5}]}]": least,
				"disks: [{device: /dev/vdb, wipe_table: true}]":                                     "[replace the table of /dev/vdb]",
				"filesystems: [{device: /dev/vda1, format: swap, wipe_filesystem: true}]":           "a partition of the system",
				"luks: [{name: a, device: /dev/vda1, wipe_volume: true}]":                           "a partition of the system",
				"filesystems: [{device: /dev/vda3, format: swap}]":                                  "[format /dev/vda3]",
				"filesystems: [{device: /dev/vda4, format: swap}]":                                  "in use",
			})
			if holder == "dm-0" {
				return
			}
			const deleted = ", should_exist: false, wipe_partition_entry: true}]}]"
			h.expectPlans(map[string]string{
				"disks: [{device: /dev/vda, partitions: [{number: 3" + deleted: "[edit the table of /dev/vda]",
				"disks: [{device: /dev/vda, partitions: [{number: 4" + deleted: "partition 4: in use",

				"disks: [{device: /dev/vda, partitions: [{label: root, size_mib: 7}]}]":                                "[edit the table of /dev/vda]",
				"disks: [{device: /dev/vda}], filesystems: [{device: /dev/vda2, format: swap, wipe_filesystem: true}]": "a partition of the system",
			})
		})
	}
}

func TestConfigCannotNameTheSystemsDevices(t *testing.T) {
	const system, uuid = "cannot be formatted, encrypted or mounted elsewhere", "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b"
	for storage, want := range map[string]string{
		"filesystems: [{device: /dev/disk/by-label/STATE, format: ext4}]":                                          system,
		"filesystems: [{device: /dev/disk/by-partlabel/ROOT, format: xfs}]":                                        system,
		"raid: [{name: a, level: raid1, devices: [/dev/disk/by-label/OEM]}]":                                       system,
		"luks: [{name: a, device: /dev/disk/by-label/OEM}]":                                                        system,
		"luks: [{name: a, device: /dev/disk/by-partlabel/STATE}]":                                                  "this is the partition STATE",
		"luks: [{name: a, device: /dev/disk/by-label/root}]":                                                       "this is the partition STATE",
		"luks: [{name: " + handover.Name + ", device: /dev/vdb}]":                                                  "is the system's",
		"luks: [{name: control, device: /dev/vdb}]":                                                                "other than control",
		"luks: [{name: .a, device: /dev/vdb}]":                                                                     "expected up to 64",
		"luks: [{name: a, device: /dev/vdb}, {name: b, device: /dev/mapper/a}]":                                    "inside another",
		"luks: [{name: a, device: /dev/vdb, options: [--cipher=x]}]":                                               "no cryptsetup",
		"luks: [{name: a, device: /dev/vdb, open_options: [--readonly]}]":                                          "no cryptsetup",
		"luks: [{name: a, device: /dev/vdb, uuid: x}]":                                                             "expected a UUID",
		"luks: [{name: a, device: /dev/vdb, uuid: " + uuid + "}, {name: b, device: /dev/vdc, uuid: " + uuid + "}]": "no other volume has",
		"luks: [{name: a, device: /dev/vdb}], disks: [{device: /dev/mapper/a}]":                                    "partitions in an encrypted volume",
		"luks: [{name: a, device: /dev/vdb}], raid: [{name: r, level: raid1, devices: [/dev/mapper/a]}]":           "an array of encrypted volumes",
		"disks: [{device: " + bootDiskName + ", wipe_table: true}]":                                                "cannot be wiped",
		"disks: [{device: " + bootDiskName + ", partitions: [{label: ESP}]}]":                                      "a partition of the system",
		"disks: [{device: /dev/vdb, partitions: [{label: a, size_mib: -1}]}]":                                      "out of range",
		"disks: [{device: /dev/vdb, partitions: [{label: a, start_mib: 2000000000000}]}]":                          "out of range",
		"filesystems: [{device: /dev/vdb, format: ext4, uuid: x}]":                                                 "expected a UUID",
		"raid: [{name: a, level: raid1, devices: [/dev/vdb], options: [--metadata=ddf]}]":                          "metadata other than",

		"disks: [{device: /dev/vdb, wipe_table: true, partitions: [{label: ESP}]}], " +
			"luks: [{name: a, device: /dev/vg/root, uuid: " + uuid + "}, {name: b, device: /dev/disk/by-label/data}]": "",
	} {
		var report document.Report
		c := config.Load("f", []byte("variant: fcos\nversion: 1.5.0\nstorage: {"+storage+"}"), config.Options{}, &report)
		Check(c, &report)
		if report.Failed() != (want != "") || !strings.Contains(report.String(), want) {
			t.Errorf("%s: got %q, want %q", storage, &report, want)
		}
	}
}
