//go:build !client

package disks

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// Work is what has to be done to the disks.
type Work struct {
	host     Host
	state    block.Device // STATE's partition
	holder   block.Device // of STATE's filesystem
	bootDisk string       // "" if STATE is not mounted

	tables  []table
	arrays  []array
	volumes []volume
	claimed []string // devices that are a member of an array, or get a filesystem
	mounted []string

	encrypted   []*encrypted
	volumeError error
}

type table struct {
	*gpt.Table
	given, device string
	fresh         bool            // replaces whatever the disk holds
	old           []gpt.Partition // on the boot disk: what the kernel knows now
}

// An extent is a device that may not exist yet.
type extent struct {
	device      string
	disk        string // holds the extent from start on, even before it is partitioned
	start, size int64
	wiped       bool // wipe_table gives up what the disk holds
}

// Survey compares a config with the disks. It only reads.
func (h Host) Survey(c *config.Config, report *document.Report) *Work {
	w := &Work{host: h}
	if state, holder, found := h.stateDevices(); found && state.Partition > 0 { // md keeps the disks of a mirror in use
		w.state, w.holder, w.bootDisk = state, holder, diskOf(state)
	}
	for i, d := range c.Storage.Disks {
		at := entry(c, "disks", i)("device")
		renumbered, err := w.surveyDisk(d)
		if err != nil {
			report.Errorf(at, "%s: %v", d.Device, err)
		}
		for _, label := range renumbered {
			report.Warnf(at, "partition %s gets another number, because the system has that one", label)
		}
	}
	if report.Failed() {
		return w
	}
	for i, a := range c.Storage.Raid {
		if err := w.surveyArray(a); err != nil {
			report.Errorf(entry(c, "raid", i)("devices"), "%v", err)
		}
	}
	if report.Failed() {
		return w
	}
	for i, l := range c.Storage.Luks {
		v := &encrypted{Luks: l, key: c.VolumeKeys[l.Name]}
		w.encrypted = append(w.encrypted, v)
		if err := w.surveyEncrypted(v); err != nil {
			report.Errorf(entry(c, "luks", i)("device"), "%v", w.fail(v, err))
		}
	}
	for i, f := range c.Storage.Filesystems {
		if err := w.surveyVolume(f); err != nil {
			report.Errorf(entry(c, "filesystems", i)("device"), "%s: %v", f.Device, err)
		}
	}
	return w
}

func (w *Work) tableOf(device string) (table, bool) {
	return lists.Find(w.tables, func(t table) bool { return t.device == device })
}

func (w *Work) surveyDisk(given types.Disk) (renumbered []string, err error) {
	name := given.Device
	if name == bootDiskName {
		name = w.bootDisk
	}
	device, _, err := find(name)
	if err != nil {
		return nil, err
	}
	if _, listed := w.tableOf(device.Path); listed || device.Partition > 0 {
		return nil, errors.New("not a whole disk, or listed twice")
	}
	if device.Path == w.bootDisk {
		return w.surveyBootDisk(given)
	}
	return nil, with(device.Path, os.O_RDONLY, func(d *disk.Disk) error { return w.surveyDataDisk(d, given) })
}

func (w *Work) surveyDataDisk(d *disk.Disk, given types.Disk) error {
	found, err := d.Table()
	t := table{Table: found, given: given.Device, device: d.Name()}
	switch {
	case value(given.WipeTable):
		t.fresh = true
	case len(given.Partitions) == 0:
		return nil
	case errors.Is(err, gpt.ErrNone):
		held, err := examine(io.NewSectionReader(d, 0, d.Size))
		if err != nil || !held.blank() {
			return fmt.Errorf("holds %s; set wipe_table to erase it", cmp.Or(held.kind(), "data"))
		}
		t.fresh = true
	case err != nil:
		return err
	default:
		if err := checkNotStale(d, found); err != nil {
			return err
		}
	}
	if t.fresh {
		t.Table = gpt.New(gpt.RandomGUID(), d.Size, d.Sector)
	}
	if err := t.Resize(d.Size); err != nil {
		return err
	}
	w.tables = append(w.tables, t)
	if err := arrange(t.Table, given.Partitions); err != nil {
		return err
	}
	if t.fresh && found != nil {
		keepEnd(t.Table, found)
	}
	return t.Check()
}

func (w *Work) surveyBootDisk(given types.Disk) (renumbered []string, err error) {
	if value(given.WipeTable) {
		return nil, errWipeBootDisk
	}
	t := table{given: given.Device, device: w.bootDisk}
	err = open(w.bootDisk, os.O_RDONLY, func(d *disk.Disk) (err error) {
		t.Table, err = d.Table()
		if err != nil {
			return err
		}
		return t.Resize(d.Size)
	})
	if err != nil {
		return nil, err
	}
	var filesystemSize int64
	err = open(w.holder.Path, os.O_RDONLY, func(d *disk.Disk) (err error) {
		filesystemSize, err = ext4.SizeOf(d)
		return err
	})
	if err != nil {
		return nil, err
	}
	t.old = slices.Clone(t.Partitions)
	renumbered, err = arrangeBootDisk(t.Table, w.state.Partition, headerOf(w.holder)+filesystemSize, given.Partitions)
	if err != nil {
		return nil, err
	}
	for _, p := range t.old {
		if p.Number == w.state.Partition || slices.Contains(t.Partitions, p) {
			continue
		}
		if err := checkUnused(disk.Partition(w.bootDisk, p.Number)); err != nil {
			return nil, fmt.Errorf("partition %d: %w", p.Number, err)
		}
	}
	w.tables = append(w.tables, t)
	return renumbered, nil
}

// claim finds the device that is to hold a filesystem or a LUKS volume, or be a member of an array.
func (w *Work) claim(name string) (extent, error) {
	e, planned := w.locatePlanned(name)
	if !planned {
		var err error
		e, err = w.locateExisting(name)
		if err != nil {
			return e, err
		}
	}
	if err := w.checkNotSystem(e); err != nil {
		return e, err
	}
	return e, w.claimOnce(e.device)
}

func (w *Work) claimOnce(device string) error {
	if slices.Contains(w.claimed, device) {
		return errors.New("listed twice")
	}
	w.claimed = append(w.claimed, device)
	return nil
}

func (w *Work) locatePlanned(name string) (extent, bool) {
	for _, t := range w.tables {
		for _, p := range t.Partitions {
			device := disk.Partition(t.device, p.Number)
			names := []string{device, t.given + "-part" + strconv.Itoa(p.Number), "/dev/disk/by-partlabel/" + p.Name, "/dev/disk/by-partuuid/" + p.ID.String()}
			if slices.Contains(names, name) {
				return extent{device: device, disk: t.device, start: p.Start, size: p.Size, wiped: t.fresh}, true
			}
		}
	}
	return extent{}, false
}

func (w *Work) locateExisting(name string) (extent, error) {
	device, parent, err := find(name)
	if err != nil {
		return extent{}, err
	}
	t, listed := w.tableOf(parent)
	isPartition := device.Partition > 0
	getsPartitions := listed && len(t.Partitions) > 0 // there is no table unless it is listed
	inNewTable := listed && isPartition
	if getsPartitions || inNewTable {
		return extent{}, fmt.Errorf("the config partitions %s; name one of those partitions by number or label", parent)
	}
	// On another disk, a partition in use may belong to a system that needs the others too.
	mustBeUnused := parent
	if parent == w.bootDisk {
		mustBeUnused = device.Path
	}
	return extent{device: device.Path, disk: device.Path, size: device.Size, wiped: t.fresh}, checkUnused(mustBeUnused)
}

// checkNotSystem protects the idle slot and the ESP, which are not in use.
func (w *Work) checkNotSystem(e extent) error {
	if w.bootDisk == "" {
		return nil
	}
	return open(w.bootDisk, os.O_RDONLY, func(d *disk.Disk) error {
		t, err := d.Table()
		if err != nil {
			return fmt.Errorf("cannot read the boot disk: %w", err)
		}
		i := slices.IndexFunc(t.Partitions, func(p gpt.Partition) bool { return p.Number == w.state.Partition })
		for _, p := range t.Partitions {
			protected := i < 0 || isSystem(p, t.Partitions[i])
			if protected && disk.Partition(w.bootDisk, p.Number) == e.device {
				return errors.New("a partition of the system")
			}
		}
		return nil
	})
}

// examine reads what an extent will hold once the tables are written.
func (e extent) examine() (held contents, err error) {
	if e.wiped && e.device == e.disk {
		return contents{}, nil // the new table goes over it
	}
	err = open(e.disk, os.O_RDONLY, func(d *disk.Disk) (err error) {
		held, err = examine(io.NewSectionReader(d, e.start, e.size))
		return err
	})
	return held, err
}

// contents is what a device holds.
type contents struct {
	blkid.Content
	member     *member // of an array
	unfinished bool    // a power cut interrupted mkfs
	size       int64   // that the filesystem claims; 0 if that is not known
}

func (c contents) kind() string {
	if c.member != nil {
		return fmt.Sprintf("a member of the array %q", c.member.name)
	}
	return cmp.Or(c.Type, c.Table)
}

func (c contents) blank() bool { return c.kind() == "" }

func examine(r *io.SectionReader) (contents, error) {
	const xfsInProgress = 126 // sb_inprogress
	head := make([]byte, 512)
	if _, err := r.ReadAt(head, 0); err != nil {
		return contents{}, err
	}
	m, err := readMember(r)
	if m != nil || err != nil {
		return contents{member: m}, err
	}
	claimed := string(head[:len(ext4.ClaimText)]) == ext4.ClaimText
	halfXFS := string(head[:4]) == "XFSB" && head[xfsInProgress] != 0
	found, err := blkid.Probe(r)
	if claimed {
		err = nil
	}
	held := contents{Content: found, unfinished: claimed || halfXFS}
	if err == nil && !held.unfinished {
		held.size, err = claimedSize(r, found.Type)
	}
	if err == nil && held.blank() {
		held.Type, err = luksBySecondHeader(r)
	}
	return held, err
}
