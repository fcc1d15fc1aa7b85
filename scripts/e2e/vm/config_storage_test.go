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

// TestConfigStorage has xfs on a mirror, and partitions behind STATE. They come back after a
// reboot, and the mirror also without one of its disks.
func TestConfigStorage(t *testing.T) {
	t.Parallel()
	_, left := blankDisk(t, "left", 400<<20, "")
	rightFile, right := blankDisk(t, "right", 400<<20, "")
	config := writeConfig(t, filepath.Join(t.TempDir(), "config"), storageConfig)
	n := start(t, vm.Config{DiskSize: "8G", Args: slices.Concat(left, right, fwCfg(config))})
	n.up()
	defer func() {
		if t.Failed() {
			log, _ := n.try("cat /proc/mdstat /proc/partitions; ls -l /dev/md; sudo journalctl -b -u 'corebox-*' -u '*.mount' | tail -n 80")
			t.Log(log)
		}
	}()
	check := func(boots, members string) {
		t.Helper()
		n.prints(settled, "",
			`grep -o ' /var/\(srv/pool\|log\|home\) [a-z4]*' /proc/mounts | sort`, "/var/home ext4\n /var/log xfs\n /var/srv/pool xfs",
			"cat /srv/pool/boots", "provisioned"+boots,
			`grep -o '\[[U_]*]' /proc/mdstat; readlink /dev/md/pool /dev/disk/by-label/pool`, members+"\n../md127\n../../md127",
			"cat /sys/class/block/$(basename $(readlink /dev/disk/by-partlabel/STATE))/size; df -m /var | grep -c ' \\(19\\|20\\).. '", "4194304\n1",
			"id -u; id -u keeper; stat -c %U . /home/keeper; hostname", "1001\n1000\ncore\nkeeper\nstore1",
			"sudo sh -c 'ls /var/log/journal/*/system.journal | wc -l'; systemctl is-active remote-fs.target", "1\nactive")
	}
	check("\nbooted", "[UU]")
	n.powerCycle()
	check("\nbooted\nbooted", "[UU]")
	n.run("sudo sh /etc/corebox/health.d/40-raid && sync")

	n.PowerCut()
	for _, size := range []int64{0, 400 << 20} { // a new, blank disk
		if err := os.Truncate(rightFile, size); err != nil {
			t.Fatal(err)
		}
	}
	n.powerOn()
	n.up()
	check("\nbooted\nbooted\nbooted", "[U_]")
	n.run("! sudo sh /etc/corebox/health.d/40-raid")
}
