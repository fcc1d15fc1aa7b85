package installer

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// DataOn says what would be lost by writing to a disk. It is "" for a blank disk, and for an
// installation that is unfinished or has never booted.
func DataOn(path string) (string, error) {
	all, err := block.Host().Devices()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(d block.Device) bool { return d.Path == path })
	if i < 0 {
		return "", fmt.Errorf("cannot find %s", path)
	}
	use, holds, err := Rule{Reinstall: "any"}.examineDevice(all[i]) // with an ID, it tells the installations apart
	switch {
	case err != nil:
		return "", fmt.Errorf("cannot read %s: %w", path, err)
	case use == unusable:
		return "", fmt.Errorf("cannot use %s: it is %s", path, holds)
	case use == blank, use == unfinished, use == unbooted:
		return "", nil
	}
	return holds, nil
}

// IsUnfinished reports whether an installation on a disk has begun, and has not come to make it bootable.
func IsUnfinished(path string) bool {
	d, err := openDisk(path, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer func() { _ = d.Close() }()
	var first [mbrSize]byte
	_, err = d.ReadAt(first[:], 0)
	return err == nil && first == unfinishedMark()
}

// WriteHalf installs the running version on the second disk of a mirror. It calls join with the
// disk's STATE BEFORE the disk can boot, which it would otherwise do as a new node.
func WriteHalf(path string, stateAttributes uint64, say func(string), join func(partition string) error) error {
	s, err := Running()
	if err != nil {
		return err
	}
	defer s.Close()
	target, err := openDisk(path, os.O_RDWR) // with O_EXCL, md could not take the partition
	if err != nil {
		return err
	}
	defer func() { _ = target.Close() }() // every write is synced
	// The lock keeps udev from reading the table, which would remove the partitions again.
	if err := unix.Flock(int(target.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	// The config is copied later, with all other changes of the ESP, but its directory cannot be.
	s.esp = append(s.esp, fat.File{Path: source.SeedDir + "/mirror"})
	plan := s.plan(target)
	plan.StateAttributes = stateAttributes
	say(fmt.Sprintf("writing corebox %s to %s", s.Version, path))
	pending, err := writeUnbootable(target, plan, func() error { return unix.IoctlSetInt(int(target.Fd()), unix.BLKFLSBUF, 0) })
	if err != nil {
		return err
	}
	table, err := gpt.Read(pending, target.Size, target.Sector)
	if err != nil {
		return err
	}
	state, _ := table.FindType(gpt.Var) // it has just been written
	// mdadm would take an old superblock for a half that needs only the latest writes.
	if _, err := target.WriteAt(make([]byte, gpt.Align), state.Start); err != nil {
		return err
	}
	if err := tellKernel(target, table); err != nil {
		return err
	}
	if err := join(disk.Partition(path, state.Number)); err != nil {
		return err
	}
	return writeMBR(target, pending.mbr)
}

// tellKernel replaces the partitions of a disk whose table the kernel cannot see yet.
func tellKernel(d *disk.Disk, table *gpt.Table) error {
	if err := d.Sync(); err != nil {
		return err
	}
	if err := d.Reread(); err != nil {
		return err
	}
	for _, p := range table.Partitions {
		if err := d.Add(p); err != nil {
			return err
		}
	}
	return nil
}

// halfOn returns nil for a disk that is not in a mirror.
func halfOn(path string) *mirror.Half {
	d, err := openDisk(path, os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer func() { _ = d.Close() }()
	table, err := d.Table()
	if err != nil {
		return nil
	}
	state, _ := table.FindType(gpt.Var)
	half, err := mirror.ReadHalf(io.NewSectionReader(d, state.Start, state.Size))
	if err != nil {
		return nil
	}
	return &half
}

// isHalfOf reports whether d is the other disk of a mirrored installation. One with data of its own is not.
func (d Disk) isHalfOf(other Disk) bool {
	return d.half != nil && other.half != nil && d.Name != other.Name && d.half.SharesHistory(*other.half)
}

// oneOfEach leaves one disk of each mirror: the one that must stay, or else one that the rule
// replaces, or else the newer. A copy of a half counts as another installation.
func (r Rule) oneOfEach(installations []Disk) []Disk {
	rank := func(d Disk) int { return slices.Index([]bool{d.use == wanted, r.replaces(d), true}, true) }
	kept := slices.Clone(installations)
	for _, d := range installations {
		i := slices.IndexFunc(kept, d.isHalfOf)
		if i < 0 || len(lists.Filter(installations, kept[i].isHalfOf)) > 1 {
			continue
		}
		order := cmp.Or(cmp.Compare(rank(d), rank(kept[i])), cmp.Compare(kept[i].half.Events, d.half.Events), cmp.Compare(d.Name, kept[i].Name))
		if order > 0 {
			kept = slices.DeleteFunc(kept, func(other Disk) bool { return other.Name == d.Name })
		}
	}
	return kept
}

// retireHalves keeps the other disk of a mirror that is replaced from booting as the old node.
func (r Rule) retireHalves(replaced Disk, say func(string)) error {
	if replaced.half == nil {
		return nil
	}
	disks, err := r.Survey()
	if err != nil {
		return err
	}
	for _, d := range lists.Filter(disks, replaced.isHalfOf) {
		say("erasing " + d.Path + ", the other disk of its mirror")
		if err := Retire(d.Path); err != nil {
			return err
		}
	}
	return nil
}

// Retire GIVES UP what a disk holds: it no longer boots, and counts as an unfinished installation.
// It fails for a disk that is in use.
func Retire(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_EXCL, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // every write is synced
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if err := writeMBR(f, unfinishedMark()); err != nil {
		return err
	}
	// A rescue system would otherwise go on finding its file system or array.
	if err := layout.Wipe(&pendingMBR{Target: f}, size); err != nil {
		return err
	}
	return f.Sync()
}
