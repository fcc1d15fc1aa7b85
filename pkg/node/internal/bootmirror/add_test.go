package bootmirror

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

// errAllowed comes from mdadm, whose first call is also the first change that Add makes.
var errAllowed = errors.New("all guards are passed")

// A rig is a node that runs from sda, the only disk in its array. sdb is blank.
type rig struct {
	*roottest.Root
	t          *testing.T
	own, other *os.File
	array      uint32 // of the next half
	addDisk    func(name string, size int64) *os.File
}

// newRig has loop devices, which the installer's own code examines.
func newRig(t *testing.T) *rig {
	r := &rig{Root: roottest.Enter(t), t: t}
	r.addDisk = r.addLoopDisk
	t.Cleanup(func() { mdadm = runMdadm })
	mdadm = func(context.Context, string, ...string) error { return errAllowed }
	r.boot()
	return r
}

func (r *rig) boot() {
	r.own = r.addDisk("sda", layout.MinDisk)
	r.makeHalf(r.own, "sda", 0, 20, 0xffff)
	r.other = r.addDisk("sdb", layout.MinDisk)
	r.addDisk("md0", 64<<20)
	r.AddPartition("sda", 1, gpt.Align)
	r.Write("/proc/cmdline", "corebox.esp="+gpt.GUID{1}.String())
	r.Write(esp.OriginFile, gpt.GUID{1}.String()+" /dev/sda1")
	r.Mkdir(mirror.Dir)
	r.setMember("sda", "in_sync")
}

func (r *rig) addLoopDisk(name string, size int64) *os.File {
	loop := r.AddLoopDevice(name, size)
	var stat unix.Stat_t
	require.NoError(r.t, unix.Fstat(int(loop.Fd()), &stat))
	r.SetAttribute(name, "dev", fmt.Sprintf("%d:%d", unix.Major(stat.Rdev), unix.Minor(stat.Rdev)))
	writable, err := os.OpenFile("/dev/"+name, os.O_RDWR, 0)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = writable.Close() })
	return writable
}

func (r *rig) setMember(name, state string) { r.Write("/sys/block/md0/md/dev-"+name+"6/state", state) }

func (r *rig) write(d *os.File, at int64, data string) {
	_, err := d.WriteAt([]byte(data), at)
	require.NoError(r.t, errors.Join(err, d.Sync()))
}

// makeHalf gives a disk a STATE with a RAID superblock. A peerRole of 0xffff says that it has run alone.
func (r *rig) makeHalf(d *os.File, name string, number, events uint32, peerRole uint16) {
	table := gpt.New(gpt.GUID{2}, layout.MinDisk, 512)
	state := gpt.Partition{Number: 6, Type: gpt.Var, ID: gpt.GUID{3}, Start: gpt.Align, Size: 512 << 20}
	table.Partitions = []gpt.Partition{state}
	require.NoError(r.t, table.Write(d))
	if !r.Has("/dev/" + name + "6") {
		r.AddPartition(name, 6, state.Size)
	}
	le, super := binary.LittleEndian, make([]byte, 4096)
	for at, value := range map[int]uint32{0: 0xa92b4efc, 16: 7 + r.array, 72: 1, 160: number, 168: number + 1, 200: events, 220: 2} {
		le.PutUint32(super[at:], value)
	}
	le.PutUint16(super[256+2*number:], uint16(number))
	le.PutUint16(super[258-2*number:], peerRole)
	var sum uint64
	for word := range slices.Chunk(super, 4) {
		sum += uint64(le.Uint32(word))
	}
	le.PutUint32(super[216:], uint32(sum)+uint32(sum>>32))
	r.write(d, state.Start+4096, string(super))
}

func (r *rig) add(name string, erase bool) error {
	return Add(r.t.Context(), "/dev/"+name, erase, func(string) {})
}

func TestWhichDisksAddErases(t *testing.T) {
	const needsErase, mark = "pass --erase --confirm sdb", "corebox: the installation on this disk has not finished\n"
	allowed := errAllowed.Error()
	for name, c := range map[string]struct {
		prepare         func(*rig)
		plain, withFlag string
	}{
		"blank":                 {func(*rig) {}, allowed, allowed},
		"unknown data":          {func(r *rig) { r.write(r.other, 9000, "data") }, needsErase, allowed},
		"swap":                  {func(r *rig) { r.write(r.other, 1024, "\x01"); r.write(r.other, 4086, "SWAPSPACE2") }, needsErase, allowed},
		"a half that is stale":  {func(r *rig) { r.makeHalf(r.other, "sdb", 1, 10, 0) }, allowed, allowed},
		"a half that ran alone": {func(r *rig) { r.makeHalf(r.other, "sdb", 1, 10, 0xffff) }, needsErase, allowed},
		"a half that is newer":  {func(r *rig) { r.makeHalf(r.other, "sdb", 1, 30, 0) }, needsErase, allowed},
		"an interrupted add": {func(r *rig) {
			r.makeHalf(r.other, "sdb", 1, 20, 0)
			r.write(r.other, 0, mark+strings.Repeat("\x00", 512-len(mark)))
			r.setMember("sdb", "spare")
		}, allowed, allowed},
		"in use": {func(r *rig) {
			held, err := os.OpenFile("/dev/sdb", os.O_RDONLY|unix.O_EXCL, 0)
			require.NoError(r.t, err)
			r.t.Cleanup(func() { _ = held.Close() })
		}, "is in use", "is in use"},
		"too small": {func(r *rig) { r.Remove("/dev/md0"); r.addDisk("md0", layout.MinDisk) }, "too small", "too small"},
		"no mirror": {func(r *rig) { r.Remove(mirror.Dir) }, "not mirrored", "not mirrored"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			c.prepare(r)
			require.ErrorContains(t, r.add("sdb", false), c.plain)
			require.ErrorContains(t, r.add("sdb", true), c.withFlag)
		})
	}
}

func TestOnlyAStaleBootDiskIsReadmitted(t *testing.T) {
	r := newRig(t)
	require.ErrorContains(t, r.add("sda", true), "the disk that still works")
	r.makeHalf(r.other, "sdb", 1, 30, 0xffff)
	r.setMember("sdb", "in_sync")
	r.setMember("sda", "faulty")
	require.ErrorContains(t, r.add("sda", true), "its half cannot be used")
}

func TestAConfigErasesTheSecondDiskOnlyWithWipeTable(t *testing.T) {
	r := newRig(t)
	r.write(r.other, 9000, "data")
	wanted := config.Mirror{Disks: []config.MirrorDisk{{Device: config.BootDisk}, {Device: "/dev/sdb"}}}
	_, err := Survey(wanted)
	require.ErrorContains(t, err, "wipe_table")
	require.ErrorContains(t, Plan{other: wanted.Disks[1]}.Complete(t.Context(), func(string) {}), "--erase")
	wanted.Disks[1].Wipe = true
	require.ErrorIs(t, Plan{other: wanted.Disks[1]}.Complete(t.Context(), func(string) {}), errAllowed)
}

func TestDecide(t *testing.T) {
	disk := func(path string, state mirror.DiskState, problem string) mirror.Disk {
		return mirror.Disk{Path: path, State: state, Problem: problem}
	}
	whole, good := disk("a", mirror.InSync, ""), disk("b", mirror.InSync, "")
	for name, c := range map[string]struct {
		disks   []mirror.Disk
		given   addition
		want    step
		refusal string
	}{
		"a healthy member":         {[]mirror.Disk{whole, good}, addition{erase: true}, nothing, ""},
		"a problem":                {[]mirror.Disk{whole, disk("b", mirror.InSync, "is odd")}, addition{}, nothing, ""},
		"a problem, with erase":    {[]mirror.Disk{whole, disk("b", mirror.InSync, "is odd")}, addition{erase: true}, writeDisk, ""},
		"the boot disk's problem":  {[]mirror.Disk{whole, disk("b", mirror.InSync, "is odd")}, addition{erase: true, isBootDisk: true}, nothing, ""},
		"only the note's words":    {[]mirror.Disk{whole, disk("b", mirror.Rebuilding, errUnfinished.Error())}, addition{}, nothing, ""},
		"unfinished":               {[]mirror.Disk{whole, disk("b", mirror.Rebuilding, "")}, addition{unfinished: true}, writeDisk, ""},
		"a boot disk left out":     {[]mirror.Disk{whole, disk("b", mirror.LeftOut, "is old")}, addition{isBootDisk: true}, readmitHalf, ""},
		"the only one":             {[]mirror.Disk{disk("b", mirror.InSync, "is odd")}, addition{erase: true}, nothing, "still works"},
		"the source of a rebuild":  {[]mirror.Disk{disk("a", mirror.Rebuilding, ""), disk("b", mirror.InSync, "is odd")}, addition{erase: true}, nothing, "no other disk"},
		"a third disk":             {[]mirror.Disk{whole, disk("c", mirror.Rebuilding, "")}, addition{erase: true}, nothing, "two disks already"},
		"an array without members": {nil, addition{erase: true}, nothing, "no other disk"},
	} {
		c.given.path = "b"
		got, err := decide(mirror.Status{Disks: c.disks}, c.given)
		require.Equal(t, c.want, got, name)
		if c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}
