//go:build full

package vm_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

// TestGrow enlarges disks that are mounted below /opt, beside an extension that has files there.
func TestGrow(t *testing.T) {
	t.Parallel()
	const config = butaneHeader + `storage:
  disks: [{device: /dev/disk/by-id/virtio-plain, partitions: [{label: plain}]}]
  raid: [{name: pool, level: raid1, devices: [/dev/disk/by-id/virtio-left, /dev/disk/by-id/virtio-right]}]
  luks: [{name: secret, device: /dev/md/pool}]
  filesystems:
    - {device: /dev/disk/by-partlabel/plain, format: ext4, path: /opt/data, with_mount_unit: true}
    - {device: /dev/mapper/secret, format: ext4, path: /opt/data/secret, with_mount_unit: true}
  files:
    - {path: /etc/extensions/demo/usr/lib/extension-release.d/extension-release.demo, contents: {inline: ID=_any}}
    - {path: /etc/extensions/demo/usr/local/bin/demo, contents: {inline: local}}
    - {path: /etc/extensions/demo/opt/demo/file, contents: {inline: opt}}
`
	drives := []string{"plain", "left", "right"}
	args := fwCfg(writeConfig(t, filepath.Join(t.TempDir(), "node.bu"), config))
	for _, name := range drives {
		_, drive := blankDisk(t, name, 64<<20, "")
		args = slices.Concat(args, drive)
	}
	n := boot(t, vm.Config{Args: args})
	const files = "/opt/own /usr/local/bin/own /opt/data/own /opt/data/secret/own"
	n.run("printf x | sudo tee " + files)
	for _, name := range drives {
		n.must(n.ResizeDrive(name, 200))
	}
	n.eventually("cat /sys/block/md*/md/sync_action", "idle")
	const grow = "for name in /opt/data /dev/mapper/secret; do sudo nodectl grow $name 2>&1; done | sed -E 's/^[^ ]+ //; s/ [0-9]{2} / small /; s/ 1[0-9]{2} MiB.*/ large/'"
	n.prints(grow, "has grown from small to large\nhas grown from small to large")
	n.eventually("cat /sys/block/md*/md/sync_action", "idle")
	n.powerCycle()
	n.prints(settled, "", grow, "stays at large\nstays at large",
		"cat "+files+" /usr/local/bin/demo /opt/demo/file", "xxxxlocalopt",
		"sudo systemd-run --quiet --pipe -p ProtectSystem=strict -p ProtectHome=yes -p PrivateTmp=yes nodectl probe mounts 2>&1", "",
		"sudo mount -t tmpfs none /opt/; sudo nodectl health 2>&1 | grep -o '/var/opt is not on its disk'", "/var/opt is not on its disk")
}
