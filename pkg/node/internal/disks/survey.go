package disks

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/blkid"
	"github.com/corebox-os/corebox/pkg/block"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// Work is what has to be done to the disks.
type Work struct {
	tables  []table
	volumes []volume
	mounted []string
}

type table struct {
	*gpt.Table
	given, device string
	fresh         bool
}

type volume struct {
	types.Filesystem        // with Device resolved
	disk             string // holds the volume from start on, even before it is partitioned
	start, size      int64
	create           bool
}

// Survey compares a config with the disks. It only reads.
func Survey(c *config.Config, report *document.Report) *Work {
	w := new(Work)
	for i, d := range c.Storage.Disks {
		if err := w.surveyDisk(d); err != nil {
			report.Errorf(c.At("storage.disks.%d.device", i), "%s: %v", d.Device, err)
		}
	}
	if report.Failed() {
		return w
	}
	for i, f := range c.Storage.Filesystems {
		if err := w.surveyVolume(f); err != nil {
			report.Errorf(c.At("storage.filesystems.%d.device", i), "%s: %v", f.Device, err)
		}
	}
	return w
}

// with opens a device exclusively, which fails if it or a partition of it is in use.
func with(device string, flag int, use func(*disk.Disk) error) error {
	d, err := disk.Open(device, flag|unix.O_EXCL)
	if errors.Is(err, unix.EBUSY) {
		return errInUse
	} else if err != nil {
		return err
	}
	return errors.Join(use(d), d.Close())
}

// find returns the block device at a path, and the disk that it is on.
func find(path string) (device block.Device, parent string, err error) {
	resolved, _ := filepath.EvalSymlinks(path) // "" matches no device
	all, err := block.Host().Devices()
	i := slices.IndexFunc(all, func(d block.Device) bool { return d.Path == resolved })
	switch {
	case i < 0:
		return device, "", cmp.Or(err, errors.New("no such disk or partition"))
	case all[i].ReadOnly:
		return device, "", errors.New("read-only")
	case all[i].Partition > 0:
		return all[i], "/dev/" + all[i].Parents[0], nil
	}
	return all[i], resolved, nil
}

func (w *Work) partitions(device string) bool {
	return slices.ContainsFunc(w.tables, func(t table) bool { return t.device == device && len(t.Partitions) > 0 })
}

func (w *Work) surveyDisk(given types.Disk) error {
	device, _, err := find(given.Device)
	if err != nil {
		return err
	}
	if device.Partition > 0 || slices.ContainsFunc(w.tables, func(t table) bool { return t.device == device.Path }) {
		return errors.New("not a whole disk, or listed twice")
	}
	return with(device.Path, os.O_RDONLY, func(d *disk.Disk) error {
		t := table{given: given.Device, device: device.Path}
		t.Table, err = d.Table()
		switch {
		case value(given.WipeTable):
			t.fresh = true
		case len(given.Partitions) == 0:
			return nil
		case errors.Is(err, gpt.ErrNone):
			if content, err := blkid.Probe(d); err != nil || content.Type+content.Table != "" {
				return fmt.Errorf("holds %s; set wipe_table to erase it", cmp.Or(content.Type, content.Table, "data"))
			}
			t.fresh = true
		case err != nil:
			return err
		}
		if t.fresh {
			t.Table = gpt.New(randomGUID(), d.Size, d.Sector)
		}
		w.tables = append(w.tables, t)
		return errors.Join(t.Resize(d.Size), arrange(t.Table, given.Partitions))
	})
}

// locate finds a volume among the planned partitions, or else among the existing devices.
func (w *Work) locate(f types.Filesystem) (volume, error) {
	for _, t := range w.tables {
		for _, p := range t.Partitions {
			names := []string{disk.Partition(t.device, p.Number), t.given + "-part" + strconv.Itoa(p.Number), "/dev/disk/by-partlabel/" + p.Name, "/dev/disk/by-partuuid/" + p.ID.String()}
			if slices.Contains(names, f.Device) {
				f.Device = names[0]
				return volume{Filesystem: f, disk: t.device, start: p.Start, size: p.Size}, nil
			}
		}
	}
	device, parent, err := find(f.Device)
	if err != nil {
		return volume{}, err
	}
	listed := slices.ContainsFunc(w.tables, func(t table) bool { return t.device == parent })
	if w.partitions(parent) || listed && device.Partition > 0 {
		return volume{}, fmt.Errorf("the config partitions %s; name one of those partitions by number or label", parent)
	}
	f.Device = device.Path
	// The idle slot and the ESP are not in use themselves, but their disk is.
	return volume{Filesystem: f, disk: device.Path, size: device.Size, create: listed}, with(parent, os.O_RDONLY, func(*disk.Disk) error { return nil })
}

func (w *Work) surveyVolume(f types.Filesystem) error {
	v, err := w.locate(f)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(w.volumes, func(other volume) bool { return other.Device == v.Device }) {
		return errors.New("listed twice")
	}
	return with(v.disk, os.O_RDONLY, func(d *disk.Disk) error {
		if !v.create {
			v.create, err = needsFormat(io.NewSectionReader(d, v.start, v.size), f)
		}
		if w.volumes = append(w.volumes, v); v.create && *f.Format == "ext4" && v.size < ext4.Size {
			return fmt.Errorf("ext4 needs at least %d MiB", ext4.Size>>20)
		}
		return err
	})
}

// needsFormat keeps a filesystem that matches, and refuses to erase one that does not.
func needsFormat(r io.ReaderAt, f types.Filesystem) (bool, error) {
	head := make([]byte, len(ext4.ClaimText))
	if _, err := r.ReadAt(head, 0); err != nil || value(f.WipeFilesystem) || string(head) == ext4.ClaimText {
		return true, err
	}
	c, err := blkid.Probe(r)
	switch {
	case err != nil:
		return false, err
	case c.Type == "" && c.Table == "":
		return true, nil
	case c.Type == *f.Format && cmp.Or(value(f.Label), c.Label) == c.Label && strings.EqualFold(cmp.Or(value(f.UUID), c.UUID), c.UUID):
		return false, nil
	}
	return false, fmt.Errorf("holds %s with label %q and UUID %q; set wipe_filesystem to erase it", cmp.Or(c.Type, c.Table), c.Label, c.UUID)
}
