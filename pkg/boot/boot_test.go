package boot

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const hash = "00112233445566778899aabbccddeeff0f1e2d3c4b5a69788796a5b4c3d2e1f0"

func parse(t *testing.T, text string) verity.Hash {
	t.Helper()
	h, err := verity.ParseHash(text)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestParseOptions(t *testing.T) {
	root := parse(t, hash)
	for line, want := range map[string]Options{
		"console=ttyS0 roothash=" + hash + " quiet\n":               {Root: root},
		"roothash=" + strings.Repeat("0", 64) + " roothash=" + hash: {Root: root},
		"roothash=" + hash + " corebox.dev corebox.break":           {Root: root, Dev: true, Break: "switch"},
		`x="a corebox.dev b"` + "\troothash=" + hash:                {Root: root},
		"corebox.break=etc roothash=" + hash:                        {Root: root, Break: "etc"},
		`x="a roothash=bad b" "roothash=` + hash + `"`:              {Root: root},
	} {
		if got, err := ParseOptions(line); err != nil || got != want {
			t.Errorf("%s: %+v, %v, want %+v", line, got, err, want)
		}
	}
	for line, want := range map[string]string{
		"quiet":                           "cannot choose a slot: the kernel command line has no roothash=",
		"roothash=12":                     `cannot read "12" as a root hash: it has 2 characters, not 64`,
		"roothash=x" + hash[1:]:           "cannot read",
		"roothash=" + hash + " roothash=": "cannot read",
	} {
		if _, err := ParseOptions(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %s", line, err, want)
		}
	}
}

func TestSortModules(t *testing.T) {
	needed, drivers := sortModules("/m/kernel/lib/crc.ko\n/m/kernel/drivers/md/dm-mod.ko\n/m/kernel/drivers/block/virtio_blk.ko.xz\n\n/m/kernel/fs/erofs.ko\n")
	if len(needed) != 3 || len(drivers) != 1 || drivers[0] != "/m/kernel/drivers/block/virtio_blk.ko.xz" {
		t.Errorf("needed %q, drivers %q", needed, drivers)
	}
}

func TestFind(t *testing.T) {
	root := parse(t, hash)
	data, tree := root.Partitions()
	table := func(partitions ...gpt.Partition) *gpt.Table {
		table := gpt.New(gpt.GUID{1}, 1<<30, 512)
		for _, p := range partitions {
			if _, err := table.Add(p, 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		return table
	}
	esp := gpt.Partition{Type: gpt.ESP, Name: "ESP"}
	a, b := gpt.Partition{Type: gpt.Root, ID: gpt.GUID{0xaa}, Name: "ROOT-A"}, gpt.Partition{Type: gpt.Root, ID: data, Name: "ROOT-B"}
	hashes := gpt.Partition{Type: gpt.Verity, ID: tree, Name: "VERITY-B"}
	broken := candidate{path: "/dev/sda", err: gpt.ErrNone}

	s, err := find([]candidate{broken, {path: "/dev/sdb", table: table(esp, a, b, hashes)}, {path: "/dev/sdc", table: table(b, hashes)}}, root)
	if err != nil || s.path != "/dev/sdb" || s.data.Number != 3 || s.tree.Number != 4 {
		t.Errorf("found %+v, %v", s, err)
	}
	for want, disks := range map[string][]candidate{
		"cannot find the root: no disk has a partition 00112233-4455-6677-8899-aabbccddeeff (from roothash=); there is no disk, or the initramfs lacks its driver": nil,
		"found /dev/sda: no usable GUID partition table; /dev/vda: 1 ESP, 2 ROOT-A aa000000-0000-0000-0000-000000000000; /dev/vdb: no partitions": {
			broken, {path: "/dev/vda", table: table(esp, a)}, {path: "/dev/vdb", table: table()}},
		"cannot verify the root: /dev/vda has partition 1 with it, but none with its hash tree, 0f1e2d3c-4b5a-6978-8796-a5b4c3d2e1f0": {
			{path: "/dev/vda", table: table(b)}},
	} {
		if _, err := find(disks, root); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v\nwant  %s", err, want)
		}
	}
}

func TestUsable(t *testing.T) {
	for _, test := range []struct {
		content blkid.Content
		err     error
		want    string
	}{
		{blkid.Content{Type: "ext4"}, nil, ""},
		{blkid.Content{Type: "xfs"}, nil, "cannot use STATE: /dev/vda6 holds xfs, not ext4; to erase it: echo 'corebox: STATE is to be made here' > /dev/vda6, and restart"},
		{blkid.Content{Table: "dos"}, nil, "/dev/vda6 holds a partition table (dos), not ext4"},
		{blkid.Content{}, nil, "holds unrecognised data"},
		{blkid.Content{}, blkid.ErrAmbiguous, "several signatures"},
		{blkid.Content{}, blkid.ErrAmbiguous, "to erase it"},
		{blkid.Content{}, errors.New("input/output error"), "cannot read STATE: input/output error"},
	} {
		err := usable("/dev/vda6", test.content, test.err)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v, %v: error %v\nwant  %s", test.content, test.err, err, test.want)
		}
	}
}

func TestIdentity(t *testing.T) {
	need.Root(t)
	b := &boot{console: new(console)}
	path := filepath.Join(t.TempDir(), "machine-id")
	first, err := b.identity(path)
	if err != nil || len(first) != 32 || first[12] != '4' {
		t.Fatalf("%q, %v", first, err)
	}
	if again, err := b.identity(path); err != nil || again != first {
		t.Errorf("%s became %s, %v", first, again, err)
	}
	if err := os.WriteFile(path, []byte("uninitialized\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if next, err := b.identity(path); err != nil || len(next) != 32 || next == first {
		t.Errorf("after damage: %q, %v", next, err)
	}
}
