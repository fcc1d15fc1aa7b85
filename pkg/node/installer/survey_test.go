package installer

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
)

// A failingDisk cannot read one byte.
type failingDisk struct {
	io.ReaderAt
	bad int64
}

func (d failingDisk) ReadAt(b []byte, at int64) (int, error) {
	if at <= d.bad && d.bad < at+int64(len(b)) {
		return 0, errors.New("I/O error")
	}
	return d.ReaderAt.ReadAt(b, at)
}

// A weakDisk fails the short reads of a probe, and returns zeros for long ones.
type weakDisk struct{}

func (weakDisk) ReadAt(b []byte, _ int64) (int, error) {
	if len(b) < gpt.Align {
		return 0, errors.New("I/O error")
	}
	clear(b)
	return len(b), nil
}

// erasedFlash reads as ones.
type erasedFlash struct{}

func (erasedFlash) ReadAt(b []byte, _ int64) (int, error) {
	for i := range b {
		b[i] = 0xff
	}
	return len(b), nil
}

func TestExamineOddDisks(t *testing.T) {
	installation := newSparseDisk()
	if err := writeAtomically(installation, testPlan(), nothing); err != nil {
		t.Fatal(err)
	}
	table, err := gpt.Read(installation, layout.MinDisk, 512)
	if err != nil {
		t.Fatal(err)
	}
	boot, _ := table.FindType(gpt.ESP)
	state, _ := table.FindType(gpt.Var)
	partitioned := func(edit func(gpt.Partition) gpt.Partition) io.ReaderAt {
		d, edited := newSparseDisk(), *table
		edited.Partitions = slices.Clone(table.Partitions)
		for i, p := range edited.Partitions {
			edited.Partitions[i] = edit(p)
		}
		if err := edited.Write(d); err != nil {
			t.Fatal(err)
		}
		return d
	}
	retyped := func(name string) io.ReaderAt {
		return partitioned(func(p gpt.Partition) gpt.Partition {
			if p.Name == name {
				p.Type = gpt.GUID{1}
			}
			return p
		})
	}
	renamed := func(name string) io.ReaderAt {
		return partitioned(func(p gpt.Partition) gpt.Partition {
			if p.Name == name {
				p.Name = "other"
			}
			return p
		})
	}
	for name, c := range map[string]struct {
		disk io.ReaderAt
		size int64
		want use
	}{
		"erased flash":           {erasedFlash{}, layout.MinDisk, blank},
		"too small":              {newSparseDisk(), layout.MinDisk - gpt.Align, unusable},
		"a bad first sector":     {failingDisk{newSparseDisk(), 0}, layout.MinDisk, unreadable},
		"reads fail at first":    {weakDisk{}, layout.MinDisk, unreadable},
		"a bad last sector":      {failingDisk{newSparseDisk(), layout.MinDisk - 1}, layout.MinDisk, unreadable},
		"never booted":           {installation, layout.MinDisk, unbooted},
		"a bad sector in ESP":    {failingDisk{installation, boot.Start}, layout.MinDisk, installed},
		"a bad sector in STATE":  {failingDisk{installation, state.Start}, layout.MinDisk, installed},
		"only corebox's table":   {renamed("nothing"), layout.MinDisk, installed},
		"without an ESP":         {retyped(boot.Name), layout.MinDisk, occupied},
		"ROOT-A of another type": {retyped("ROOT-A"), layout.MinDisk, occupied},
		"STATE of another type":  {retyped("STATE"), layout.MinDisk, occupied},
		"another system's root":  {renamed("ROOT-A"), layout.MinDisk, occupied},
		"another system's /var":  {renamed("STATE"), layout.MinDisk, occupied},
	} {
		if got, _, _ := (Rule{Reinstall: "new"}).examine(c.disk, c.size, 512); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestExamineTwoSignatures(t *testing.T) {
	d := newSparseDisk()
	for at, text := range map[int64]string{1024: "\x01\x00\x00\x00\xff\xff", 4086: "SWAPSPACE2", 65536 + 64: "_BHRfS_M"} {
		_, _ = d.WriteAt([]byte(text), at)
	}
	got, holds, err := Rule{}.examine(d, layout.MinDisk, 512)
	if got != occupied || holds != "several filesystem signatures" || err != nil {
		t.Errorf("got %d, %q, %v", got, holds, err)
	}
}

func TestSurveyOfAHost(t *testing.T) {
	const cidata = "\x01CD001" + "                                  " + "CIDATA                          "
	h := newHost(t)
	h.addDisk("blank")
	h.addDisk("data").write(0, "x")
	h.AddPartition("data", 1, gpt.Align)
	h.Mkdir("/sys/class/block/data1/device")
	h.addDisk("config")
	testDisk{h.AddPartition("config", 1, gpt.Align), t}.write(32768, cidata)
	h.addDisk("protected")
	h.SetAttribute("protected", "ro", "1")
	h.addDisk("gone")
	h.Remove("/dev/gone")
	h.addDisk("card")
	h.SetAttribute("card", "removable", "1")
	h.AddDevice("stick", layout.MinDisk)
	h.Mkdir("/sys/devices/usb1")
	h.Symlink("/sys/devices/usb1", "/sys/class/block/stick/device")
	h.addDisk("reader")
	h.SetAttribute("reader", "size", "0")
	h.AddDevice("zram0", layout.MinDisk)
	h.addDisk("new").install()
	used := h.addDisk("used").install()
	used.write(used.partition(gpt.Var).Start, strings.Repeat("data", 1024))
	mark := unfinishedMark()
	h.addDisk("cut").write(0, string(mark[:]))

	found := h.survey(Rule{})
	for name, want := range map[string]struct {
		use       use
		removable bool
		dataOn    string
	}{
		"blank":     {blank, false, ""},
		"data":      {occupied, false, "unrecognised data"},
		"config":    {unusable, false, "cannot use /dev/config: it is a config drive"},
		"protected": {unusable, false, "cannot use /dev/protected: it is read-only"},
		"gone":      {unreadable, false, "cannot read /dev/gone"},
		"card":      {blank, true, ""},
		"stick":     {blank, true, ""},
		"new":       {installed, false, ""},
		"used":      {installed, false, "corebox"},
		"cut":       {unfinished, false, ""},
	} {
		if got, listed := found[name]; !listed || got.use != want.use || got.Removable != want.removable {
			t.Errorf("%s is of the kind %d: %v", name, got.use, got)
		}
		delete(found, name)
		lost, err := DataOn("/dev/" + name)
		if err != nil {
			lost = err.Error()
		}
		if !strings.HasPrefix(lost, want.dataOn) || (lost == "") != (want.dataOn == "") {
			t.Errorf("writing to %s loses %q", name, lost)
		}
	}
	if len(found) > 0 {
		t.Errorf("these are no disks: %v", found)
	}
	_, err := DataOn("/dev/absent")
	refused(t, err, "cannot find")
}
