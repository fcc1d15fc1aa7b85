package provision

import (
	"fmt"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/node/change"
)

func luksConfig(settings, rest string) string {
	return "storage: {luks: [{name: data, device: /dev/vdb, " + settings + "}], " + rest + "}"
}

func TestLUKSVerdicts(t *testing.T) {
	const key = "key_file: {inline: a}"
	inside := func(settings string) string { return "filesystems: [{device: /dev/mapper/data, " + settings + "}]" }
	named := func(name, device string) string {
		return "storage: {luks: [{name: " + name + ", device: " + device + "}]}"
	}
	expectVerdicts(t, []verdict{
		{luksConfig("label: a, discard: true, wipe_volume: true", inside("format: xfs, path: /srv/a, with_mount_unit: true")), ""},
		{luksConfig(key+", clevis: {tpm2: false}, options: []", ""), ""},
		{luksConfig("key_file: {source: 'https://example.com/key'}", ""), "not checked offline"},
		{luksConfig("key_file: {inline: ''}", ""), "error: between 1 byte"},
		{luksConfig("clevis: {tpm2: true}", ""), "and so is encrypted too"},
		{luksConfig("clevis: {tang: [{url: 'http://a', thumbprint: a}]}", ""), "error: Tang servers"},
		{luksConfig("cex: {enabled: true}", ""), "error: Crypto Express"},
		{luksConfig("options: [--cipher, a]", ""), "error: no cryptsetup"},
		{luksConfig("open_options: [--perf-no_read_workqueue]", ""), "error: no cryptsetup"},
		{luksConfig("uuid: a", ""), "error: expected a UUID"},
		{luksConfig(`label: "a\0b"`, ""), "error: control characters"},
		{luksConfig("", inside("format: btrfs")), "error: btrfs cannot be created"},
		{luksConfig(key, inside("format: btrfs")), "must hold it already"},
		{luksConfig("", inside("format: xfs, label: root")), "error: stays on the boot disk"},
		{luksConfig("", inside("format: ext4, path: /var")), "error: /var is in use"},
		{luksConfig("", "raid: [{name: a, level: raid0, devices: [/dev/mapper/data]}]"), "error: encrypt the array"},
		{luksConfig("", "disks: [{device: /dev/mapper/data}]"), "error: encrypt each partition"},
		{named("root", "/dev/vdb"), "error: stands for the partition STATE"},
		{named("corebox-state", "/dev/vdb"), "error: is the system's"},
		{named("control", "/dev/vdb"), "error: other than control"},
		{named("'..'", "/dev/vdb"), "error: expected up to 64"},
		{named("a", "/dev/disk/by-partlabel/OEM"), "error: cannot be formatted, encrypted"},
		{named("a", "/dev/disk/by-partlabel/STATE"), "error: name the volume root"},
		{named("rootencrypted", "/dev/disk/by-partlabel/ROOT"), "error: name the volume root"},
		{"storage: {luks: [{name: root, device: /dev/disk/by-partlabel/ROOT, clevis: {tpm2: true}}]}", ""},
		{named("a", "/dev/mapper/a"), "error: inside another"},
	})
}

func TestProblemsDoNotShowTheKey(t *testing.T) {
	const hashOfKey = "f52fbd32" // how the SHA-256 of hunter2 begins
	for _, settings := range []string{
		"key_file: hunter2",
		"key_file: [hunter2]",
		"key_file: {inline: [hunter2]}",
		"key_file: {source: hunter2}",
		"key_file: {source: 'data:;base64,hunter2'}",
		"key_file: {source: 'data:hunter2'}",
		"key_file: {source: 'data:,hunter2%'}",
		"key_file: {inline: hunter2, compression: gzip}",
		"key_file: {inline: hunter2, verification: {hash: sha256-" + strings.Repeat("0", 64) + "}}",
	} {
		report := Check(Document{Name: "f", Text: []byte(butane + luksConfig(settings, ""))}, applets)
		if text := report.String(); !report.Failed() || strings.Contains(text, "hunter2") || strings.Contains(text, hashOfKey) {
			t.Errorf("%s gave:\n%s", settings, text)
		}
	}
}

func TestVolumesAreSetUpOnlyAtTheFirstBoot(t *testing.T) {
	n := newNode(t)
	n.must(n.boot(butane))
	if err := n.apply(butane+luksConfig("", ""), 0); err == nil || !strings.Contains(n.log.String(), "only at the first boot") {
		t.Errorf("got %v\n%s", err, &n.log)
	}
}

func TestUnreadableRecordIsReported(t *testing.T) {
	n := newNode(t)
	n.write(volumesFile, "{")
	err := n.UnlockVolumes(t.Context())
	if locked := n.LockedVolumes(); err == nil || fmt.Sprint(locked) != "["+err.Error()+"]" {
		t.Errorf("got %v, and the reasons %q", err, locked)
	}
	n.write(volumesFile, "[]")
	n.must(n.UnlockVolumes(t.Context()))
	if locked := n.LockedVolumes(); len(locked) > 0 {
		t.Errorf("the reasons %q are left", locked)
	}
}

// TestInterruptedFirstBootOpensNothing has the records of a transaction that is about to be
// rolled back. Open volumes and arrays would keep the disks from being set up again.
func TestInterruptedFirstBootOpensNothing(t *testing.T) {
	n := newNode(t)
	n.must(n.undoLog().Apply([]change.Change{
		{Path: volumesFile, New: change.NewFile(0o600, `[{"name": "a"}]`)},
		{Path: arraysFile, New: change.NewFile(0o600, `[{"name": "a"}]`)},
	}))
	n.must(n.AssembleArrays(t.Context()))
	n.must(n.UnlockVolumes(t.Context()))
	const want = `systemctl --no-block stop -- dev-mapper-a.device dev-disk-by\x2did-dm\x2dname\x2da.device` + "\n"
	if got := n.commands.String(); got != want {
		t.Errorf("got %q", got)
	}
}
