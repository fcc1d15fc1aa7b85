package config

import (
	"fmt"
	"strings"
	"testing"
)

// layoutOf lists what a config leaves for package disks to partition, assemble, encrypt and format.
func layoutOf(c *Config) string {
	var all []string
	if m := c.Mirror; m != nil {
		all = append(all, fmt.Sprintf("mirror %v %d", m.Disks, m.Size>>20))
	}
	for _, d := range c.Storage.Disks {
		for _, p := range d.Partitions {
			text := "partition"
			if p.Label != nil {
				text += " " + *p.Label
			}
			if p.SizeMiB != nil {
				text += fmt.Sprint(" ", *p.SizeMiB)
			}
			all = append(all, text)
		}
	}
	for _, a := range c.Storage.Raid {
		all = append(all, "array "+a.Name)
	}
	for _, v := range c.Storage.Luks {
		all = append(all, "volume "+v.Name)
	}
	for _, f := range c.Storage.Filesystems {
		all = append(all, "filesystem "+f.Device[strings.LastIndex(f.Device, "/")+1:])
	}
	for _, u := range c.Systemd.Units {
		all = append(all, u.Name)
	}
	return strings.Join(all, ", ")
}

func TestOnlyVarAndRootBecomeState(t *testing.T) {
	const partitions = ", partitions: [{number: 9, size_mib: 1}, {label: root, size_mib: 2}, {label: data, size_mib: 3}, {label: var, size_mib: 4}]}], "
	const untouched = "partition 1, partition root 2, partition data 3, partition var 4, filesystem "
	on := func(disk, filesystem string) string {
		return "disks: [{device: " + disk + partitions + "filesystems: [{format: ext4, device: " + filesystem + "}]"
	}
	root := func(more string) string { return "filesystems: [{device: /dev/disk/by-label/root, " + more + "}]" }
	for storage, want := range map[string]string{
		on(BootDisk, byLabel+"var, path: /var, with_mount_unit: true"): "partition 1, partition root, partition data 3, partition STATE 4",
		on(BootDisk, byLabel+"var, path: /srv"):                        untouched + "var",
		on(BootDisk, "/dev/sdb, path: /var"):                           untouched + "sdb",
		on("/dev/sdb", byLabel+"var, path: /var"):                      untouched + "var",

		root("format: ext4, mount_options: [defaults, prjquota]"): "",
		root("format: xfs"):                       "filesystem root",
		root("format: ext4, path: /srv"):          "filesystem root",
		root("format: ext4, uuid: a"):             "filesystem root",
		root("format: ext4, options: [-v]"):       "filesystem root",
		root("format: ext4, mount_options: [ro]"): "filesystem root",
	} {
		if got := layoutOf(load(t, butane+"storage: {"+storage+"}", Options{}, "")); got != want {
			t.Errorf("%s: got %q, want %q", storage, got, want)
		}
	}
	load(t, butane+"storage: {"+on(BootDisk, byLabel+"var, path: /var, mount_options: [noexec]")+"}", Options{}, "ext4 with fixed options")
}

func TestEncryptedStateTakesOnlyItsOwnEntries(t *testing.T) {
	const luks = butane + "boot_device: {luks: {tpm2: true, discard: true}}\nstorage: {luks: [{name: a, device: /dev/sdb, clevis: {tpm2: true}}], filesystems: [{device: /dev/mapper/a, format: ext4}, "
	c := load(t, luks+"{device: /dev/disk/by-id/dm-name-root, format: ext4}]}", Options{}, "")
	if got := layoutOf(c); got != "volume a, filesystem a" || !c.Encryption.Discard {
		t.Errorf("got %q and %+v", got, c.Encryption)
	}
	load(t, luks+"{device: /dev/mapper/root, format: ext4, path: /srv}]}", Options{}, "remove the path")
	for volume, refusal := range map[string]string{
		"name: a, device: /dev/sdb, key_file: {source: 'data:,'}":                    "between 1 byte and",
		"name: a, device: /dev/sdb, clevis: {custom: {pin: sss, config: a}}":         "custom pins",
		"name: root, device: /dev/md/md-root, clevis: {tpm2: true}":                  "stands for the partition STATE",
		"name: root, device: /dev/disk/by-label/root, clevis: {tpm2: false}":         "nothing would unlock",
		"name: root, device: /dev/disk/by-label/root, clevis: {tpm2: true}, uuid: a": "not supported for STATE",
	} {
		load(t, butane+"storage: {luks: [{"+volume+"}]}", Options{}, refusal)
	}
	load(t, butane+"boot_device: {luks: {tmp2: true}}", Options{}, "tmp2")
}

func TestWhichDisksAMirrorTakesAndMayErase(t *testing.T) {
	const mirror, both = butane + "boot_device: {mirror: {devices: [/dev/sda, /dev/nvme0n1]}}\n", "mirror [{/dev/sda false} {/dev/nvme0n1 false}] "
	first := func(more string) string { return "disks: [{device: /dev/sda, " + more + "}]" }
	filesystem := func(device string) string { return "filesystems: [{device: " + device + ", format: ext4}]" }
	const varDisks = "disks: [{device: /dev/sda, partitions: [{label: root-1, size_mib: 9}, {label: var-1, size_mib: 7}]}, {device: /dev/nvme0n1, partitions: [{label: var-2}]}], " +
		"raid: [{name: v, level: raid1, devices: [" + byLabel + "var-1, " + byLabel + "var-2]}], "
	for storage, want := range map[string]string{
		"":                         both + "0",
		first("wipe_table: false"): both + "0",
		first("wipe_table: true"):  "mirror [{/dev/sda true} {/dev/nvme0n1 false}] 0",
		first("partitions: [{label: esp-1, size_mib: 99}, {label: root-1, size_mib: 9}]"):                                            both + "9",
		"disks: [{device: /dev/sdc, wipe_table: true, partitions: [{label: root-}, {label: root-a}, {label: data-1}, {number: 9}]}]": both + "0, partition root-, partition root-a, partition data-1, partition",
		"raid: [{name: data, level: raid1, devices: [/dev/sdc]}], " + filesystem("/dev/md/data"):                                     both + "0, array data, filesystem data",
		"raid: [{name: md-boot, level: raid1, devices: [/dev/sdc]}], " + filesystem("/dev/md/md-boot"):                               both + "0",
		varDisks + "filesystems: [{device: /dev/md/v, format: ext4, path: /var}]":                                                    both + "7",

		filesystem("/dev/md/md-root"): both + "0",
		filesystem(byLabel + "esp-1"): both + "0",
		filesystem("/dev/sdaa"):       both + "0, filesystem sdaa",
		filesystem("/dev/nvme0n10"):   both + "0, filesystem nvme0n10",
	} {
		if got := layoutOf(load(t, mirror+"storage: {"+storage+"}", Options{}, "")); got != want {
			t.Errorf("%s: got %q, want %q", storage, got, want)
		}
	}
	const taken = "belongs to the mirror"
	for storage, refusal := range map[string]string{
		filesystem("/dev/sda"):                                                    taken,
		filesystem("/dev/sda7"):                                                   taken,
		filesystem("/dev/nvme0n1p7"):                                              taken,
		"luks: [{name: a, device: /dev/sda}]":                                     taken,
		"raid: [{name: a, level: raid1, devices: [/dev/sda]}]":                    taken,
		"raid: [{name: md-root, options: [-v]}]":                                  "without spares or options",
		"disks: [{device: /dev/sdc, partitions: [{label: root-3}]}]":              "exactly two",
		"disks: [{device: " + BootDisk + "}]":                                     "no other partitions",
		first("partitions: [{label: data}]"):                                      "no other partitions",
		first("partitions: [{label: root-1, start_mib: 9}]"):                      "only the size",
		varDisks + "filesystems: [{device: /dev/md/v, format: ext4, path: /srv}]": "no other partitions",
	} {
		load(t, mirror+"storage: {"+storage+"}", Options{}, refusal)
	}

	ordinary := func(devices, more string) string {
		return butane + "storage: {raid: [{name: md-root, level: raid1, devices: [" + devices + "]}]" + more + "}"
	}
	for _, text := range []string{
		ordinary("/dev/sdb, /dev/sdc", ""),
		ordinary(byLabel+"root-1, "+byLabel+"root-2", ", filesystems: [{device: /dev/md/md-root, format: ext4, path: /srv}]"),
	} {
		if c := load(t, text, Options{}, ""); c.Mirror != nil {
			t.Errorf("%s mirrors the boot disk", text)
		}
	}
}

func TestSpec2ErasesOnlyWithForce(t *testing.T) {
	for create, want := range map[string]bool{`{}`: false, `{"force":false}`: false, `{"force":true}`: true} {
		text := `{"ignition":{"version":"2.0.0"},"storage":{"filesystems":[{"mount":{"device":"/dev/sdb","format":"ext4","create":` + create + `}}]}}`
		if f := load(t, text, Options{}, "").Storage.Filesystems; len(f) != 1 || isSet(f[0].WipeFilesystem) != want {
			t.Errorf("%s gives %+v", create, f)
		}
	}
}

func TestMistakesInTheBootDeviceAreRefused(t *testing.T) {
	for device, refusal := range map[string]string{
		"mirror: {devices: [/dev/sda]}":                      "exactly two different",
		"mirror: {devices: [/dev/sda, /dev/sda]}":            "exactly two different",
		"mirror: {devices: [/dev/sda, /dev/sdb, /dev/sdc]}":  "exactly two different",
		"mirror: {devices: [/dev/sda, /dev/sdb], spares: 1}": "spares",
		"luks: {tpm2: true, cex: {enabled: true}}":           "Crypto Express",
	} {
		load(t, butane+"boot_device: {"+device+"}", Options{}, refusal)
	}
	for _, property := range []string{"guid", "type_guid"} {
		partition := "{label: root-1, " + property + ": 0fc63daf-8483-4772-8e79-3d69d8477de4}"
		load(t, butane+"boot_device: {mirror: {devices: [/dev/sda, /dev/sdb]}}\nstorage: {disks: [{device: /dev/sda, partitions: ["+partition+"]}]}", Options{}, "only the size")
	}
}
