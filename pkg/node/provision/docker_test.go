package provision

import (
	"os"
	"strings"
	"testing"
)

func TestDiskAtDockersDataRoot(t *testing.T) {
	const flatcar = butane + "storage: {filesystems: [{device: /dev/disk/by-id/virtio-images, format: ext4, path: /var/lib/docker, with_mount_unit: true}]}"
	if problems := Check(Document{Name: "f", Text: []byte(flatcar)}, applets).String(); problems != "" {
		t.Error(problems)
	}
	n := newNode(t)
	n.write("/var/lib/boxd/box.db", "")
	n.must(os.Symlink("boxd", n.path("/var/lib/docker")))
	const unit = butane + `systemd: {units: [{name: var-lib-docker.mount, contents: "[Mount]\nWhat=/dev/sdb\nWhere=/var/lib/docker"}]}`
	if _, err := n.Diff(t.Context(), Document{Text: []byte(unit)}); err == nil || !strings.Contains(n.log.String(), "would hide them") {
		t.Errorf("on a node with containers: %v\n%s", err, &n.log)
	}
}
