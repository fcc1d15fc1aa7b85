// Package block lists the block devices of the running kernel as /sys/class/block shows
// them, and finds one by what is on it. lsblk, blkid and mount use it. What the bytes of
// a device mean is package blkid's knowledge.
package block

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
)

// A System is where the kernel shows its devices. Host is the running one; a copy of it
// is for tests.
type System struct{ Sys, Dev string }

// Host returns the running system.
func Host() System { return System{Sys: "/sys", Dev: "/dev"} }

// A Device is a disk, a partition, or what is made of them.
type Device struct {
	Name         string // the kernel's: sda1, dm-0
	Path         string // /dev/sda1, /dev/mapper/root
	Kind         string // disk, part, loop, rom, crypt, lvm, dm, raid
	Major, Minor uint32
	Size         int64 // bytes
	ReadOnly     bool
	Removable    bool
	Parents      []string // names: the disk of a partition, what a mapped device stands on
	Partition    int      // number in the parent's table, or 0
	Model        string
	Serial       string
}

// Devices returns all block devices, sorted by number.
func (s System) Devices() ([]Device, error) {
	class := filepath.Join(s.Sys, "class/block")
	entries, err := os.ReadDir(class)
	if err != nil {
		return nil, err
	}
	var all []Device
	for _, e := range entries {
		dir := filepath.Join(class, e.Name())
		if _, err := os.Stat(filepath.Join(dir, "dev")); err != nil {
			continue // it has gone since
		}
		all = append(all, s.device(e.Name(), dir))
	}
	slices.SortFunc(all, func(a, b Device) int {
		return cmp.Or(cmp.Compare(a.Major, b.Major), cmp.Compare(a.Minor, b.Minor))
	})
	return all, nil
}

func (s System) device(name, dir string) Device {
	read := func(file string) string {
		text, _ := os.ReadFile(filepath.Join(dir, file)) // what a device does not have is ""
		return strings.TrimSpace(string(text))
	}
	d := Device{Name: name, Path: filepath.Join(s.Dev, strings.ReplaceAll(name, "!", "/"))}
	fmt.Sscanf(read("dev"), "%d:%d", &d.Major, &d.Minor)
	sectors, _ := strconv.ParseInt(read("size"), 10, 64)
	d.Size, d.ReadOnly, d.Removable = sectors*512, read("ro") == "1", read("removable") == "1"
	d.Model, d.Serial = read("device/model"), cmp.Or(read("serial"), read("device/serial"), scsiSerial(dir))
	d.Partition, _ = strconv.Atoi(read("partition"))
	if slaves, err := os.ReadDir(filepath.Join(dir, "slaves")); err == nil {
		d.Parents = lists.Map(slaves, fs.DirEntry.Name)
	}
	if d.Partition > 0 {
		if real, err := filepath.EvalSymlinks(dir); err == nil {
			d.Parents = []string{filepath.Base(filepath.Dir(real))}
		}
	}
	if mapped := read("dm/name"); mapped != "" {
		d.Path = filepath.Join(s.Dev, "mapper", mapped)
	}
	d.Kind = kind(d, read("dm/uuid"))
	return d
}

func kind(d Device, mapperID string) string {
	switch {
	case d.Partition > 0:
		return "part"
	case strings.HasPrefix(d.Name, "dm-"):
		prefix, _, ok := strings.Cut(mapperID, "-")
		if !ok {
			return "dm"
		}
		return strings.ToLower(prefix)
	case strings.HasPrefix(d.Name, "loop"):
		return "loop"
	case strings.HasPrefix(d.Name, "md"):
		return "raid"
	case strings.HasPrefix(d.Name, "sr"):
		return "rom"
	}
	return "disk"
}

// Content reads what is on a device. A drive without a medium holds nothing.
func (d Device) Content() (blkid.Content, error) {
	f, err := os.Open(d.Path)
	if err != nil {
		return blkid.Content{}, err
	}
	defer f.Close()
	return blkid.Probe(f)
}

// Entry returns what the partition table says about a partition; all is where to look
// for the disk that it is on.
func (d Device) Entry(all []Device) (blkid.Partition, error) {
	i := slices.IndexFunc(all, func(disk Device) bool {
		return d.Partition > 0 && len(d.Parents) == 1 && disk.Name == d.Parents[0]
	})
	if i < 0 {
		return blkid.Partition{}, nil
	}
	f, err := os.Open(all[i].Path)
	if err != nil {
		return blkid.Partition{}, err
	}
	defer f.Close()
	table, err := blkid.ReadTable(f)
	if err != nil {
		return blkid.Partition{}, err
	}
	return lists.First(table.Partitions, func(p blkid.Partition) bool { return p.Number == d.Partition }), nil
}

// Find returns the path of the device that has a tag: LABEL, UUID, PARTLABEL or PARTUUID.
// The error is fs.ErrNotExist when there is none.
func (s System) Find(tag, value string) (string, error) {
	all, err := s.Devices()
	if err != nil {
		return "", err
	}
	// Mapped devices come last and hide what they stand on.
	for _, d := range slices.Backward(all) {
		var has string
		switch tag {
		case "LABEL", "UUID":
			content, err := d.Content()
			if err != nil {
				continue // nobody can mount it either
			}
			has = content.UUID
			if tag == "LABEL" {
				has = content.Label
			}
		case "PARTLABEL", "PARTUUID":
			entry, err := d.Entry(all)
			if err != nil {
				continue
			}
			has = entry.UUID
			if tag == "PARTLABEL" {
				has = entry.Name
			}
		}
		if has != "" && (has == value || tag != "LABEL" && tag != "PARTLABEL" && strings.EqualFold(has, value)) {
			return d.Path, nil
		}
	}
	return "", fs.ErrNotExist
}
