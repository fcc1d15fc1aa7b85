//go:build full

package vm_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/update/lab"
	"github.com/corebox-os/corebox/scripts/vm"
)

// A mirrored node has three disks. The firmware prefers the first. The third is another node's.
type mirrored struct {
	subject
	second, third string
}

func TestMirrorWithBIOS(t *testing.T) {
	t.Parallel()
	loseAndReplaceDisks(t, withBIOS)
}

func TestMirrorWithEncryption(t *testing.T) {
	t.Parallel()
	loseAndReplaceDisks(t, withEncryption)
}

// loseAndReplaceDisks loses and replaces each disk of a mirror. A step builds on those before it.
func loseAndReplaceDisks(t *testing.T, features ...feature) {
	steps := []struct {
		name event
		run  func(mirrored)
	}{
		{"first boot", mirrored.firstBoot},
		{"loss of the first disk", mirrored.loseFirst},
		{"update", mirrored.updateDegraded},
		{"return of the stale disk", mirrored.returnStale},
		{"blank replacement", mirrored.replaceFirst},
		{"loss of the second disk", mirrored.loseSecond},
		{"both have run alone", mirrored.diverge},
	}
	first := newMirrored(t, features)
	if first.has(withEncryption) {
		steps = steps[:len(steps)-1] // the halves are compared below the encryption
	}
	before := filepath.Join(t.TempDir(), "before")
	command(t, exec.Command("cp", first.third, before))
	for _, step := range steps {
		passed := t.Run(string(step.name), func(t *testing.T) {
			m := mirrored{subject{first.in(t), first.history}, first.second, first.third}
			began := time.Now()
			defer func() { t.Logf("took %v; failed: %v", time.Since(began).Round(time.Second), t.Failed()) }()
			step.run(m)
			m.hasAllData()
			m.store(step.name)
			command(t, exec.Command("cmp", m.third, before))
		})
		if !passed {
			return
		}
	}
}

const (
	mirrorDiskSize = "4G"
	secondDevice   = "virtio-blk-pci,drive=second,serial=second,"
)

func newMirrored(t *testing.T, features []feature) mirrored {
	h := &history{features: features, lab: lab.New(t, "../../.."), running: "1.0.0"}
	image := h.lab.Disk(h.running)
	stranger := start(t, vm.Config{Image: image, BIOS: true, Cmdline: "corebox.break=switch"})
	stranger.inInit("grep /sysroot/var /proc/mounts", "ext4")

	m := mirrored{second: filepath.Join(t.TempDir(), "second"), third: stranger.Disk}
	makeBlank(t, m.second)
	config := butaneHeader + "passwd: {users: [{name: core, ssh_authorized_keys: [" + sampleKey + "]}]}\n" +
		"boot_device:\n  mirror: {devices: [/dev/disk/by-id/coreos-boot-disk, /dev/disk/by-id/virtio-second]}\n"
	if h.has(withEncryption) {
		config += "  luks: {tpm2: true}\n"
	}
	m.subject = subject{start(t, vm.Config{
		Image: image, BIOS: h.has(withBIOS), TPM: h.has(withEncryption), DiskSize: mirrorDiskSize, Servers: h.lab.Servers(),
		Args: slices.Concat(fwCfg(writeConfig(t, filepath.Join(t.TempDir(), "config"), config)), []string{
			"-drive", "if=none,id=second,format=qcow2,file=" + m.second, "-device", secondDevice + "bootindex=2",
			"-drive", "if=none,id=third,format=qcow2,file=" + m.third, "-device", "virtio-blk-pci,drive=third,serial=third",
		}),
	}), h}
	return m
}

func makeBlank(t *testing.T, path string) {
	command(t, exec.Command("qemu-img", "create", "-q", "-f", "qcow2", path, mirrorDiskSize))
}

// takeOut puts a blank disk in the place of one, and putBack undoes that.
func (m mirrored) takeOut(disk string) {
	m.must(os.Rename(disk, disk+".out"))
	makeBlank(m.t, disk)
}

func (m mirrored) putBack(disk string) { m.must(os.Rename(disk+".out", disk)) }

// restart cuts the power, changes the disks, and boots.
func (m mirrored) restart(change func()) {
	m.t.Helper()
	m.PowerCut()
	change()
	m.switchOn()
	m.up()
}

// switchOn changes the boot order of a BIOS while the first disk is blank: SeaBIOS tries only one.
func (m mirrored) switchOn() {
	first, err := os.Stat(m.Disk)
	m.must(err)
	isBlank := first.Size() < 1<<20
	order := "bootindex=2"
	if isBlank && m.has(withBIOS) {
		order = "bootindex=0"
	}
	m.Change(func(c *vm.Config) {
		i := slices.IndexFunc(c.Args, func(arg string) bool { return strings.HasPrefix(arg, secondDevice) })
		c.Args[i] = secondDevice + order
	})
	m.powerOn()
}

func (m mirrored) store(e event) {
	m.written += string(e) + ";"
	m.eventually("echo '"+m.written+"' >/var/events && sync", "")
}

func (m mirrored) hasAllData() {
	m.t.Helper()
	script := "touch /var/events; cat /var/events; nodectl status; grep ' /var ' /proc/mounts; ls /sys/block/md0/holders"
	device := `/dev/md0 /var ext4 rw`
	if m.has(withEncryption) {
		device = `corebox-state /var ext4 rw.*\ndm-`
	}
	expectAll(m.t, m.eventually(script, ""), `^`+regexp.QuoteMeta(m.written), `running +`+regexp.QuoteMeta(m.running)+`\b`, device)
}

const degradedMetric = "curl -sS --unix-socket /run/corebox/updated.sock http://updated/metrics | grep ^corebox_boot_mirror_degraded"

func (m mirrored) becomesWhole() {
	m.t.Helper()
	m.eventually("nodectl mirror", `(?s)/dev/vda +in sync.*/dev/vdb +in sync`) // the health checks would slow the copy down
	m.eventually(degradedMetric, ` 0$`)
	m.eventually("nodectl health", "")
}

func (m mirrored) refuses(command, pattern string) {
	m.t.Helper()
	output, err := m.try(command)
	if err == nil || !regexp.MustCompile(pattern).MatchString(output) {
		m.t.Errorf("%s does not fail with %q (%v):\n%s", command, pattern, err, output)
	}
}

func (m mirrored) firstBoot() {
	m.expect(`rebooting to mirror the boot disk`)
	m.up()
	if m.has(withEncryption) {
		m.run("sudo nodectl state recovery-key")
	}
	m.becomesWhole()
	expectAll(m.t, m.run("df -m /var"), ` [89]\d\d +\d+ +\d+ +\d+% /var`)
	m.refuses("sudo nodectl mirror add --erase --confirm vdc /dev/vdc", "has two disks already")
	m.run("systemctl is-active corebox-mirror-check.timer && sudo systemctl start corebox-mirror-check")
	m.eventually("cd /sys/block/md0/md && echo $(cat last_sync_action sync_action)", "check idle")
	m.becomesWhole()
}

func (m mirrored) loseFirst() {
	m.restart(func() { m.takeOut(m.Disk) })
	m.reports(`16-mirror.*degraded`)
	m.eventually(degradedMetric, ` 1$`)
}

func (m mirrored) updateDegraded() {
	m.running = m.publish(nil)
	m.starts(m.running)
	m.up()
	m.eventually("updatectl history", regexp.QuoteMeta(m.running)+` +completed`)
}

// returnStale boots from a disk that has the old version and the old data.
func (m mirrored) returnStale() {
	m.PowerCut()
	m.putBack(m.Disk)
	m.switchOn()
	m.expect(`this disk had missed an update`)
	m.starts(m.running)
	m.up()
	m.reports(`/dev/vda has missed writes`)
	m.hasAllData()
	m.run("sudo nodectl mirror add /dev/vda")
	m.becomesWhole()
}

func (m mirrored) replaceFirst() {
	m.restart(func() { makeBlank(m.t, m.Disk) })
	m.refuses("sudo nodectl mirror add /dev/disk/by-id/virtio-third", "holds corebox; .*--erase --confirm vdc|too small")
	m.run("sudo nodectl mirror add /dev/vda")
	m.becomesWhole()
}

// loseSecond boots the replacement, which has both versions.
func (m mirrored) loseSecond() {
	m.restart(func() { m.takeOut(m.second) })
	m.reports(`16-mirror.*degraded`)
	m.eventually("updatectl status", `1\.0\.0.*good`)
}

func (m mirrored) diverge() {
	m.restart(func() { m.takeOut(m.Disk); m.putBack(m.second) })
	if got := m.run("cat /var/events; echo other | sudo tee /var/events && sync"); strings.Contains(got, "loss of the second disk") {
		m.t.Fatalf("the second disk has not missed a write: %s", got)
	}
	before := m.second + ".before"
	m.restart(func() { m.putBack(m.Disk); command(m.t, exec.Command("cp", m.second, before)) })
	m.reports(`/dev/vdb has run without the other disk`)
	m.refuses("sudo nodectl mirror add /dev/vdb", "data that the other lacks.*--erase --confirm vdb")
	m.refuses("sudo nodectl mirror add /dev/vda", "the disk that still works")
	// The manual reads a half in this way.
	m.prints(`sudo sh -ec 'half=$(losetup --find --show --read-only --offset 16M /dev/vdb6); mount -o ro,noload $half /mnt; cat /mnt/events; umount /mnt; losetup -d $half'`, "other")
	command(m.t, exec.Command("cmp", m.second, before))
	m.run("sudo nodectl mirror add --erase --confirm vdb /dev/vdb")
	m.becomesWhole()
}
