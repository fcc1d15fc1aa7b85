package owndisk_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// A diskCopy keeps its changes to an image by sector. It collects what a power cut may leave: each
// write torn in several ways, with or without the earlier writes that were not synced.
type diskCopy struct {
	image           io.ReaderAt
	changed, synced map[int64][]byte
	cuts            []*diskCopy
}

func (d *diskCopy) with(changed map[int64][]byte) *diskCopy {
	return &diskCopy{image: d.image, changed: maps.Clone(changed), synced: maps.Clone(changed)}
}

func (d *diskCopy) ReadAt(b []byte, at int64) (int, error) {
	n, err := d.image.ReadAt(b, at)
	for start, sector := range d.changed {
		if start+512 > at && start < at+int64(len(b)) {
			copy(b[max(start-at, 0):], sector[max(at-start, 0):])
		}
	}
	return n, err
}

func (d *diskCopy) WriteAt(b []byte, at int64) (int, error) {
	sectors := slices.Collect(slices.Chunk(bytes.Clone(b), 512))
	for _, before := range []map[int64][]byte{d.changed, d.synced} {
		for kept := range 1 << min(len(sectors), 2) { // corebox's partitions are in the first two
			cut := d.with(before)
			for i, sector := range sectors {
				if kept>>i&1 == 1 {
					cut.changed[at+int64(i)*512] = sector
				}
			}
			d.cuts = append(d.cuts, d.with(cut.changed))
		}
	}
	for i, sector := range sectors {
		d.changed[at+int64(i)*512] = sector
	}
	return len(b), nil
}

func (d *diskCopy) Sync() error {
	d.synced = maps.Clone(d.changed)
	return nil
}

func (d *diskCopy) table(t *testing.T) *gpt.Table {
	t.Helper()
	table, err := gpt.Read(d, layout.MinDisk, 512)
	require.NoError(t, err)
	return table
}

// boot does what init does.
func (d *diskCopy) boot(t *testing.T, vars fstest.MapFS) {
	t.Helper()
	table := d.table(t)
	if table.Damage != nil {
		require.NoError(t, table.Write(d))
	}
	if owndisk.Shared(table) {
		require.NoError(t, owndisk.Renew(d, table, vars))
	}
}

// ids returns those that a node renews, and those of the slots.
func (d *diskCopy) ids(t *testing.T) (own, slots []string) {
	t.Helper()
	table := d.table(t)
	first := table.Partitions[0]
	content, err := blkid.Probe(io.NewSectionReader(d, first.Start, first.Size))
	require.NoError(t, err)
	own = []string{table.ID.String(), content.UUID}
	for _, p := range table.Partitions {
		if p.Type == gpt.ESP || p.Type == gpt.Var {
			own = append(own, p.ID.String())
		} else {
			slots = append(slots, p.ID.String())
		}
	}
	return own, slots
}

// grubID is the ID of the ESP as GRUB reads it, and as a boot entry has it.
func (d *diskCopy) grubID(t *testing.T) []byte {
	t.Helper()
	id := make([]byte, 16)
	_, err := d.ReadAt(id, 2*512+16)
	require.NoError(t, err)
	return id
}

func newImage(t *testing.T) (*diskCopy, disktest.Release) {
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, "1.0"))
	release, err := disktest.ReadSlot(dir)
	require.NoError(t, err)
	require.NoError(t, release.WriteImage(filepath.Join(dir, "image")))
	f, err := os.Open(filepath.Join(dir, "image"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return (&diskCopy{image: f}).with(map[int64][]byte{}), release
}

func TestEveryCopyGetsItsOwnIDsDespitePowerCuts(t *testing.T) {
	image, _ := newImage(t)
	imageIDs, imageSlots := image.ids(t)
	first := image.with(image.changed)
	first.boot(t, nil)
	firstIDs, _ := first.ids(t)
	if len(first.cuts) < 20 {
		t.Fatalf("only %d cuts", len(first.cuts))
	}
	for i, cut := range append(first.cuts, image) {
		byGRUB := cut.grubID(t)
		if !bytes.Equal(byGRUB[8:], cut.table(t).Partitions[0].ID[8:]) {
			t.Fatalf("cut %d: GRUB names an ESP that init does not find", i)
		}
		cut.boot(t, nil)
		own, slots := cut.ids(t)
		if slices.ContainsFunc(own, func(id string) bool { return slices.Contains(imageIDs, id) }) || !slices.Equal(slots, imageSlots) {
			t.Errorf("cut %d: the IDs are %v and %v", i, own, slots)
		}
		cut.boot(t, nil)
		if again, _ := cut.ids(t); !slices.Equal(again, own) || cut.table(t).Damage != nil {
			t.Errorf("cut %d: the next boot changes %v to %v", i, own, again)
		}
	}
	require.NoError(t, owndisk.Share(first, first.table(t)))
	first.boot(t, nil)
	if own, _ := first.ids(t); slices.ContainsFunc(own, func(id string) bool { return slices.Contains(firstIDs, id) }) {
		t.Errorf("a copy of a template keeps some of %v: %v", firstIDs, own)
	}
}

func TestBootEntryOfTheFirmwareStaysValid(t *testing.T) {
	d, _ := newImage(t)
	before := d.grubID(t)
	d.boot(t, fstest.MapFS{"Boot000A-8be4df61-93ca-11d2-aa0d-00e098032b8c": {Data: slices.Concat([]byte("before"), before, []byte("after"))}})
	if !bytes.Equal(d.grubID(t), before) || owndisk.Shared(d.table(t)) {
		t.Error("the ESP has another ID, or the disk has the same")
	}
}

// A partition is the ESP of a copy.
type partition struct {
	*diskCopy
	start int64
}

func (p partition) ReadAt(b []byte, at int64) (int, error) { return p.diskCopy.ReadAt(b, p.start+at) }
func (p partition) WriteAt(b []byte, at int64) (int, error) {
	return p.diskCopy.WriteAt(b, p.start+at)
}

func TestOnlyTheStartedCopyHasATrace(t *testing.T) {
	idle, release := newImage(t)
	started, esp := idle.with(idle.changed), idle.table(t).Partitions[0]
	files, err := fat.Open(partition{started, esp.Start}, esp.Size)
	require.NoError(t, err)
	const stateFile, counted = "EFI/Linux/" + grub.StateName, `\EFI\Linux\corebox_1.0+2-1.efi`
	data, err := files.ReadFile(stateFile, grub.MaxState)
	require.NoError(t, err)
	state, err := grub.Decode(data)
	require.NoError(t, err)
	_, state = state.Pick()
	require.NoError(t, files.Patch(stateFile, state.Encode()))
	require.NoError(t, files.WriteFile("EFI/Linux/corebox_1.0+2-1.efi", []byte("renamed")))
	variable, err := binary.Append([]byte("attr"), binary.LittleEndian, utf16.Encode([]rune(counted+"\x00")))
	require.NoError(t, err)
	vars := fstest.MapFS{"LoaderBootCountPath-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f": {Data: variable}}
	for name, c := range map[string]struct {
		boot owndisk.Boot
		idle owndisk.Trace
	}{
		"systemd-boot":            {owndisk.Boot{Counted: owndisk.CountedFile(vars)}, owndisk.Absent},
		"an entry with no count":  {owndisk.Boot{Counted: owndisk.CountedFile(fstest.MapFS{})}, owndisk.Possible},
		"GRUB":                    {owndisk.Boot{GRUB: true, Root: release.RootHash}, owndisk.Absent},
		"GRUB could not write":    {owndisk.Boot{GRUB: true, Root: release.RootHash, Uncounted: owndisk.GRUBFailedToCount("quiet corebox.uncounted\n")}, owndisk.Possible},
		"GRUB's rescue entry":     {owndisk.Boot{GRUB: true, Root: release.RootHash, Rescue: true}, owndisk.Possible},
		"GRUB's fallback version": {owndisk.Boot{GRUB: true}, owndisk.Possible},
	} {
		if got := c.boot.Trace(idle, esp); got != c.idle || c.boot.Trace(started, esp) != owndisk.Possible {
			t.Errorf("%s: the idle copy has the trace %d, or the started one has none", name, got)
		}
	}
}
