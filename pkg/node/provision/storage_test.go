package provision

import (
	"os"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/source"
)

func TestStorageVerdicts(t *testing.T) {
	raid := func(settings string) string { return "storage: {raid: [{" + settings + "}]}" }
	filesystem := func(settings string) string { return "storage: {filesystems: [{" + settings + "}]}" }
	bootDisk := func(settings string) string {
		return "storage: {disks: [{device: /dev/disk/by-id/coreos-boot-disk, " + settings + "}]}"
	}
	mirror := func(device, size string) string {
		return "boot_device: {mirror: {devices: [/dev/vda, " + device + "]}}\nstorage: {disks: [{device: /dev/vda, partitions: [{label: root-1, size_mib: " + size + "}]}]}"
	}
	const two = "devices: [/dev/vdb, /dev/vdc]"
	expectVerdicts(t, []verdict{
		{raid("name: a, level: raid1, options: [--metadata=1.0], " + two), ""},
		{raid("name: a/b, level: raid1, " + two), "error: expected up to 28"},
		{raid("name: a, level: linear, " + two), "error: no linear RAID"},
		{raid("name: a, level: raid6, " + two), "error: at least 4 devices"},
		{raid("name: a, level: raid1, spares: 2, " + two), "error: besides its spares"},
		{raid("name: a, level: raid1, options: [-e, '0.90'], " + two), "error: metadata"},
		{raid("name: a, level: raid0, devices: [/dev/md/b]"), "error: an array of arrays"},
		{filesystem("device: /dev/vdb, format: xfs, options: [-K], path: /srv, with_mount_unit: true"), ""},
		{filesystem("device: /dev/vdb, format: xfs, path: /etc/app, with_mount_unit: true"), ""},
		{filesystem("device: /dev/vdb, format: xfs, path: /etc/systemd, with_mount_unit: true"), "error: is in use"},
		{filesystem("device: /dev/vdb, format: none, wipe_filesystem: true"), ""},
		{filesystem("device: /dev/vdb, format: btrfs"), "must hold it already"},
		{filesystem("device: /dev/vdb, format: vfat, wipe_filesystem: true"), "error: vfat cannot be created"},
		{filesystem("device: /dev/vdb, format: swap, options: [-c]"), "error: options for swap"},
		{filesystem("device: /dev/md/a, format: xfs, label: root"), "error: stays on the boot disk"},
		{filesystem("device: /dev/disk/by-id/coreos-boot-disk-part7, format: xfs"), "error: by-partlabel"},
		{bootDisk("partitions: [{number: 4, label: root, size_mib: 8192, resize: true}, {label: data}]"), ""},
		{bootDisk("partitions: [{label: boot}]"), "error: a partition of the system"},
		{mirror("/dev/nvme0n1", "0"), ""},
		{mirror("/dev/disk/by-id/virtio-p1", "272"), ""},
		{mirror("/dev/vdb", "271"), "error: needs 272"},
		{mirror("/dev/vdb", "-1"), "error: must not be negative"},
		{mirror("/dev/vdb1", "0"), "error: is a partition"},
		{mirror("/dev/nvme0n1p2", "0"), "error: is a partition"},
		{mirror("/dev/disk/by-id/virtio-a-part1", "0"), "error: is a partition"},
		{mirror("/dev/disk/by-partlabel/a", "0"), "error: is a partition"},
		{bootDisk("wipe_table: true"), "error: cannot be wiped"},
	})
}

func TestStateServesAsVar(t *testing.T) {
	const layout = `storage:
  disks: [{device: /dev/disk/by-id/coreos-boot-disk, partitions: [{label: root, number: 4, size_mib: 8192, resize: true}, {label: var, size_mib: 2000}]}]
  filesystems:
    - {device: /dev/disk/by-partlabel/var, format: ext4, path: /var, with_mount_unit: true}
    - {device: /dev/vdb, format: ext4, path: /mnt/b, with_mount_unit: true}
`
	expectVerdicts(t, []verdict{
		{layout, "STATE serves as var"},
		{strings.Replace(layout, "ext4", "xfs", 1), "error: use 'format: ext4'"},
		{strings.Replace(layout, "/dev/disk/by-id/coreos-boot-disk", "/dev/vdc", 1), "error: /var is in use"},
	})
	c := config.Load("f", []byte(butane+layout), config.Options{}, new(document.Report))
	root, state := c.Storage.Disks[0].Partitions[0], c.Storage.Disks[0].Partitions[1]
	if root.SizeMiB != nil || *state.Label != "STATE" || *state.SizeMiB != 2000 || len(c.Storage.Filesystems) != 1 || len(c.Systemd.Units) != 1 {
		t.Errorf("got %+v", c.Config)
	}
	if line := c.At("storage.filesystems.0.path").Line; line != 7 {
		t.Errorf("the other filesystem is said to be on line %d", line)
	}
}

// TestStateGrowsWhenNoConfigCanWantTheSpace tries each way in which a first boot can end.
func TestStateGrowsWhenNoConfigCanWantTheSpace(t *testing.T) {
	for config, grows := range map[string]bool{
		butane:                   true,
		butane + "misspelt: key": true,
		"":                       false,
		butane + "storage: {disks: [{device: /dev/vda, misspelt: key}]}":    false,
		butane + "storage: {disks: [{device: /dev/vda, partitions: [}":      false,
		butane + "ignition: {config: {merge: [{source: 'tftp://host/a'}]}}": false,
	} {
		n, grown := newNode(t), false
		n.grow = func() error { grown = true; return nil }
		_ = n.boot(config) // most of them are refused
		if grown != grows {
			t.Errorf("%q: grown is %t", config, grown)
		}
		n.must(n.apply(butane, 0))
		if !grown {
			t.Errorf("%q: a corrected config did not grow STATE", config)
		}
	}
}

func TestAnInterruptedFirstBootAppendsOnceOnADataDisk(t *testing.T) {
	const disk = "/var/data"
	n := newNode(t)
	n.write(disk+"/old", "own,")
	d := Document{Name: "f", Text: []byte(butane + `storage:
  files:
    - {path: /var/data/old, append: [{inline: more}]}
    - {path: /var/data/new, append: [{inline: more}]}
    - {path: /var/data/edited, append: [{inline: more}]}
`)}
	b := &boot{Node: &n.Node}
	c := n.load(t.Context(), d, &b.report)
	changes, err := n.plan(d, c, false, &b.report)
	n.must(err)
	changes, err = n.logDiskWrites(changes, []string{disk})
	n.must(err)
	n.must(n.begin(changes))
	n.write(disk+"/edited", "own,")

	// The power fails, and the next boot rolls back without the disk.
	n.must(os.Rename(n.path(disk), n.path("/unmounted")))
	_, err = n.undoLog().Rollback()
	n.must(err)
	n.must(os.Rename(n.path("/unmounted"), n.path(disk)))

	n.must(b.applyWithDisks(t.Context(), d, c, c, source.Data{}))
	n.expect(disk+"/old", "<own,more>", disk+"/new", "<more>", disk+"/edited", "<own,more>")
	if n.exists(diskUndoFile) {
		t.Error("a template's copy would undo the files")
	}
}
