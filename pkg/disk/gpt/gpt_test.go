package gpt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var id = GUID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}

// memory is a disk that fails, as if power went, after so many written bytes.
type memory struct {
	bytes []byte
	left  int
}

var errPower = errors.New("power is gone")

func newDisk(size int) *memory { return &memory{make([]byte, size), 1 << 40} }

func (m *memory) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(m.bytes).ReadAt(b, at)
}

func (m *memory) WriteAt(b []byte, at int64) (int, error) {
	n := copy(m.bytes[at:], b[:min(len(b), m.left)])
	if m.left -= n; n < len(b) {
		return n, errPower
	}
	return n, nil
}

func sample(t *testing.T, size int64, sector int) *Table {
	t.Helper()
	table := New(id, size, sector)
	for _, p := range []struct {
		Partition
		size int64
	}{
		{Partition{Type: ESP, ID: GUID{1}, Name: "ESP"}, 2 << 20},
		{Partition{Type: Root, ID: GUID{2}, Name: "ROOT-A", Attributes: ReadOnly}, 2 << 20},
		{Partition{Type: Verity, ID: GUID{3}, Name: "VERITY-A", Attributes: ReadOnly | NoAuto}, 1 << 20},
		{Partition{Type: Var, ID: GUID{4}, Name: "STATE ü", Attributes: GrowFileSystem}, 0},
	} {
		if _, err := table.Add(p.Partition, p.size); err != nil {
			t.Fatal(err)
		}
	}
	return table
}

func TestWriteAndRead(t *testing.T) {
	for _, sector := range []int{512, 4096} {
		want, disk := sample(t, 32<<20, sector), newDisk(32<<20)
		if err := want.Write(disk); err != nil {
			t.Fatal(err)
		}
		got, err := Read(disk, 32<<20, sector)
		if err != nil || got.Damage != nil {
			t.Fatal(err, got.Damage)
		}
		if got.ID != id || !slices.Equal(got.Partitions, want.Partitions) {
			t.Errorf("read %+v, wrote %+v", got, want)
		}
		if p, ok := got.FindType(Var); !ok || p.Number != 4 || p.Start != 6<<20 || p.End() != 31<<20 {
			t.Errorf("STATE is %+v", p)
		}
		if _, ok := got.Find(GUID{9}); ok {
			t.Error("found a partition that is not there")
		}
	}
}

// Every interrupted write leaves the old table or the new one, and writing again mends it.
func TestPowerCut(t *testing.T) {
	const small, large = 8 << 20, 10 << 20
	before := newDisk(large)
	old := sample(t, small, 512)
	if err := old.Write(before); err != nil {
		t.Fatal(err)
	}
	for left := 0; ; left += 500 {
		disk := &memory{bytes.Clone(before.bytes), left}
		table, err := Read(disk, large, 512)
		if err != nil {
			t.Fatal(err)
		}
		if err := table.Resize(large); err != nil {
			t.Fatal(err)
		}
		if _, err := table.Grow(4); err != nil {
			t.Fatal(err)
		}
		failed := table.Write(disk)
		found, err := Read(disk, large, 512)
		if err != nil {
			t.Fatalf("after %d bytes: %v", left, err)
		}
		if !slices.Equal(found.Partitions, old.Partitions) && !slices.Equal(found.Partitions, table.Partitions) {
			t.Fatalf("after %d bytes: %+v", left, found)
		}
		if failed == nil {
			if found.Damage != nil || found.Partitions[3].End() != 9<<20 {
				t.Errorf("after a whole write: %+v", found)
			}
			return
		}
		disk.left = 1 << 40
		if err := table.Write(disk); err != nil {
			t.Fatal(err)
		}
		if found, err := Read(disk, large, 512); err != nil || found.Damage != nil {
			t.Fatalf("after %d bytes and a second write: %v %v", left, err, found)
		}
	}
}

func TestDamage(t *testing.T) {
	const size = 32 << 20
	for _, test := range []struct {
		name   string
		at     []int
		damage string // or, when err is set, the error
		err    error
	}{
		{"first header", []int{512 + 40}, "header at sector 1 has a wrong checksum", nil},
		{"first array", []int{1024 + 32}, "the partitions at sector 2 have a wrong checksum", nil},
		{"last header", []int{size - 512}, "no table at sector 65535", nil},
		{"last array", []int{size - 33*512}, "the partitions at sector 65503 have a wrong checksum", nil},
		{"MBR", []int{510}, "no protective MBR", nil},
		{"both", []int{512, size - 512}, "no table at sector 1; no table at sector 65535", ErrNone},
		{"older partitions", []int{450}, "MBR with a partition of type 0x11", ErrNone},
	} {
		t.Run(test.name, func(t *testing.T) {
			disk := newDisk(size)
			if err := sample(t, size, 512).Write(disk); err != nil {
				t.Fatal(err)
			}
			for _, at := range test.at {
				disk.bytes[at] ^= 0xff
			}
			table, err := Read(disk, size, 512)
			if test.err != nil {
				if !errors.Is(err, test.err) || !strings.Contains(err.Error(), test.damage) {
					t.Fatalf("error %v", err)
				}
				return
			}
			if err != nil || table.Damage == nil || !strings.Contains(table.Damage.Error(), test.damage) {
				t.Fatalf("error %v, table %+v", err, table)
			}
			if err := table.Write(disk); err != nil {
				t.Fatal(err)
			}
			if table, err = Read(disk, size, 512); err != nil || table.Damage != nil {
				t.Errorf("after repair: error %v, table %+v", err, table)
			}
		})
	}
}

func TestCheck(t *testing.T) {
	for want, change := range map[string]func(*Table){
		"overlaps partition 2":     func(t *Table) { t.Partitions[1].Size += 512 },
		"outside the usable range": func(t *Table) { t.Partitions[3].Size += 2 << 20 },
		"duplicate partition":      func(t *Table) { t.Partitions[3].Number = 2 },
		"holds 1 to 128":           func(t *Table) { t.Partitions[3].Number = 129 },
		"has no type":              func(t *Table) { t.Partitions[0].Type = GUID{} },
		"not sector-aligned":       func(t *Table) { t.Partitions[0].Size-- },
		"longer than 36":           func(t *Table) { t.Partitions[0].Name = strings.Repeat("x", 37) },
		"only 4096 bytes":          func(t *Table) { t.size = 4096 },
		"512 or 4096":              func(t *Table) { t.sector = 1024 },
	} {
		table := sample(t, 32<<20, 512)
		change(table)
		if err := table.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
	table := sample(t, 32<<20, 512)
	if _, err := table.Add(Partition{Type: Root}, 1<<20); err == nil {
		t.Error("added a partition to a full disk")
	}
	if err := table.Resize(5 << 20); err == nil || table.Size() != 32<<20 {
		t.Errorf("shrank a table below its partitions: %v", err)
	}
}

func TestSgdiskAgrees(t *testing.T) {
	need.Programs(t, "sgdisk")
	const size = 64 << 20
	path := filepath.Join(t.TempDir(), "disk")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Truncate(size); err != nil {
		t.Fatal(err)
	}
	table := sample(t, size, 512)
	if err := table.Write(file); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sgdisk", "--verify", "--print", "--info=4", path).CombinedOutput()
	if err != nil {
		t.Fatalf("sgdisk: %v\n%s", err, out)
	}
	for _, want := range []string{"No problems found", "Disk identifier (GUID): 01020304-0506-0708-090A-0B0C0D0E0F10", "ROOT-A", "Partition name: 'STATE ü'",
		"Partition GUID code: 4D21B016-B534-45C2-A9FB-5C16E091FD2D", "Attribute flags: 0800000000000000"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("sgdisk does not print %q:\n%s", want, out)
		}
	}
	if out, err := exec.Command("sgdisk", "--new=0:0:0", "--change-name=1:other", "--delete=4", path).CombinedOutput(); err != nil {
		t.Fatalf("sgdisk: %v\n%s", err, out)
	}
	table, err = Read(file, size, 512)
	if err != nil || table.Damage != nil || len(table.Partitions) != 4 || table.Partitions[0].Name != "other" {
		t.Errorf("what sgdisk wrote: error %v, %+v", err, table)
	}
}

func FuzzRead(f *testing.F) {
	const size = 40 << 10 // the smallest disk that holds both copies and a little more
	table := New(id, size, 512)
	table.Partitions = []Partition{{Number: 1, Type: ESP, ID: id, Start: 34 * 512, Size: 512, Name: "ESP"}}
	disk := newDisk(size)
	if err := table.Write(disk); err != nil {
		f.Fatal(err)
	}
	f.Add(uint32(0), []byte{})
	f.Add(uint32(512), []byte{1})
	f.Add(uint32(1024), []byte{0})
	f.Add(uint32(446), make([]byte, 64))
	f.Fuzz(func(t *testing.T, at uint32, change []byte) {
		disk := &memory{bytes.Clone(disk.bytes), 1 << 40}
		copy(disk.bytes[at%size:], change)
		reseal(disk.bytes)
		table, err := Read(disk, size, 512)
		if err != nil {
			return
		}
		if err := table.Write(disk); err != nil {
			t.Fatalf("cannot write what was read: %v", err)
		}
		again, err := Read(disk, size, 512)
		if err != nil || again.Damage != nil || !slices.Equal(again.Partitions, table.Partitions) {
			t.Fatalf("%v: read %+v, then %+v", err, table, again)
		}
	})
}

// reseal sets the checksums of the first copy, so that fuzzing gets behind them.
func reseal(b []byte) {
	binary.LittleEndian.PutUint32(b[512+88:], crc32.ChecksumIEEE(b[1024:1024+128*entrySize]))
	clear(b[512+16 : 512+20])
	binary.LittleEndian.PutUint32(b[512+16:], crc32.ChecksumIEEE(b[512:512+headerSize]))
}
