package provision

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	twoDisks = "boot_device: {mirror: {devices: [/dev/sda, /dev/sdb]}}\n"
	// transpiled has the entries that Butane makes of a mirror with encryption.
	transpiled = `{"ignition": {"version": "3.4.0"}, "storage": {
		"disks": [
			{"device": "/dev/sda", "wipeTable": true, "partitions": [{"label": "bios-1", "sizeMiB": 1}, {"label": "esp-1", "sizeMiB": 127}, {"label": "boot-1", "sizeMiB": 384}, {"label": "root-1"}]},
			{"device": "/dev/sdb", "wipeTable": true, "partitions": [{"label": "bios-2", "sizeMiB": 1}, {"label": "esp-2", "sizeMiB": 127}, {"label": "boot-2", "sizeMiB": 384}, {"label": "root-2"}]}],
		"raid": [
			{"name": "md-boot", "level": "raid1", "options": ["--metadata=1.0"], "devices": ["/dev/disk/by-partlabel/boot-1", "/dev/disk/by-partlabel/boot-2"]},
			{"name": "md-root", "level": "raid1", "devices": ["/dev/disk/by-partlabel/root-1", "/dev/disk/by-partlabel/root-2"]}],
		"luks": [{"name": "root", "label": "luks-root", "device": "/dev/md/md-root", "wipeVolume": true, "clevis": {"tpm2": true}}],
		"filesystems": [
			{"device": "/dev/disk/by-partlabel/esp-1", "format": "vfat", "label": "esp-1", "wipeFilesystem": true},
			{"device": "/dev/disk/by-partlabel/esp-2", "format": "vfat", "label": "esp-2", "wipeFilesystem": true},
			{"device": "/dev/md/md-boot", "format": "ext4", "label": "boot", "wipeFilesystem": true},
			{"device": "/dev/mapper/root", "format": "xfs", "label": "root", "wipeFilesystem": true}]}}`
)

func TestMirrorConfigs(t *testing.T) {
	const disk = butane + twoDisks + "storage: {disks: [{device: /dev/sdb, "
	const onVar = butane + `boot_device: {luks: {tpm2: true}, mirror: {devices: [/dev/sda, /dev/sdb]}}
storage:
  disks:
    - {device: /dev/sda, partitions: [{label: root-1, size_mib: 10240}, {label: var-1}]}
    - {device: /dev/sdb, partitions: [{label: root-2, size_mib: 10240}, {label: var-2}]}
  raid: [{name: md-var, level: raid1, devices: [/dev/disk/by-partlabel/var-1, /dev/disk/by-partlabel/var-2]}]
  luks: [{name: var, device: /dev/md/md-var}]
  filesystems: [{device: /dev/mapper/var, path: /var, format: ext4, with_mount_unit: true}]`
	for text, want := range map[string]string{
		onVar:                                    "] 0, encrypted true, others false",
		strings.Replace(onVar, "ext4", "xfs", 1): "use 'format: ext4'",
		strings.Replace(onVar, "luks: {tpm2: true}, ", "", 1): "have no other partitions",
		butane + twoDisks:                    "[{/dev/sda false} {/dev/sdb false}] 0, encrypted false, others false",
		transpiled:                           "[{/dev/sda true} {/dev/sdb true}] 0, encrypted true, others false",
		disk + "wipe_table: true}]}":         "[{/dev/sdb true} {/dev/sda false}] 0, encrypted false, others false",
		disk + "partitions: [{label: x}]}]}": "have no other partitions",
		disk + "partitions: [{label: root-2, size_mib: 1024}]}]}":                                       "] 1073741824,",
		disk + "partitions: [{label: root-2, start_mib: 5000}]}]}":                                      "only the size can be set",
		butane + twoDisks + "storage: {disks: [{device: /dev/sdc, partitions: [{label: x}]}]}":          "encrypted false, others true",
		butane + twoDisks + "storage: {disks: [{device: " + config.BootDisk + ", wipe_table: true}]}":   "have no other partitions",
		butane + twoDisks + "storage: {raid: [{name: md-root, spares: 1}]}":                             "without spares or options",
		butane + twoDisks + "storage: {raid: [{name: a, level: raid1, devices: [/dev/sdc, /dev/sdb]}]}": "/dev/sdb belongs to the mirror",
		butane + twoDisks + "storage: {filesystems: [{device: /dev/sda7, format: ext4}]}":               "/dev/sda belongs to the mirror",
		butane + twoDisks + "storage: {filesystems: [{device: /dev/sdaa, format: ext4}]}":               "others true",
		butane + "boot_device: {mirror: {devices: [/dev/sda, /dev/sda]}}":                               "two different devices",
		butane + "boot_device: {mirror: {devices: [/dev/sda, /dev/sdb, /dev/sdc]}}":                     "two different devices",
		butane + "boot_device: {mirror: {devices: [sda, sdb]}}":                                         "not absolute",
		butane + "boot_device: {mirror: {device: [/dev/sda, /dev/sdb]}}":                                "did you mean devices",
		butane + "boot_device: {mirror: {devices: [/dev/sda, /dev/sdb]}}\nstorage: 1":                   "expected",
	} {
		var report document.Report
		c := config.Load("f", []byte(text), config.Options{}, &report)
		got := report.String()
		if !report.Failed() {
			got = fmt.Sprintf("%v %d, encrypted %t, others %t", c.Mirror.Disks, c.Mirror.Size, c.Encryption != nil, usesDisks(c))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", text, got, want)
		}
	}
}

// A fakeMirror records its steps with those of the encryption.
type fakeMirror struct{ *fakeEncrypter }

func (f fakeMirror) Request() error                               { return f.step("mirror") }
func (f fakeMirror) Complete(context.Context, func(string)) error { return f.step("add") }

func withTwoDisks(t *testing.T, files ...string) (*testNode, *fakeEncrypter) {
	n, f := withTPM(t, files...)
	n.surveyMirror = func(config.Mirror) (mirrorPlan, error) { return fakeMirror{f}, nil }
	return n, f
}

func TestFirstBootMirrors(t *testing.T) {
	const array = mirror.Dir + "/note"
	plain := strings.Replace(secretConfig, byTPM, twoDisks, 1)
	encrypted := strings.Replace(plain, "{mirror", "{luks: {tpm2: true}, mirror", 1)
	for _, c := range []struct {
		config string
		files  []string
		steps  string
		done   bool
	}{
		{plain, nil, "mirror", false},
		{plain, []string{array}, "add", true},
		{encrypted, nil, "request false, mirror", false},
		{encrypted, []string{array}, "request false", false},
		{encrypted, []string{array, handover.PartitionLink, handover.UnlockedFile, handover.NewFile}, "use, add, sync, seed", true},
	} {
		n, f := withTwoDisks(t, c.files...)
		n.must(n.boot(c.config))
		f.expect(t, c.steps)
		rebooted := strings.Contains(n.commands.String(), "reboot.target")
		if rebooted == c.done || n.exists("/etc/secret") != c.done {
			t.Errorf("%s: rebooted: %t; the config is applied: %t", c.steps, rebooted, n.exists("/etc/secret"))
		}
	}
}

func TestMirrorIsRefusedWhereItWouldErase(t *testing.T) {
	text := butane + twoDisks + withAdmin
	n, f := withTwoDisks(t)
	_ = n.boot(butane + withAdmin + "mistake: 1")
	if err := n.boot(text); err == nil || !strings.Contains(n.log.String(), "an earlier boot has let somebody log in") {
		t.Errorf("%v\n%s", err, &n.log)
	}
	f.expect(t, "")

	n, f = withTwoDisks(t)
	n.surveyMirror = func(config.Mirror) (mirrorPlan, error) { return nil, errors.New("sdb holds xfs") }
	n.drive.Name, n.drive.Config = "f", []byte(strings.Replace(text, "{mirror", "{luks: {tpm2: true}, mirror", 1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // in place of the wait for a late disk
	defer cancel()
	if err := n.Boot(ctx); err == nil || !strings.Contains(n.log.String(), "sdb holds xfs") {
		t.Errorf("%v\n%s", err, &n.log)
	}
	f.expect(t, "")
	n.expect(keys+"core", publicKey)

	n, _ = withTwoDisks(t)
	n.must(n.boot(butane + withAdmin))
	if err := n.apply(text, 0); err == nil || !strings.Contains(n.log.String(), "only a first boot mirrors it") {
		t.Errorf("%v\n%s", err, &n.log)
	}
}

func TestResetWarnsOfADetachedDisk(t *testing.T) {
	for members, warns := range map[string]bool{"": false, "sda6": true, "sda6 sdb6": false} {
		n := newNode(t)
		for member := range strings.FieldsSeq(members) {
			n.must(os.MkdirAll(n.path(mirror.Dir), 0o755))
			n.write("/sys/block/md0/md/dev-"+member+"/state", "in_sync")
			n.write("/sys/class/block/"+member+"/dev", "")
		}
		n.must(n.Reset(false))
		if strings.Contains(n.log.String(), "is detached, and keeps its data") != warns {
			t.Errorf("with the members %q: %q", members, &n.log)
		}
	}
}

func TestResetOfADegradedMirror(t *testing.T) {
	n, f := withTwoDisks(t, mirror.Dir+"/sdb")
	if err := n.Reset(false); err == nil || !strings.Contains(err.Error(), "/dev/sdb is not in the mirror") {
		t.Errorf("with a disk that is left out: %v", err)
	}

	n.surveyMirror = func(config.Mirror) (mirrorPlan, error) { return nil, errors.New("cannot find sdb") }
	n.drive.Name, n.drive.Config = "f", []byte(strings.Replace(secretConfig, byTPM, twoDisks, 1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // in place of the wait for a late disk
	defer cancel()
	if err := n.Boot(ctx); err != nil || !n.exists("/etc/secret") || !strings.Contains(n.log.String(), "stays degraded: cannot find sdb") {
		t.Errorf("%v\n%s", err, &n.log)
	}
	f.expect(t, "")
}
