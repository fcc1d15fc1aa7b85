package installer

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
)

// A sparseDisk holds its sectors by their offsets, and knows which writes a power cut may lose.
type sparseDisk struct {
	sectors  map[int64][mbrSize]byte
	synced   map[int64][mbrSize]byte
	unsynced []int64
	onSync   func() // runs before the sync takes effect
}

func newSparseDisk() *sparseDisk {
	return &sparseDisk{sectors: map[int64][mbrSize]byte{}, onSync: func() {}}
}

func (d *sparseDisk) ReadAt(b []byte, at int64) (int, error) {
	for done := 0; done < len(b); {
		here := at + int64(done)
		sector := d.sectors[here&^(mbrSize-1)]
		done += copy(b[done:], sector[here%mbrSize:])
	}
	return len(b), nil
}

func (d *sparseDisk) WriteAt(b []byte, at int64) (int, error) {
	for done := 0; done < len(b); {
		here := at + int64(done)
		start := here &^ (mbrSize - 1)
		sector := d.sectors[start]
		done += copy(sector[here%mbrSize:], b[done:])
		if sector != d.sectors[start] {
			d.sectors[start] = sector
			d.unsynced = append(d.unsynced, start)
		}
	}
	return len(b), nil
}

func (d *sparseDisk) Sync() error {
	d.onSync()
	d.synced, d.unsynced = maps.Clone(d.sectors), nil
	return nil
}

// afterPowerCut returns the disk with a share of the writes since the last sync.
func (d *sparseDisk) afterPowerCut(random *rand.Rand, share float64) *sparseDisk {
	left := newSparseDisk()
	maps.Copy(left.sectors, d.synced)
	for _, at := range d.unsynced {
		if random.Float64() < share {
			left.sectors[at] = d.sectors[at]
		}
	}
	return left
}

func testPlan(files ...fat.File) layout.Disk {
	part := func(text string) *io.SectionReader {
		return io.NewSectionReader(strings.NewReader(strings.Repeat(text, 4096)), 0, 4096)
	}
	slot := layout.Slot{Hash: [32]byte{1, 31: 2}, Root: part("r"), Tree: part("t")}
	return layout.Disk{Size: layout.MinDisk, Sector: 512, Seed: []byte("seed"), Slots: []layout.Slot{slot}, ESP: append(layout.BootFiles([]byte("loader")), files...)}
}

func examined(t *testing.T, r Rule, d *sparseDisk) use {
	t.Helper()
	u, _, err := r.examine(d, layout.MinDisk, 512)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func nothing() error { return nil }

func TestPowerCutLeavesNothingHalfInstalled(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	d, seen := newSparseDisk(), map[use]bool{}
	d.onSync = func() {
		for _, share := range []float64{0, 0.5, 1} {
			left := d.afterPowerCut(random, share)
			u := examined(t, Rule{}, left)
			seen[u] = true
			mbr := left.sectors[0]
			bootable := bytes.HasSuffix(mbr[:], []byte{0x55, 0xaa})
			if !slices.Contains([]use{blank, unfinished, installed}, u) || bootable != (u == installed) {
				t.Fatalf("a power cut leaves a disk of the kind %d; bootable: %v", u, bootable)
			}
			if bootable && !maps.Equal(left.sectors, d.sectors) {
				t.Fatal("a bootable disk lacks sectors")
			}
		}
	}
	if err := writeAtomically(d, testPlan(), nothing); err != nil {
		t.Fatal(err)
	}
	if err := layout.Check(d, testPlan()); err != nil || len(seen) != 3 {
		t.Errorf("the cuts have left %v; the finished disk: %v", seen, err)
	}
}

func TestDiskThatLosesDataIsNotCommitted(t *testing.T) {
	d := newSparseDisk()
	err := writeAtomically(d, testPlan(), func() error {
		delete(d.sectors, gpt.Align+layout.ESPSize)
		return nil
	})
	if !errors.Is(err, layout.ErrDifferent) || examined(t, Rule{}, d) != unfinished {
		t.Errorf("got %v", err)
	}
}

func TestExamineData(t *testing.T) {
	mark := unfinishedMark()
	for name, c := range map[string]struct {
		writes map[int64]string
		want   use
	}{
		"zeros":                    {nil, blank},
		"a byte at the start":      {map[int64]string{gpt.Align - 1: "x"}, occupied},
		"a byte at the end":        {map[int64]string{layout.MinDisk - 1: "x"}, occupied},
		"swap behind a stale mark": {map[int64]string{0: string(mark[:]), 1024: "\x01\x00\x00\x00\xff\xff", 4086: "SWAPSPACE2"}, occupied},
		"an MBR over a stale mark": {map[int64]string{0: string(mark[:]), 450: "\x83\x00\x00\x00\x00\x08\x00\x00\x00\x08", 510: "\x55\xaa"}, occupied},
		"the live ISO":             {map[int64]string{32768: "\x01CD001", 32808: "COREBOX_LIVE                    ", 32768 + 156 + 2: "\x15", 32768 + 156 + 11: "\x08"}, unusable},
		"a config drive":           {map[int64]string{32768: "\x01CD001", 32808: "CIDATA                          "}, unusable},
	} {
		d := newSparseDisk()
		for _, at := range slices.Sorted(maps.Keys(c.writes)) {
			_, _ = d.WriteAt([]byte(c.writes[at]), at)
		}
		if got := examined(t, Rule{}, d); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestExamineInstallation(t *testing.T) {
	first, second := Rule{Reinstall: "first"}, Rule{Reinstall: "second"}
	d := newSparseDisk()
	if err := writeAtomically(d, testPlan(fat.File{Path: first.IDFile(), Data: []byte("x")}), nothing); err != nil {
		t.Fatal(err)
	}
	if a, b := examined(t, first, d), examined(t, second, d); a != wanted || b != unbooted {
		t.Errorf("before the first boot: got %d and %d", a, b)
	}
	if got := examined(t, Rule{}, d); got != installed {
		t.Errorf("for a rule without an ID: got %d", got)
	}
	table, err := gpt.Read(d, layout.MinDisk, 512)
	if err != nil {
		t.Fatal(err)
	}
	state, _ := table.FindType(gpt.Var)
	_, _ = d.WriteAt(bytes.Repeat([]byte("data"), 1024), state.Start)
	if a, b := examined(t, first, d), examined(t, second, d); a != wanted || b != installed {
		t.Errorf("after it: got %d and %d", a, b)
	}
}

func TestEmptyStateBesideDataIsNotReplaced(t *testing.T) {
	const size = 2 * layout.MinDisk
	d := newSparseDisk()
	if err := writeAtomically(d, testPlan(), nothing); err != nil {
		t.Fatal(err)
	}
	table, err := gpt.Read(d, layout.MinDisk, 512)
	if err != nil {
		t.Fatal(err)
	}
	if err := table.Resize(size); err != nil {
		t.Fatal(err)
	}
	if _, err := table.Add(gpt.Partition{Type: gpt.GUID{1}, ID: gpt.GUID{2}, Name: "data"}, gpt.Align); err != nil {
		t.Fatal(err)
	}
	if err := table.Write(d); err != nil {
		t.Fatal(err)
	}
	got, _, err := Rule{Reinstall: "new"}.examine(d, size, 512)
	if err != nil || got != installed {
		t.Errorf("got %d, %v", got, err)
	}
}

func TestBootFirst(t *testing.T) {
	v := variables(t.TempDir())
	for name, value := range map[string]string{"Boot0000": "the CD", "Boot0002": "the network", "BootOrder": "\x02\x00\x00\x00"} {
		if err := v.write(name, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []byte{1, 2} { // a second installation takes the entry of the first
		option := loadOption(entryTitle, gpt.Partition{Number: 1, ID: gpt.GUID{id}}, 512)
		if err := v.bootFirst(option); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{"Boot0001": string(option), "BootNext": "\x01\x00", "BootOrder": "\x01\x00\x02\x00\x00\x00", "Boot0003": ""} {
			if got, err := v.read(name); err != nil || string(got) != want {
				t.Errorf("%s is %q, want %q: %v", name, got, want, err)
			}
		}
	}
}

func TestOldSignaturesAreWiped(t *testing.T) {
	d := newSparseDisk()
	const start, end = gpt.Align - mbrSize, layout.MinDisk - 64<<10
	for _, at := range []int64{start, end} {
		_, _ = d.WriteAt([]byte("RAID metadata"), at)
	}
	require.NoError(t, writeAtomically(d, testPlan(), nothing))
	if d.sectors[start] != [mbrSize]byte{} || d.sectors[end] != [mbrSize]byte{} {
		t.Error("the ends of the disk are not wiped")
	}
}
