//go:build full

package vm_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/scripts/vm"
)

const sealedSecret = "secret-of-the-config"

const encryptedConfig = butaneHeader + `boot_device: {luks: {tpm2: true, discard: true}}
passwd: {users: [{name: core, ssh_authorized_keys: [` + sampleKey + `]}]}
storage:
  disks: [{device: /dev/disk/by-id/coreos-boot-disk, partitions: [{label: data, size_mib: 300}]}]
  luks: [{name: data, device: /dev/disk/by-partlabel/data, clevis: {tpm2: true}, wipe_volume: true}]
  filesystems: [{device: /dev/mapper/data, format: ext4, path: /srv/data, with_mount_unit: true}]
  files:
    - {path: /etc/secret, mode: 0600, contents: {inline: ` + sealedSecret + `}}
    - {path: /srv/data/secret, mode: 0600, contents: {inline: ` + sealedSecret + `}}
`

func partitionOf(t *testing.T, image string, kind gpt.GUID) gpt.Partition {
	t.Helper()
	f, err := os.Open(image)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	size, _ := f.Seek(0, io.SeekEnd)
	table, err := gpt.Read(f, size, 512)
	if err != nil {
		t.Fatal(err)
	}
	p, _ := table.FindType(kind)
	return p
}

// installedWith returns a disk that has a config on its ESP, as after `corebox install --config`.
func installedWith(t *testing.T, config string) string {
	t.Helper()
	dir := t.TempDir()
	image, seed := filepath.Join(dir, "disk.raw"), filepath.Join(dir, "corebox-seed")
	command(t, exec.Command("cp", "--sparse=always", filepath.Join(build, "corebox.raw"), image))
	command(t, exec.Command("mkdir", seed))
	writeConfig(t, filepath.Join(seed, "user-data"), config)
	command(t, exec.Command("mcopy", "-s", "-i", fmt.Sprint(image, "@@", partitionOf(t, image, gpt.ESP).Start), seed, "::"))
	return image
}

// stolenDisk returns the ESP, and all from STATE on, of a node that is off or idle.
func (n *node) stolenDisk() (esp, state string) {
	n.t.Helper()
	dir := n.t.TempDir()
	raw := filepath.Join(dir, "raw")
	command(n.t, exec.Command("qemu-img", "convert", "--force-share", "-O", "raw", n.Disk, raw))
	cut := func(name string, start int64, count ...string) string {
		path := filepath.Join(dir, name)
		args := []string{"if=" + raw, "of=" + path, "bs=1M", "conv=sparse", "iflag=skip_bytes,count_bytes", fmt.Sprint("skip=", start)}
		command(n.t, exec.Command("dd", append(args, count...)...))
		return path
	}
	p := partitionOf(n.t, raw, gpt.ESP)
	return cut("esp", p.Start, fmt.Sprint("count=", p.Size)), cut("state", partitionOf(n.t, raw, gpt.Var).Start)
}

func fileHas(t *testing.T, path, text string) bool {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	const step = 1 << 20
	window := make([]byte, step+len(text))
	for at := int64(0); ; at += step {
		n, err := f.ReadAt(window, at)
		if found := bytes.Contains(window[:n], []byte(text)); found || err != nil {
			return found
		}
	}
}

func cryptsetupOpens(volume, key string) bool {
	cryptsetup := exec.Command("cryptsetup", "open", "--test-passphrase", "--disable-locks", "--key-file=-", volume)
	cryptsetup.Stdin = strings.NewReader(key)
	return cryptsetup.Run() == nil
}

// TestEncryptedState takes an installed node through its encryption, a reboot with an attacker's
// credentials, a cleared TPM, the recovery key and a reset.
func TestEncryptedState(t *testing.T) {
	t.Parallel()
	smbios := writeConfig(t, filepath.Join(t.TempDir(), "smbios"), "nothing")
	n := start(t, vm.Config{Image: installedWith(t, encryptedConfig), TPM: true, DiskSize: "5G", Args: []string{"-smbios", "type=11,path=" + smbios}})
	defer func() {
		if t.Failed() && n.Running() {
			log, _ := n.try("lsblk; sudo nodectl health; sudo dmesg | tail -n 20; sudo journalctl -b -u 'corebox-*' | tail -n 60")
			t.Log(log)
		}
	}()
	unlocked := []string{
		settled, "",
		"sudo nodectl state encryption | head -n 1", "STATE is encrypted, and the TPM has unlocked it",
		"grep -c '^/dev/mapper/corebox-state /var ' /proc/mounts", "1",
	}
	intact := slices.Concat(unlocked, []string{"sudo cat /etc/secret /srv/data/secret", sealedSecret + sealedSecret})

	n.expect(`rebooting to encrypt STATE`)
	n.up()
	n.prints(intact...)
	n.prints("test $(df -m /var | tail -n 1 | tr -s ' ' | cut -d ' ' -f 2) -gt 1500 && cat /run/issue.d/* | grep -c recovery-key", "1")
	key := n.run("sudo nodectl state recovery-key")
	n.prints("cat /run/issue.d/* | grep -c recovery-key; true", "0")
	if strings.Contains(n.run("sudo journalctl -b"), key) {
		t.Error("the recovery key is in the journal")
	}

	writeConfig(t, smbios, "io.systemd.credential:tmpfiles.extra=f /run/attacker")
	n.powerCycle()
	n.prints(intact...)
	n.prints("test ! -e /run/attacker && sudo ls /run/credentials/@system", "ssh.authorized_keys.core")
	t.Log(n.run("sudo dmesg | grep -i 'Run /init\\|erofs\\|EXT4-fs\\|device-mapper'"))
	esp, state := n.stolenDisk()
	if fileHas(t, esp, sealedSecret) || fileHas(t, state, sealedSecret) || !fileHas(t, esp, sampleKey) {
		t.Error("the disk has the config's secret in clear, or the ESP has lost the SSH key")
	}
	if !cryptsetupOpens(state, key) {
		t.Error("cryptsetup does not open STATE with the recovery key")
	}

	n.run("sudo sync")
	n.PowerCut()
	if err := os.RemoveAll(filepath.Join(filepath.Dir(n.Disk), "tpm")); err != nil {
		t.Fatal(err)
	}
	n.powerOn()
	n.expect(`STATE is encrypted and locked: the TPM is another one, or was cleared`)
	n.awaitLogin()
	n.prints("test -e /run/attacker && test ! -e /etc/secret && grep -c '"+sampleKey+"' /etc/ssh/authorized_keys.d/core", "1",
		"sudo nodectl health 2>&1 | grep -c 'encrypted and locked'", "1",
		"echo wrong | sudo nodectl state reseal 2>&1; true", "nodectl: cannot unlock STATE: that is not its recovery key",
		"echo "+key+" | sudo nodectl state unlock", "STATE is open until the next boot",
		"sudo nodectl rescue mount >/dev/null && sudo cat /mnt/node/etc/secret", sealedSecret)
	_, _ = n.try("echo " + key + " | sudo nodectl state reseal") // the reboot ends the session
	n.expect(`reboot: Restarting system`)
	n.up()
	n.prints(intact...)

	rotated := n.run("sudo nodectl state rotate-keys")
	n.prints("sudo nodectl state recovery-key", rotated)
	_, _ = n.try("sudo nodectl reset --confirm $(hostname)")
	n.expect(`rebooting to encrypt STATE`)
	n.up()
	n.prints(unlocked...)
	n.prints("test ! -e /etc/secret && sudo cat /etc/ssh/authorized_keys.d/core | grep -c '"+sampleKey+"'", "1")
	_, state = n.stolenDisk()
	if cryptsetupOpens(state, key) || cryptsetupOpens(state, rotated) || !cryptsetupOpens(state, n.run("sudo nodectl state recovery-key")) {
		t.Error("an old key opens the STATE of a node that was reset, or its new one does not")
	}
}
