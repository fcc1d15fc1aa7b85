//go:build full

package vm_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/vm"
)

const luksConfig = butaneHeader + `storage:
  raid:
    - {name: pool, level: raid1, options: [--assume-clean, --metadata=1.0], devices: [/dev/disk/by-id/virtio-left, /dev/disk/by-id/virtio-right]}
  luks:
    - {name: data, device: /dev/disk/by-id/virtio-data, discard: true}
    - {name: mirror, device: /dev/md/pool, key_file: {inline: open-sesame}}
  filesystems:
    - {device: /dev/mapper/data, format: ext4, label: inner, path: /srv/data, with_mount_unit: true}
    - {device: /dev/disk/by-id/dm-name-mirror, format: ext4, path: /srv/mirror, with_mount_unit: true}
  files:
    - {path: /srv/data/note, contents: {inline: "provisioned\n"}}
`

// TestConfigLUKS encrypts a disk with a generated key, and a mirror with a given one. Both come
// back after a reboot. With a wrong key the node boots, and says what is wrong.
func TestConfigLUKS(t *testing.T) {
	t.Parallel()
	const keyFile = "/var/lib/corebox/config/luks/data"
	dataFile, data := blankDisk(t, "data", 300<<20, ",physical_block_size=4096")
	_, left := blankDisk(t, "left", 64<<20, "")
	_, right := blankDisk(t, "right", 64<<20, "")
	config := writeConfig(t, filepath.Join(t.TempDir(), "config"), luksConfig)
	n := start(t, vm.Config{Args: slices.Concat(data, left, right, fwCfg(config))})
	n.up()
	defer func() {
		if t.Failed() {
			log, _ := n.try("lsblk -f; ls -l /dev/mapper; udevadm info /dev/dm-1; sudo journalctl -b -u 'corebox-*' -u '*.mount' | tail -n 80")
			t.Log(log)
		}
	}()
	const mounts = `grep -o ' /var/srv/[a-z]* ext4' /proc/mounts | sort`
	const both = "/var/srv/data ext4\n /var/srv/mirror ext4"
	n.prints(settled, "", mounts, both)
	n.run("echo top-secret-text | sudo tee -a /srv/data/note /srv/mirror/note")
	key := n.run("sudo cat " + keyFile)
	if journal := n.run("sudo journalctl -b"); strings.Contains(journal, key) || strings.Contains(journal, "open-sesame") {
		t.Error("a key is in the journal")
	}

	n.powerCycle()
	n.prints(settled, "", mounts, both,
		"cat /srv/data/note /srv/mirror/note", "provisioned\ntop-secret-text\ntop-secret-text",
		"test $(readlink -f /dev/disk/by-label/inner) = $(readlink -f /dev/mapper/data) && nodectl probe mounts", "")

	n.run("echo wrong | sudo tee " + keyFile)
	n.powerCycle()
	n.prints("sudo nodectl health 2>&1 | grep -o -m1 'volume data: the key opens none'", "volume data: the key opens none",
		"cat /srv/mirror/note", "top-secret-text",
		"sudo journalctl -b | grep -c 'Timed out waiting for [d]evice'; true", "0")
	n.run("printf %s " + key + " | sudo tee " + keyFile + " && sudo systemctl restart corebox-luks && sudo systemctl start var-srv-data.mount")
	n.prints("tail -n 1 /srv/data/note; nodectl probe mounts", "top-secret-text")

	cryptsetup := exec.Command("cryptsetup", "open", "--test-passphrase", "--disable-locks", "--key-file=-", dataFile)
	cryptsetup.Stdin = strings.NewReader(key)
	if output, err := cryptsetup.CombinedOutput(); err != nil {
		t.Errorf("cryptsetup: %v\n%s", err, output)
	}
	if disk, err := os.ReadFile(dataFile); err != nil || bytes.Contains(disk, []byte("top-secret-text")) {
		t.Errorf("the disk has the text unencrypted, or cannot be read: %v", err)
	}
}
