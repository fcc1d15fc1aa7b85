package installer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// A Target is a disk that somebody wants to write to.
type Target struct {
	Name  string // the kernel's: sdb
	Path  string
	Holds string // what would be lost, as in "a gpt partition table"; "" for nothing
	InUse bool   // a partition is mounted, or another device stands on the disk
}

// Inspect looks at a disk. It refuses what is no disk, and the one that the node itself
// runs from.
func Inspect(path string) (Target, error) {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return Target{}, fmt.Errorf("cannot find %s: %w", path, err)
	}
	all, err := block.Host().Devices()
	if err != nil {
		return Target{}, err
	}
	var root unix.Stat_t
	if err := unix.Stat("/", &root); err != nil {
		return Target{}, err
	}
	return inspect(path, stat, all, uint64(root.Dev))
}

func inspect(path string, stat unix.Stat_t, all []block.Device, rootDevice uint64) (Target, error) {
	disk, ok := numbered(all, uint64(stat.Rdev))
	if !ok || stat.Mode&unix.S_IFMT != unix.S_IFBLK || disk.Kind == "part" {
		return Target{}, fmt.Errorf("cannot install to %s: it is not a whole disk; lsblk shows them", path)
	}
	if root, ok := numbered(all, rootDevice); ok && standsOn(all, root, disk.Name) {
		return Target{}, fmt.Errorf("cannot install to %s: this node is running from it", path)
	}
	t := Target{Name: disk.Name, Path: disk.Path}
	content, err := disk.Content()
	switch {
	case errors.Is(err, blkid.ErrAmbiguous):
		t.Holds = "several filesystem signatures"
	case err != nil:
		return Target{}, fmt.Errorf("cannot read %s: %w", path, err)
	case content.Type != "":
		t.Holds = content.Type
	case content.Table != "":
		t.Holds = "a partition table (" + content.Table + ")"
	case !beginsBlank(disk.Path):
		t.Holds = "unrecognised data"
	}
	f, err := os.OpenFile(disk.Path, os.O_RDONLY|unix.O_EXCL, 0)
	switch {
	case errors.Is(err, unix.EBUSY):
		t.InUse = true
	case err != nil:
		return Target{}, fmt.Errorf("cannot open %s: %w", path, err)
	default:
		f.Close()
	}
	t.InUse = t.InUse || backsLoopDevice(all, disk)
	return t, nil
}

// beginsBlank does not hold for a disk with plain dm-crypt or a detached LUKS header, which has no signature.
func beginsBlank(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	head, err := io.ReadAll(io.LimitReader(f, gpt.Align))
	mark := unfinishedMark()
	isFree := isErased(head) || bytes.HasPrefix(head, mark[:])
	return err == nil && isFree
}

// backsLoopDevice finds the one use of a disk that does not claim it.
func backsLoopDevice(all []block.Device, disk block.Device) bool {
	files, _ := filepath.Glob("/sys/class/block/loop*/loop/backing_file") // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		backing, _ := os.ReadFile(file) // it may have been detached
		return slices.ContainsFunc(all, func(d block.Device) bool {
			return d.Path == strings.TrimSpace(string(backing)) && standsOn(all, d, disk.Name)
		})
	})
}

// IsBuiltIn reports whether the disk is this host's own: neither a loop device, nor removable, nor on USB.
func (t Target) IsBuiltIn() bool {
	dir := filepath.Join("/sys/class/block", t.Name)
	place, err := filepath.EvalSymlinks(filepath.Join(dir, "device"))
	removable, _ := os.ReadFile(filepath.Join(dir, "removable")) // not every driver has it
	return err == nil && !strings.Contains(place, "/usb") && !strings.HasPrefix(string(removable), "1")
}

func numbered(all []block.Device, number uint64) (block.Device, bool) {
	return lists.Find(all, func(d block.Device) bool { return unix.Mkdev(d.Major, d.Minor) == number })
}

// standsOn tells whether a device is the disk called name, or is made of parts of it.
func standsOn(all []block.Device, d block.Device, name string) bool {
	return d.Name == name || slices.ContainsFunc(all, func(parent block.Device) bool {
		return slices.Contains(d.Parents, parent.Name) && standsOn(all, parent, name)
	})
}
