package installer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/block"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/internal/disk/mirror"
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

// WriteHalf installs the running version on the second disk of a mirror. It calls join with the
// disk's STATE BEFORE the disk can boot, which it would otherwise do as a new node.
func WriteHalf(path string, stateAttributes uint64, say func(string), join func(partition string) error) error {
	s, err := Running()
	if err != nil {
		return err
	}
	defer s.Close()
	target, err := disk.Open(path, os.O_RDWR) // with O_EXCL, md could not take the partition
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

// arrayOn returns the ID of the mirror that a disk is a half of, or zero.
func arrayOn(path string) (id [16]byte) {
	d, err := disk.Open(path, os.O_RDONLY)
	if err != nil {
		return id
	}
	defer func() { _ = d.Close() }()
	table, err := d.Table()
	if err != nil {
		return id
	}
	state, _ := table.FindType(gpt.Var)
	half, _ := mirror.ReadHalf(io.NewSectionReader(d, state.Start, state.Size)) // zero if it is none
	return half.Array
}

// isHalfOf reports whether d is the other disk of a mirrored installation.
func (d Disk) isHalfOf(other Disk) bool {
	return d.array != [16]byte{} && d.array == other.array && d.Name != other.Name
}

// oneOfEach leaves one disk of each mirror, if possible one that the rule matches.
func (r Rule) oneOfEach(installations []Disk) (kept []Disk) {
	unmatched := filter(installations, func(d Disk) bool { return !r.matches(d) })
	for _, d := range slices.Concat(filter(installations, r.matches), unmatched) {
		if !slices.ContainsFunc(kept, d.isHalfOf) {
			kept = append(kept, d)
		}
	}
	return kept
}

// retireHalves keeps the other disk of a mirror that is replaced from booting as the old node.
func (r Rule) retireHalves(replaced Disk, say func(string)) error {
	if replaced.array == [16]byte{} {
		return nil
	}
	disks, err := r.Survey()
	if err != nil {
		return err
	}
	for _, d := range filter(disks, replaced.isHalfOf) {
		say("erasing " + d.Path + ", the other disk of its mirror")
		f, err := os.OpenFile(d.Path, os.O_RDWR|unix.O_EXCL, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(writeMBR(f, unfinishedMark()), f.Close()); err != nil {
			return err
		}
	}
	return nil
}
