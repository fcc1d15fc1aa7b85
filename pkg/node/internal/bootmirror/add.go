package bootmirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

var errUnfinished = errors.New("cannot boot yet; if 'nodectl mirror add' was interrupted, repeat it")

// A target is a disk that is to become a half.
type target struct {
	loses    string // the data that would be lost, or ""
	capacity int64  // of an array on it
}

func findBootDisk() (string, error) {
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if err != nil {
		return "", err
	}
	all, err := block.Host().Devices()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(d block.Device) bool { return d.Path == origin.Device() && d.Partition > 0 })
	if i < 0 {
		return "", errors.New("cannot find the boot disk; if it has failed, reboot from the other one")
	}
	return "/dev/" + all[i].Parents[0], nil
}

// examine refuses a disk that cannot be a half.
func examine(bootDisk, device string) (target, error) {
	found, err := inspect(device)
	if err != nil {
		return target{}, err
	}
	_, isMember := member(found.Path)
	if found.InUse && !isMember {
		return target{}, fmt.Errorf("%s is in use", device)
	}
	own, err := openDisk(bootDisk, os.O_RDONLY)
	if err != nil {
		return target{}, err
	}
	defer func() { _ = own.Close() }()
	d, err := openDisk(found.Path, os.O_RDONLY)
	if err != nil {
		return target{}, err
	}
	defer func() { _ = d.Close() }()
	if d.Sector != own.Sector {
		return target{}, fmt.Errorf("%s has sectors of %d bytes, and the boot disk of %d", device, d.Sector, own.Sector)
	}
	t := target{capacity: (d.Size-layout.MinDisk+layout.MinState)/gpt.Align*gpt.Align - mirror.DataOffset}
	switch {
	case isStale(found.Path):
	case areHalves(bootDisk, found.Path):
		t.loses = "a half of this mirror, which may have data that the other lacks"
	default:
		t.loses, err = dataOn(found.Path)
	}
	return t, err
}

// areHalves reports whether two disks have, or had, halves of one array.
func areHalves(one, other string) bool {
	a, errA := readHalf(one)
	b, errB := readHalf(other)
	return errA == nil && errB == nil && a.Array == b.Array
}

// member returns a disk that the array has, working or not.
func member(path string) (mirror.Disk, bool) {
	d, listed := mirror.Local.Status().Find(path)
	return d, listed && d.State != mirror.LeftOut
}

// isStale reports whether a disk has a half of the running array with nothing but older data.
func isStale(path string) bool {
	old, err := readHalf(path)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(mirror.Local.Status().Disks, func(d mirror.Disk) bool {
		current, err := readHalf(d.Path)
		return err == nil && d.State == mirror.InSync && current.Supersedes(old)
	})
}

// Add makes a disk the second half of the mirror, and returns while the kernel rebuilds it. Without
// erase it refuses a disk with data that the array lacks. It can be repeated after an interruption.
func Add(ctx context.Context, device string, erase bool, say func(string)) error {
	lock, err := os.Open(mirror.Dir)
	if err != nil {
		return errors.New("the boot disk is not mirrored; boot_device.mirror in the config of a first boot does that")
	}
	defer func() { _ = lock.Close() }()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	path, err := filepath.EvalSymlinks(device)
	if err != nil {
		return err
	}
	bootDisk, err := findBootDisk()
	if err != nil {
		return err
	}
	next, err := decide(mirror.Local.Status(), addition{path: path, isBootDisk: path == bootDisk, erase: erase, unfinished: installer.IsUnfinished(path)})
	switch next {
	case readmitHalf:
		err = readmit(ctx, bootDisk)
	case writeDisk:
		err = replace(ctx, bootDisk, path, erase, say)
	}
	if err != nil {
		return err
	}
	return finish(bootDisk, path, say)
}

// An addition is a disk that Add was given.
type addition struct {
	path       string
	isBootDisk bool
	erase      bool
	unfinished bool // an earlier Add was interrupted before the disk could boot
}

// A step is what a disk needs before it gets the slots.
type step int

const (
	nothing step = iota
	readmitHalf
	writeDisk
)

// decide never touches the only disk with all the data. Whether the disk's own data may go is for replace to check.
func decide(status mirror.Status, a addition) (step, error) {
	current, _ := status.Find(a.path)
	givenUp := a.erase && current.Problem != ""
	unusable := givenUp || a.unfinished
	rewrite := unusable && !a.isBootDisk
	working := status.Count(mirror.InSync) + status.Count(mirror.Rebuilding)
	otherIsWhole := slices.ContainsFunc(status.Disks, func(d mirror.Disk) bool { return d.Path != a.path && d.State == mirror.InSync })
	switch {
	case current.Works() && working == 1:
		return nothing, errors.New("it is the disk that still works; name its new partner")
	case current.Works() && !rewrite:
		return nothing, nil
	case !otherIsWhole:
		return nothing, errors.New("no other disk has all the data; see 'nodectl mirror'")
	case !current.Works() && working >= 2:
		return nothing, errors.New("the mirror has two disks already; detach the one to replace, and reboot")
	case a.isBootDisk:
		return readmitHalf, nil
	}
	return writeDisk, nil
}

// finish can be repeated.
func finish(bootDisk, path string, say func(string)) error {
	if err := recordPartners(); err != nil {
		return err
	}
	if err := copySlots(bootDisk, path); err != nil {
		return err
	}
	if !installer.HasUEFI() {
		return nil
	}
	disks := []string{bootDisk}
	for _, d := range mirror.Local.Status().Disks {
		if d.Works() && d.Path != bootDisk {
			disks = append(disks, d.Path)
		}
	}
	if err := installer.BootEither(disks); err != nil { // most firmware finds the disks by itself
		say("warning: " + err.Error() + "; see that both disks are in the boot order")
	}
	return nil
}

// readmit gives the array back the half on the disk that the node runs from.
func readmit(ctx context.Context, bootDisk string) error {
	h, err := readHalf(bootDisk)
	if err != nil || !isStale(bootDisk) {
		return errors.New("the node runs from it, and its half cannot be used; boot from the other disk")
	}
	if err := mdadm(ctx, "", mirror.Device, "--remove", "failed"); err != nil {
		return err
	}
	if err := admit(ctx, h.Partition); err != nil {
		return err
	}
	return mirror.Local.Note(bootDisk, nil)
}

// replace writes a whole disk.
func replace(ctx context.Context, bootDisk, path string, erase bool, say func(string)) error {
	t, err := examine(bootDisk, path)
	if err != nil {
		return err
	}
	array, err := openDisk(mirror.Device, os.O_RDONLY)
	if err != nil {
		return err
	}
	_ = array.Close() // only its size is needed
	switch {
	case t.capacity < array.Size:
		return fmt.Errorf("it is %d MiB too small", (array.Size-t.capacity)>>20)
	case t.loses != "" && !erase:
		return fmt.Errorf("it holds %s; to erase everything on it, pass --erase --confirm %s", t.loses, filepath.Base(path))
	}
	var attributes uint64
	err = withState(bootDisk, os.O_RDONLY, func(_ *disk.Disk, _ *gpt.Table, state gpt.Partition) error {
		attributes = state.Attributes
		return nil
	})
	if err != nil {
		return err
	}
	if current, _ := member(path); current.Works() {
		if err := mdadm(ctx, "", mirror.Device, "--fail", current.Partition, "--remove", current.Partition); err != nil {
			return err
		}
	}
	if err := mdadm(ctx, "", mirror.Device, "--remove", "failed"); err != nil {
		return err
	}
	return writeHalf(path, attributes, say, func(partition string) error {
		if err := mirror.Local.Note(path, errUnfinished); err != nil { // until it has the slots
			return err
		}
		return admit(ctx, partition)
	})
}

// copySlots gives the other disk both slots of the boot disk.
func copySlots(bootDisk, path string) error {
	d, err := bootdisk.Open()
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }() // every write is synced
	if err := d.Repair(); err != nil {
		return err
	}
	added, _ := member(path)
	switch {
	case added.Problem == "":
		return nil
	case path == bootDisk:
		return fmt.Errorf("it %s, and the node runs from it; boot from the other disk", added.Problem)
	}
	return fmt.Errorf("it %s; to write it anew, pass --erase --confirm %s", added.Problem, filepath.Base(path))
}
