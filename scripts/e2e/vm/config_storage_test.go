//go:build full

package vm_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

const storageConfig = butaneHeader + `passwd:
  users: [{name: keeper, uid: 1000}]
storage:
  disks:
    - device: /dev/disk/by-id/coreos-boot-disk
      partitions:
        - {number: 4, label: root, size_mib: 2048, resize: true}
        - {number: 5, label: log, size_mib: 400}
        - {label: home, size_mib: 100}
    - {device: /dev/disk/by-id/virtio-left, partitions: [{label: left}]}
  raid:
    - {name: pool, level: raid1, options: [--assume-clean], devices: [/dev/disk/by-partlabel/left, /dev/disk/by-id/virtio-right]}
  filesystems:
    - {device: /dev/md/pool, format: xfs, label: pool, path: /srv/pool, with_mount_unit: true}
    - {device: /dev/disk/by-partlabel/log, format: xfs, path: /var/log, with_mount_unit: true}
    - {device: /dev/disk/by-partlabel/home, format: ext4, path: /home, with_mount_unit: true}
  files:
    - {path: /srv/pool/boots, contents: {inline: "provisioned\n"}}
    - {path: /etc/hostname, contents: {inline: store_1}}
systemd:
  units:
    - name: count.service
      enabled: true
      contents: |
        [Unit]
        Requires=srv-pool.mount
        After=srv-pool.mount
        [Service]
        Type=oneshot
        ExecStart=/usr/bin/sh -c 'echo booted >> /srv/pool/boots'
        [Install]
        WantedBy=multi-user.target
`

// TestConfigStorage has xfs on a mirror, partitions behind STATE, and encrypted volumes. They come back
// after a reboot. The node also boots without one of the mirror's disks, and with a wrong key.
func TestConfigStorage(t *testing.T) {
	t.Parallel()
	_, left := blankDisk(t, "left", 400<<20, "")
	rightFile, right := blankDisk(t, "right", 400<<20, "")
	dataFile, data := blankDisk(t, "data", 300<<20, ",physical_block_size=4096")
	_, near := blankDisk(t, "near", 64<<20, "")
	_, far := blankDisk(t, "far", 64<<20, "")
	config := writeConfig(t, filepath.Join(t.TempDir(), "config"), merging(storageConfig, luksConfig))
	n := boot(t, vm.Config{DiskSize: "8G", Args: slices.Concat(left, right, data, near, far, fwCfg(config))})
	defer func() {
		if t.Failed() {
			log, _ := n.try("cat /proc/mdstat /proc/partitions; lsblk -f; ls -l /dev/md /dev/mapper; sudo journalctl -b -u 'corebox-*' -u '*.mount' | tail -n 80")
			t.Log(log)
		}
	}()
	check := func(boots, members string) {
		t.Helper()
		n.prints(settled, "",
			`grep -o ' /var/\(srv/pool\|log\|home\) [a-z4]*' /proc/mounts | sort`, "/var/home ext4\n /var/log xfs\n /var/srv/pool xfs",
			"cat /srv/pool/boots", "provisioned"+boots,
			`grep -o '\[[U_]*]' /proc/mdstat | sort`, "[UU]\n"+members,
			"test -b /dev/md/pool && test $(readlink -f /dev/md/pool) = $(readlink -f /dev/disk/by-label/pool)", "",
			"cat /sys/class/block/$(basename $(readlink /dev/disk/by-partlabel/STATE))/size; df -m /var | grep -c ' \\(19\\|20\\).. '", "4194304\n1",
			"id -u; id -u keeper; stat -c %U . /home/keeper; hostname", "1001\n1000\ncore\nkeeper\nstore1",
			"sudo sh -c 'ls /var/log/journal/*/system.journal | wc -l'; systemctl is-active remote-fs.target", "1\nactive")
	}
	check("\nbooted", "[UU]")
	key := n.fillVolumes()
	n.volumesAreIntact()
	n.powerCycle()
	check("\nbooted\nbooted", "[UU]")
	n.volumesAreIntact()
	n.run("sudo sh -ec 'sh /etc/corebox/health.d/40-raid; echo wrong >" + luksKeyFile + "; sync'")

	n.PowerCut()
	for _, size := range []int64{0, 400 << 20} { // a new, blank disk
		if err := os.Truncate(rightFile, size); err != nil {
			t.Fatal(err)
		}
	}
	n.powerOn()
	n.up()
	n.restoreVolumeKey(key)
	check("\nbooted\nbooted\nbooted", "[U_]")
	n.volumesAreIntact()
	n.volumeIsEncrypted(dataFile, key)
	n.run("! sudo sh /etc/corebox/health.d/40-raid")
}
