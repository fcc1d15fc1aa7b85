package disks

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/luks"
)

func TestOnlyWhatDiffersIsFormatted(t *testing.T) {
	const uuid = "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b"
	h := newFileHost(t)
	for _, name := range []string{"sda", "sdb", "sdc", "sdd"} {
		h.AddDevice(name, 300<<20)
		h.putExt4("/dev/"+name, 0, 8)
	}
	kept := h.start("/dev/sda")
	w, refusal := h.survey(`filesystems: [{device: /dev/sda, format: ext4, path: /srv/inner, mount_options: [ro]}, ` +
		`{device: /dev/sdb, format: xfs, wipe_filesystem: true, label: b, uuid: ` + uuid + `, path: /srv}, ` +
		`{device: /dev/sdc, format: none, wipe_filesystem: true}, {device: /dev/sdd, format: ext4, wipe_filesystem: true, options: [-v]}]`)
	if refusal != "" {
		t.Fatal(refusal)
	}
	require.NoError(t, w.Apply(t.Context()))
	want := []string{
		"mke2fs -q -F -t ext4 -v /dev/sdd", "mkfs.xfs -q -f -m uuid=" + uuid + " -L b /dev/sdb",
		"mount -t xfs -o defaults /dev/sdb /srv", "mount -t ext4 -o defaults,ro /dev/sda /srv/inner",
	}
	if !slices.Equal(h.commands, want) {
		t.Errorf("ran %q", h.commands)
	}
	if h.start("/dev/sda") != kept || probe(t, "/dev/sdc").Type != "" {
		t.Error("the filesystem to keep has changed, or the one to erase is left")
	}
	require.NoError(t, w.Unmount())
	if h.Has("/srv/inner") {
		t.Error("/srv is still mounted")
	}
}

func TestArrayIsCreatedOnceAndKeepsItsFilesystem(t *testing.T) {
	const raid = "raid: [{name: data, level: raid5, spares: 1, devices: [/dev/sda, /dev/sdb, /dev/sdc]}], "
	h := newFileHost(t)
	for _, name := range []string{"sda", "sdb", "sdc", "sdd"} {
		h.AddDevice(name, fileDiskSize)
	}
	h.put("/dev/sda", 512<<10, "old")
	h.putExt4("/dev/md127", 0, 8) // what the disks of a new array happen to hold
	require.NoError(t, h.apply(raid+"filesystems: [{device: /dev/md/data, format: swap}]"))
	if !h.ran("--raid-devices=2 --spare-devices=1 /dev/sda /dev/sdb /dev/sdc") || strings.Contains(h.start("/dev/sda"), "old") {
		t.Errorf("ran %q, or the members are not wiped", h.commands)
	}
	if found := probe(t, "/dev/md127"); found.Type != "swap" || h.Read(namesDir+"/md127") != "MD_DEVNAME=data\n" {
		t.Errorf("the array holds %+v, and is named by %q", found, h.Read(namesDir+"/md127"))
	}

	before := h.start("/dev/md127") + h.start("/dev/sda")
	require.NoError(t, h.apply(raid+"filesystems: [{device: /dev/md/data, format: swap}]"))
	if h.ran("--create") || !h.ran("--assemble /dev/md127") {
		t.Errorf("the second boot ran %q", h.commands)
	}
	refused(t, h.apply(raid+"filesystems: [{device: /dev/md/data, format: ext4}]"), "holds swap")
	refused(t, h.apply(raid+"luks: [{name: a, device: /dev/md/data}]"), "holds swap")
	refused(t, h.apply(raid+"luks: [{name: a, device: /dev/md/data}], filesystems: [{device: /dev/md/data, format: swap}]"), "listed twice")
	require.NoError(t, h.apply(raid+"luks: [{name: a, device: /dev/sdd}], filesystems: [{device: /dev/mapper/a, format: none}]"))
	if h.start("/dev/md127")+h.start("/dev/sda") != before {
		t.Error("the array has changed")
	}

	h.put("/dev/sdc", 4<<10+16, "another array's")
	require.NoError(t, h.Assemble(t.Context(), Array{Name: "data", UUID: strings.Repeat("ab", 16)}))
	if last := h.commands[len(h.commands)-1]; !strings.HasSuffix(last, "ab /dev/sda /dev/sdb") {
		t.Errorf("a later boot ran %q", last)
	}
	refused(t, h.Assemble(t.Context(), Array{Name: "data", UUID: "other"}), "none of its disks is present")
}

func TestEachEntryStaysOnItsOwnDevice(t *testing.T) {
	h := newFileHost(t)
	for _, name := range []string{"sda", "sdb", "sdc", "sdd"} {
		h.AddDevice(name, fileDiskSize)
	}
	const entries = "raid: [{name: data, level: raid5, devices: [/dev/sda, /dev/sdd]}], luks: [{name: a, device: /dev/sdb}"
	require.NoError(t, h.apply(entries+"], filesystems: [{device: /dev/sdc, format: swap, label: disk}, "+
		"{device: /dev/md/data, format: swap, label: array}, {device: /dev/mapper/a, format: swap, label: volume}]"))
	for device, label := range map[string]string{"/dev/sdc": "disk", "/dev/md127": "array", "/dev/dm-1": "volume"} {
		if found := probe(t, device); found.Label != label {
			t.Errorf("%s holds %+v", device, found)
		}
	}
	h.opened = nil
	require.NoError(t, h.apply(entries+", {name: b, device: /dev/md/data, wipe_volume: true}]"))
	if len(h.opened) != 2 || h.opened[0].Device != "/dev/sdb" || h.opened[1].Device != "/dev/md127" {
		t.Errorf("opened %d volumes, or on other devices", len(h.opened))
	}
}

func TestVolumeIsMadeOnceAndOpensWithItsStoredKey(t *testing.T) {
	const uuid = "6f3a9c1e-2b4d-4e5f-8a70-1c2d3e4f5a6b"
	const volume = "luks: [{name: data, device: /dev/sda, label: outer, uuid: " + uuid + ", discard: true}]"
	h := newFileHost(t)
	device := h.AddDevice("sda", luks.MinSize)
	require.NoError(t, h.apply(volume+", filesystems: [{device: /dev/mapper/data, format: swap}]"))
	key, first, inside := h.Read("/var/keys/data"), h.start("/dev/sda"), h.start("/dev/dm-1")
	info, err := os.Stat("/var/keys/data")
	require.NoError(t, err)
	if len(key) != 64 || strings.Trim(key, "0") == "" || info.Mode() != 0o600 || probe(t, "/dev/dm-1").Type != "swap" {
		t.Errorf("the key has %d bytes and the mode %v; the volume holds %+v", len(key), info.Mode(), probe(t, "/dev/dm-1"))
	}

	require.NoError(t, h.apply(volume+", filesystems: [{device: /dev/disk/by-id/dm-name-data, format: swap}]"))
	refused(t, h.apply(volume+", filesystems: [{device: /dev/mapper/data, format: ext4}]"), "holds swap")
	h.expectPlans(map[string]string{
		strings.Replace(volume, "outer", "other", 1):                            `with label "outer"`,
		strings.Replace(volume, "6f3a", "0000", 1):                              "make the config match",
		strings.Replace(volume, "true", "false", 1):                             "'discard: true'",
		strings.Replace(volume, "name: data", "name: other", 1):                 "has no key for it",
		strings.Replace(volume, "label: outer", "key_file: {inline: wrong}", 1): "give the right key_file",
		strings.Replace(volume, "label: outer", "wipe_volume: true", 1):         "[encrypt /dev/sda]",

		volume + ", filesystems: [{device: /dev/mapper/data, format: swap}, {device: /dev/disk/by-id/dm-name-data, format: swap}]": "listed twice",
	})
	if h.start("/dev/sda") != first || h.start("/dev/dm-1") != inside || h.Read("/var/keys/data") != key {
		t.Error("the volume, its filesystem or its key has changed")
	}

	h.put("/dev/sda", 0, string(make([]byte, 4096)))
	h.expectPlans(map[string]string{"filesystems: [{device: /dev/sda, format: swap}]": "holds crypto_LUKS"})
	require.NoError(t, h.apply(volume))
	if found := probe(t, "/dev/sda"); found.Label != "outer" {
		t.Errorf("the first header is not repaired: %+v", found)
	}

	for _, name := range []string{"copy", "member"} {
		_, err := io.Copy(h.AddDevice(name, luks.MinSize), io.NewSectionReader(device, 0, 1<<20))
		require.NoError(t, err)
	}
	h.put("/dev/member", luks.MinSize-memberSize, string(memberImage(0, memberSize-64<<10, 0)))
	recorded := Encrypted{Name: "data", UUID: uuid, Device: "/dev/renamed"}
	present := recorded.Present()
	refused(t, h.Unlock(recorded, present), "/dev/sda and /dev/copy have the same UUID")
	refused(t, h.Unlock(recorded, Encrypted{UUID: "other"}.Present()), "no device has")
	require.NoError(t, h.Unlock(recorded, present[:1]))
	recorded.Device = "/dev/copy"
	require.NoError(t, h.Unlock(recorded, present))
	if last := h.opened[len(h.opened)-1]; last.Device != "/dev/copy" || len(last.Key) == 0 || !bytes.Equal(last.Key, h.opened[0].Key) {
		t.Errorf("a later boot opens %s, or with another key", last.Device)
	}
	h.Write("/var/keys/data", "wrong")
	refused(t, h.Unlock(recorded, present), "restore /var/keys/data")
}

func TestVolumeNeedsABlankDeviceAndAStoredKey(t *testing.T) {
	h := newFileHost(t)
	h.AddDevice("small", luks.MinSize-512)
	h.AddDevice("swap", luks.MinSize)
	h.AddDevice("blank", luks.MinSize)
	h.putSwap("/dev/swap", 0)
	h.Mkdir("/var/keys/unreadable")
	h.expectPlans(map[string]string{
		"luks: [{name: a, device: /dev/small}]":          "needs at least",
		"luks: [{name: a, device: /dev/swap}]":           "holds swap; set wipe_volume",
		"luks: [{name: unreadable, device: /dev/blank}]": "is a directory",
	})
	w, _ := h.survey("luks: [{name: a, device: /dev/blank}]")
	h.Mkdir("/var/keys/a/obstacle")
	refused(t, w.Apply(t.Context()), "cannot store the key")
	if w.VolumeError() == nil || probe(t, "/dev/blank").Type != "" {
		t.Errorf("a volume was made without its key: %v", w.VolumeError())
	}

	require.NoError(t, h.apply("luks: [{name: b, device: /dev/blank, key_file: {inline: s3cret}}]"))
	if header := h.start("/dev/blank"); h.Read("/var/keys/b") != "s3cret" || !strings.Contains(header, "argon2id") || strings.Contains(header, "allow-discards") {
		t.Error("the given key is not stored, its derivation is fast, or discards are on")
	}
}
