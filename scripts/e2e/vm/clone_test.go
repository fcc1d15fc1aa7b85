//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestClone starts a node's disks in another VM, with another instance ID. Its containers are on a
// disk at /var/lib/docker, which the config would wipe, and which has an error by then.
func TestClone(t *testing.T) {
	t.Parallel()
	const config = butaneHeader + `storage:
  filesystems: [{device: /dev/disk/by-id/virtio-images, format: ext4, wipe_filesystem: true, path: /var/lib/docker, with_mount_unit: true}]
  files: [{path: /etc/role, contents: {inline: ROLE}}, {path: /etc/edited, contents: {inline: ROLE}}]
`
	drive, images := filepath.Join(t.TempDir(), "cidata.iso"), sparseDisk(t, 1, "")
	attach := func(name string) {
		writeConfig(t, drive, string(source.NamedISO(name, []byte(strings.Replace(config, "ROLE", name, 1)))))
	}
	attach("first")
	n := start(t, vm.Config{Args: []string{
		"-uuid", "11111111-1111-4111-8111-111111111111",
		"-drive", "if=none,id=seed,format=raw,media=cdrom,file=" + drive, "-device", "ide-cd,drive=seed",
		"-drive", "if=none,id=images,format=raw,discard=unmap,file=" + images, "-device", "virtio-blk-pci,drive=images,serial=images",
	}})
	n.up()
	n.container()
	const identity = "sudo sh -c 'cat /etc/machine-id; cut -d\\  -f2 /var/lib/corebox/ssh/*ed25519*.pub; lsblk -nro UUID,PARTUUID /dev/vda1 /dev/vda6'"
	before := strings.Fields(n.run(identity))
	expectAll(t, n.run("sudo nodectl state trim; sudo ls /var/lib/docker"), `trimmed \d+ MiB of /var/lib/docker`, `box\.db`)
	n.run("echo mine | sudo tee /etc/edited && sudo sync")
	n.PowerCut()

	command(t, exec.Command("e2fsck", "-p", "-E", "journal_only", images))
	command(t, exec.Command("debugfs", "-w", "-R", "ssv state 2", images))
	attach("second")
	n.Change(func(c *vm.Config) { c.Args[1] = "22222222-2222-4222-8222-222222222222" })
	n.powerOn()
	n.expect(`this is a clone`)
	n.up()
	after := n.run(identity)
	for _, id := range before {
		if strings.Contains(after, id) || len(before) != 6 {
			t.Errorf("the clone has %s of %q", id, before)
		}
	}
	n.prints(settled, "", "cat /etc/role; hostname", "secondsecond", "cat /etc/edited", "mine", "sudo box ps -a --format '{{.Names}}'", "web",
		"systemctl is-active 'systemd-fsck@*'", "active")
	expectAll(t, command(t, exec.Command("dumpe2fs", "-h", images)), `Filesystem state: +clean\n`)

	n.run("sudo sh -ec 'systemctl stop boxd.path boxd; rm /etc/systemd/system/var-lib-docker.mount; systemctl daemon-reload; umount -l /var/lib/docker; systemctl start --no-block boxd'")
	n.eventually("sudo nodectl health 2>&1 || true", "28-boxd")
}

// TestLiveISOAloneInTheBootOrder installs to a disk that the firmware does not look at.
func TestLiveISOAloneInTheBootOrder(t *testing.T) {
	t.Parallel()
	iso := prepareLive(t, "iso", "--config", liveConfigFile(t), "--install", "auto")
	target := sparseDisk(t, 4, "")
	n := start(t, vm.Config{Image: sparseDisk(t, 1, ""), Args: append(asStick(iso), "-drive", "if=none,id=target,format=raw,file="+target, "-device", "nvme,drive=target,serial=1")})
	n.expect("corebox is installed on /dev/nvme0n1; rebooting")
	n.expect("the firmware was told to boot it, and has started this medium again")
	const clientID = "until sudo grep -h CLIENTID /run/systemd/netif/leases/* 2>/dev/null; do sleep 1; done"
	n.awaitLogin()
	n.prints("grep -c '^/dev/[sv]' /proc/mounts || true", "0") // the stick can be pulled out
	live := n.run(clientID)
	expectAll(t, live, `525400123456$`) // the card's address
	n.PowerCut()

	n = start(t, vm.Config{Image: target})
	n.awaitLogin()
	n.prints(clientID, live)
}
