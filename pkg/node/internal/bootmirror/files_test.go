package bootmirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

// A fileRig is a rig whose disks are files. The test says what the installer finds on sdb.
type fileRig struct {
	*rig
	data    string
	inUse   bool
	sector  int
	changes []string
}

func newFileRig(t *testing.T) *fileRig {
	r := &fileRig{rig: &rig{Root: roottest.Enter(t), t: t}, sector: 512}
	r.addDisk = r.AddDevice
	t.Cleanup(func() {
		mdadm, openDisk, inspect, dataOn, writeHalf = runMdadm, disk.Open, installer.Inspect, installer.DataOn, installer.WriteHalf
	})
	mdadm = r.mdadm
	openDisk = func(path string, flag int) (*disk.Disk, error) {
		d, err := roottest.OpenDisk(path, flag)
		if err == nil && path == "/dev/sdb" {
			d.Sector = r.sector
		}
		return d, err
	}
	inspect = func(path string) (installer.Target, error) { return installer.Target{Path: path, InUse: r.inUse}, nil }
	dataOn = func(string) (string, error) { return r.data, nil }
	writeHalf = func(path string, attributes uint64, _ func(string), join func(string) error) error {
		r.changes = append(r.changes, fmt.Sprintf("write %s %x", path, attributes))
		r.makeHalf(r.other, "sdb", 1, 20, 0)
		return join(path + "6")
	}
	r.boot()
	return r
}

// mdadm notes with --add which partner sda or sdb, whichever stays, then has.
func (r *fileRig) mdadm(_ context.Context, _ string, args ...string) error {
	change := strings.Join(args[1:], " ")
	if args[1] == "--add" {
		name := strings.TrimSuffix(strings.TrimPrefix(args[2], "/dev/"), "6")
		r.setMember(name, "spare")
		change += fmt.Sprint(" beside ", r.partnerOf(map[string]string{"sda": "sdb", "sdb": "sda"}[name]))
		dir, err := os.Open(mirror.Dir)
		require.NoError(r.t, err)
		require.ErrorIs(r.t, unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK, "two additions could run at once")
		require.NoError(r.t, dir.Close())
	}
	if slices.Contains(args, "--fail") {
		r.setMember("sdb", "faulty")
	}
	r.changes = append(r.changes, change)
	return nil
}

func (r *fileRig) read(path string, at int64, size int) []byte {
	f, err := os.Open(path)
	require.NoError(r.t, err)
	data := make([]byte, size)
	_, err = f.ReadAt(data, at)
	require.NoError(r.t, errors.Join(err, f.Close()))
	return data
}

// partnerOf returns what was written to a disk's STATE: 1 for sda, 2 for sdb, or 0.
func (r *fileRig) partnerOf(name string) byte {
	return r.read("/dev/"+name+"6", mirror.PartnerAt, 1)[0]
}

func (r *fileRig) markHalf() {
	require.NoError(r.t, withState("/dev/sda", os.O_RDWR, func(d *disk.Disk, table *gpt.Table, _ gpt.Partition) error {
		table.Partitions[0].Attributes = 0xa
		return table.Write(d)
	}))
}

func TestWhatAddDoesToADisk(t *testing.T) {
	const (
		written   = "--remove failed; write /dev/sdb a; --add /dev/sdb6 beside 1"
		rewritten = "--fail /dev/sdb6 --remove /dev/sdb6; " + written
		erase     = "--erase --confirm sdb"
		alone     = 0xffff
	)
	resize := func(extra int64) func(*fileRig) {
		return func(r *fileRig) { r.Sparse("/dev/md0", layout.MinState-mirror.DataOffset+extra) }
	}
	for name, c := range map[string]struct {
		prepare         func(*fileRig)
		plain, withFlag string // the changes, or a part of the refusal
	}{
		"blank":              {func(*fileRig) {}, written, written},
		"data":               {func(r *fileRig) { r.data = "ext4" }, erase, written},
		"in use":             {func(r *fileRig) { r.inUse = true }, "is in use", "is in use"},
		"other sectors":      {func(r *fileRig) { r.sector = 4096 }, "sectors of 4096", "sectors of 4096"},
		"just enough":        {resize(0), written, written},
		"too small":          {resize(1), "too small", "too small"},
		"a stale half":       {func(r *fileRig) { r.data = "corebox"; r.makeHalf(r.other, "sdb", 1, 10, 0) }, written, written},
		"one that ran alone": {func(r *fileRig) { r.makeHalf(r.other, "sdb", 1, 10, alone) }, "may have data that the other lacks", written},
		"one that is only older than a rebuild": {func(r *fileRig) {
			r.makeHalf(r.other, "sdb", 1, 25, 0)
			r.makeHalf(r.addDisk("sdc", layout.MinDisk), "sdc", 0, 30, alone)
			r.setMember("sdc", "faulty")
		}, erase, written},
		"left out, and in use": {func(r *fileRig) {
			r.inUse = true
			require.NoError(r.t, mirror.Local.Note("/dev/sdb", errStale))
		}, "is in use", "is in use"},
		"a member with a problem": {func(r *fileRig) {
			r.inUse = true
			r.makeHalf(r.other, "sdb", 1, 20, 0)
			r.setMember("sdb", "in_sync")
			r.Write("/sys/block/md0/md/dev-sdb6/bad_blocks", "7 1")
		}, "", rewritten},
	} {
		for withFlag, want := range map[bool]string{false: c.plain, true: c.withFlag} {
			t.Run(fmt.Sprint(name, ", ", withFlag), func(t *testing.T) {
				r := newFileRig(t)
				r.markHalf()
				c.prepare(r)
				err := r.add("sdb", withFlag)
				require.Error(t, err, "the rig has no slots to copy")
				if want != "" && !strings.HasSuffix(want, written) {
					require.ErrorContains(t, err, want)
					require.Empty(t, r.changes)
					return
				}
				require.Equal(t, want, strings.Join(r.changes, "; "), err)
				require.Equal(t, []byte{2, 1}, []byte{r.partnerOf("sda"), r.partnerOf("sdb")})
				require.Equal(t, want != "", r.Has(mirror.Dir+"/sdb"), "the note that it cannot boot yet")
			})
		}
	}
}

func TestTheBootDiskIsReadmittedIfItIsStale(t *testing.T) {
	for peerRole, want := range map[uint16][]string{1: {"--remove failed", "--add /dev/sda6 beside 2"}, 0xffff: nil} {
		t.Run(fmt.Sprint(peerRole), func(t *testing.T) {
			r := newFileRig(t)
			r.makeHalf(r.own, "sda", 0, 20, peerRole)
			r.makeHalf(r.other, "sdb", 1, 30, 0xffff)
			r.setMember("sdb", "in_sync")
			r.setMember("sda", "faulty")
			require.NoError(t, mirror.Local.Note("/dev/sda", errStale))
			require.Error(t, r.add("sda", true), "the rig has no slots to copy")
			require.Equal(t, want, r.changes)
			require.Equal(t, want == nil, r.Has(mirror.Dir+"/sda"))
		})
	}
}

func TestAHalfThatCannotBeReadProvesNothing(t *testing.T) {
	r := newFileRig(t)
	r.makeHalf(r.other, "sdb", 1, 10, 0)
	require.True(t, areHalves("/dev/sda", "/dev/sdb"))
	require.True(t, isStale("/dev/sdb"))

	r.Remove("/dev/sda6")
	require.False(t, areHalves("/dev/sda", "/dev/sdb"))
	require.False(t, areHalves("/dev/sdb", "/dev/sda"))
	require.False(t, isStale("/dev/sdb"))

	r.array++
	r.makeHalf(r.addDisk("sdc", layout.MinDisk), "sdc", 0, 20, 1)
	require.False(t, areHalves("/dev/sdb", "/dev/sdc"))
}

func TestAdmitLeavesTheHalvesKnowingEachOther(t *testing.T) {
	r := newFileRig(t)
	r.makeHalf(r.other, "sdb", 1, 20, 0)
	r.write(r.other, gpt.Align+mirror.PartnerAt, "\x01") // which the file of the partition does not share
	mdadm = func(context.Context, string, ...string) error {
		r.setMember("sdb", "spare")
		return nil
	}
	require.NoError(t, admit(t.Context(), "/dev/sdb6"))
	require.Equal(t, []byte{2, 0}, []byte{r.partnerOf("sda"), r.partnerOf("sdb")})
}

func TestWhenAConfigMayEraseTheSecondDisk(t *testing.T) {
	verdict := func(erased string, err error) string {
		if err != nil {
			return "refused"
		}
		return "ok" + erased
	}
	for _, c := range []struct {
		data                   string
		wipe, inUse, wasMirror bool
		want                   string // of Survey, CheckInstallation and Partner
	}{
		{want: "ok ok ok"},
		{data: "ext4", want: "refused refused refused"},
		{data: "ext4", wipe: true, want: "ok ok ok/dev/sdb"},
		{data: "corebox", wasMirror: true, want: "refused ok refused"},
		{inUse: true, wipe: true, want: "ok ok refused"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			r := newFileRig(t)
			r.data, r.inUse = c.data, c.inUse
			if c.inUse {
				r.setMember("sdb", "faulty")
			}
			if !c.wasMirror {
				r.write(r.own, gpt.Align+4096, "none")
			}
			r.Sparse("/dev/sdb", 2*layout.MinDisk)
			wanted := config.Mirror{Disks: []config.MirrorDisk{{Device: config.BootDisk}, {Device: "/dev/sdb", Wipe: c.wipe}}}
			plan, err := Survey(wanted)
			got := []string{verdict("", err), verdict("", CheckInstallation("/dev/sda", wanted)), verdict(Partner("/dev/sda", wanted))}
			require.Equal(t, c.want, strings.Join(got, " "))
			require.Equal(t, err == nil, plan.size > 0)
		})
	}
}

func TestOnlyARequestMakesANewArray(t *testing.T) {
	r := newFileRig(t)
	old := bytes.Repeat([]byte{1}, 2*mirror.MarkSize)
	require.NoError(t, overwrite("/dev/sda6", 0, old))
	created, err := createRequested(t.Context(), "", "/dev/sda")
	require.NoError(t, err)
	require.False(t, created)
	require.Empty(t, r.changes)

	partition := r.Sparse("/request", mirror.MarkSize)
	require.NoError(t, mirror.Request(partition, 64<<20))
	r.write(r.own, gpt.Align, r.Read("/request"))
	created, err = createRequested(t.Context(), "", "/dev/sda")
	require.NoError(t, err)
	require.True(t, created)
	require.Len(t, r.changes, 1)
	require.Contains(t, r.changes[0], "--size=65536K /dev/sda6 missing")
	require.Equal(t, make([]byte, len(old)), r.read("/dev/sda6", 0, len(old)))
	_, first := mirror.Requested(io.NewSectionReader(partition, 0, mirror.MarkSize))
	require.Equal(t, first, r.read("/dev/md0", 0, mirror.MarkSize))
	table, err := gpt.Read(r.own, layout.MinDisk, 512)
	require.NoError(t, err)
	require.EqualValues(t, mirror.Attribute, table.Partitions[0].Attributes)
}

func TestOnlyChosenHalvesAreAssembled(t *testing.T) {
	r := newFileRig(t)
	half := func(name string, rebuilding bool) []mirror.Half {
		return []mirror.Half{{Disk: "/dev/" + name, Partition: "/dev/" + name + "6", Rebuilding: rebuilding}}
	}
	require.ErrorContains(t, assemble(t.Context(), "", "/dev/sdc", mirror.Choice{Halves: half("sda", true), Diverged: half("sdd", false)}), "has not finished")
	require.Empty(t, r.changes)
	left, _ := mirror.Local.Status().Find("/dev/sdd")
	require.Equal(t, mirror.Disk{Path: "/dev/sdd", State: mirror.LeftOut, Problem: errDiverged.Error()}, left)

	require.NoError(t, assemble(t.Context(), "", "/dev/sdc", mirror.Choice{Halves: half("sda", false), Stale: half("sdc", false)}))
	require.Equal(t, []string{"/dev/md0 --run --config=none /dev/sda6"}, r.changes)
	left, _ = mirror.Local.Status().Find("/dev/sdc")
	require.True(t, left.Booted)

	r.Remove(mirror.Dir)
	require.ErrorIs(t, assemble(t.Context(), "", "/dev/sdc", mirror.Choice{Halves: half("sda", false), Stale: half("sdc", false)}), os.ErrNotExist)
}
