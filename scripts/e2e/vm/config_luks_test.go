//go:build full

package vm_test

import (
	"bytes"
	"os"
	"os/exec"
	"strings"

	"github.com/stretchr/testify/require"
)

// luksConfig encrypts a disk with a generated key, and a mirror with a given one.
const luksConfig = butaneHeader + `storage:
  raid:
    - {name: vault, level: raid1, options: [--assume-clean, --metadata=1.0], devices: [/dev/disk/by-id/virtio-near, /dev/disk/by-id/virtio-far]}
  luks:
    - {name: data, device: /dev/disk/by-id/virtio-data, discard: true}
    - {name: mirror, device: /dev/md/vault, key_file: {inline: open-sesame}}
  filesystems:
    - {device: /dev/mapper/data, format: ext4, label: inner, path: /srv/data, with_mount_unit: true}
    - {device: /dev/disk/by-id/dm-name-mirror, format: ext4, path: /srv/mirror, with_mount_unit: true}
  files:
    - {path: /srv/data/note, contents: {inline: "provisioned\n"}}
`

const luksKeyFile = "/var/lib/corebox/config/luks/data"

// fillVolumes writes to the volumes of luksConfig, and returns the generated key.
func (n *node) fillVolumes() (key string) {
	n.run("echo top-secret-text | sudo tee -a /srv/data/note /srv/mirror/note")
	key = n.run("sudo cat " + luksKeyFile)
	if journal := n.run("sudo journalctl -b"); strings.Contains(journal, key) || strings.Contains(journal, "open-sesame") {
		n.t.Error("a key is in the journal")
	}
	return key
}

func (n *node) volumesAreIntact() {
	n.t.Helper()
	n.prints(`grep -o ' /var/srv/[a-z]* ext4' /proc/mounts | sort`, "/var/srv/data ext4\n /var/srv/mirror ext4",
		"cat /srv/data/note /srv/mirror/note", "provisioned\ntop-secret-text\ntop-secret-text",
		"test $(readlink -f /dev/disk/by-label/inner) = $(readlink -f /dev/mapper/data) && nodectl probe mounts", "")
}

// restoreVolumeKey is for a node that has booted with a wrong key, and has to say so.
func (n *node) restoreVolumeKey(key string) {
	n.prints("sudo nodectl health 2>&1 | grep -o -m1 'volume data: the key opens none'", "volume data: the key opens none",
		"cat /srv/mirror/note", "top-secret-text",
		"sudo journalctl -b | grep -c 'Timed out waiting for [d]evice'; true", "0")
	n.run("printf %s " + key + " | sudo tee " + luksKeyFile + " && sudo systemctl restart corebox-luks && sudo systemctl start var-srv-data.mount")
}

// volumeIsEncrypted looks at the disk from the host.
func (n *node) volumeIsEncrypted(file, key string) {
	cryptsetup := exec.Command("cryptsetup", "open", "--test-passphrase", "--disable-locks", "--key-file=-", file)
	cryptsetup.Stdin = strings.NewReader(key)
	command(n.t, cryptsetup)
	disk, err := os.ReadFile(file)
	require.NoError(n.t, err)
	require.False(n.t, bytes.Contains(disk, []byte("top-secret-text")), "the disk has the text unencrypted")
}
