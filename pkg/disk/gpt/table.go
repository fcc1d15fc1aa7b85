// Package gpt reads, checks and writes GUID partition tables (UEFI Specification 2.10,
// chapter 5). It works on anything that can be read and written at an offset: a disk or
// an image of one. It tells no kernel about what it changes; package disk does.
//
//	t, err := gpt.Read(disk, size, 512)          // t.Damage: what Write would mend
//	t := gpt.New(id, size, 512)                  // or a new table
//	p, err := t.Add(gpt.Partition{Type: gpt.ESP, ID: id, Name: "ESP"}, 512<<20)
//	err = t.Write(disk)
//
// The same table always gives the same bytes. Offsets and sizes are in bytes.
package gpt

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf16"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Align is where partitions begin and end: a multiple of every erase block and stripe
// that matters.
const Align = 1 << 20

// Attribute bits of a partition.
const (
	FixedSize      = 1 << 48 // on STATE only: a config has set its size, and it does not grow
	GrowFileSystem = 1 << 59 // its file system is to be grown to the partition's size
	ReadOnly       = 1 << 60
	NoAuto         = 1 << 63 // not to be mounted because of its type alone
)

// A Partition is one entry of a table. Its contents begin at Start.
type Partition struct {
	Number      int // from 1, as in /dev/sda1
	Type, ID    GUID
	Start, Size int64
	Attributes  uint64
	Name        string // at most 36 UTF-16 units
}

// End is the first byte behind the partition.
func (p Partition) End() int64 { return p.Start + p.Size }

// A Table describes a whole disk.
type Table struct {
	ID         GUID
	Partitions []Partition // sorted by Number
	Damage     error       // set by Read: what is wrong with the copy that was not used, or with the MBR

	sector  int64 // bytes in one
	size    int64 // of the disk, in bytes
	entries int   // room for so many partitions
	array   int64 // first sector of the primary's entries
	first   int64 // first sector that a partition may use
}

// New returns an empty table for a disk of size bytes with sectors of 512 or 4096.
func New(id GUID, size int64, sector int) *Table {
	t := &Table{ID: id, sector: int64(sector), entries: 128, array: 2}
	t.first = t.array + t.arraySectors()
	t.size = size / t.sector * t.sector
	return t
}

func (t *Table) arraySectors() int64 {
	return (int64(t.entries)*entrySize + t.sector - 1) / t.sector
}

// end is the first sector behind the last one that a partition may use.
func (t *Table) end() int64 { return t.size/t.sector - 1 - t.arraySectors() }

// Size is the size of the disk that the table was made for.
func (t *Table) Size() int64 { return t.size }

// Find returns the first partition with this ID.
func (t *Table) Find(id GUID) (Partition, bool) {
	return lists.Find(t.Partitions, func(p Partition) bool { return p.ID == id })
}

// FindType returns the first partition of this type.
func (t *Table) FindType(kind GUID) (Partition, bool) {
	return lists.Find(t.Partitions, func(p Partition) bool { return p.Type == kind })
}

// Add places a partition of size bytes behind all others and numbers it; with size 0 it
// takes what is left of the disk.
func (t *Table) Add(p Partition, size int64) (Partition, error) {
	p.Start = t.first * t.sector
	for _, other := range t.Partitions {
		p.Start = max(p.Start, other.End())
		p.Number = max(p.Number, other.Number)
	}
	p.Number++
	p.Start = (p.Start + Align - 1) / Align * Align
	free := t.end()*t.sector/Align*Align - p.Start
	if p.Size = size; size == 0 {
		p.Size = free
	}
	if p.Size <= 0 || p.Size > free {
		return p, fmt.Errorf("cannot add partition %q of %d bytes: the disk has %d free", p.Name, size, max(free, 0))
	}
	t.Partitions = append(t.Partitions, p)
	return p, t.Check()
}

// Resize fits the table to a disk that is now size bytes large. It fails when a
// partition would not be on the disk any more.
func (t *Table) Resize(size int64) error {
	old := t.size
	t.size = size / t.sector * t.sector
	if err := t.Check(); err != nil {
		t.size = old
		return err
	}
	return nil
}

// Grow extends a partition over the free space behind it and returns it. It never
// shrinks one.
func (t *Table) Grow(number int) (Partition, error) {
	i := slices.IndexFunc(t.Partitions, func(p Partition) bool { return p.Number == number })
	if i < 0 {
		return Partition{}, fmt.Errorf("cannot grow partition %d: it does not exist", number)
	}
	p := &t.Partitions[i]
	end := t.end() * t.sector
	for _, other := range t.Partitions {
		if other.Start > p.Start {
			end = min(end, other.Start)
		}
	}
	p.Size = max(p.Size, end/Align*Align-p.Start)
	return *p, nil
}

// Check reports the first thing that no table may hold: partitions that overlap or leave
// the disk, a number twice, a name that is too long.
func (t *Table) Check() error {
	if t.sector != 512 && t.sector != 4096 {
		return fmt.Errorf("cannot use sectors of %d bytes: a GPT has 512 or 4096", t.sector)
	}
	if t.end() < t.first {
		return fmt.Errorf("cannot hold a partition table: the disk has only %d bytes", t.size)
	}
	byStart := slices.SortedFunc(slices.Values(t.Partitions), func(a, b Partition) int { return cmp.Compare(a.Start, b.Start) })
	used, previous := t.first*t.sector, 0
	seen := make([]bool, t.entries+1)
	for _, p := range byStart {
		switch {
		case p.Number < 1 || p.Number > t.entries:
			return fmt.Errorf("invalid partition number %d: the table holds 1 to %d", p.Number, t.entries)
		case seen[p.Number]:
			return fmt.Errorf("duplicate partition number %d", p.Number)
		case p.Type == GUID{}:
			return fmt.Errorf("partition %d has no type", p.Number)
		case p.Start%t.sector != 0 || p.Size%t.sector != 0 || p.Size <= 0:
			return fmt.Errorf("partition %d with %d bytes at %d is not sector-aligned", p.Number, p.Size, p.Start)
		case p.Start < used && previous != 0:
			return fmt.Errorf("partition %d at byte %d overlaps partition %d, which ends at %d", p.Number, p.Start, previous, used)
		case p.Start < used || p.Start > t.end()*t.sector-p.Size:
			return fmt.Errorf("partition %d from byte %d to %d is outside the usable range %d to %d",
				p.Number, p.Start, p.End(), t.first*t.sector, t.end()*t.sector)
		case len(utf16.Encode([]rune(p.Name))) > nameUnits:
			return fmt.Errorf("cannot name partition %d %q: the name is longer than %d characters", p.Number, p.Name, nameUnits)
		}
		seen[p.Number], used, previous = true, p.End(), p.Number
	}
	return nil
}
