package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/block"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// findSlot loads drivers until there is a disk with the slot, then waits for it.
func (b *boot) findSlot() error {
	loader := b.loader()
	start := time.Now()
	for report := 5 * time.Second; ; {
		waited := time.Since(start) // before the look, which a slow disk can make outdated
		disks := look()
		s, retry, err := choose(disks, b.options.Root, loader, waited)
		if err == nil {
			err = b.ready(s)
			// With an intact table, the kernel is still scanning the partitions.
			retry = waited <= otherDiskWait || s.table.Damage == nil && waited <= bootDiskWait
		}
		if err == nil {
			if loader != (gpt.GUID{}) && !anyHas(disks, loader) {
				b.say(problem, "%v; using %s, which has the root partition", errNoHome, s.path)
			}
			b.slot = s
			return nil
		}
		if len(b.drivers) > 0 {
			b.loadModule(b.drivers[0])
			b.drivers = b.drivers[1:]
			start = time.Now()
			continue
		}
		if !retry {
			return err
		}
		if waited > report {
			b.say(problem, "waiting for %v: %v", waited.Round(time.Second), err)
			report = waited + time.Minute
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// loader returns the ID of the partition that the boot loader came from, or zero where the
// machine was started without one.
func (b *boot) loader() gpt.GUID {
	if _, err := os.Stat(esp.Vars); err != nil {
		origin, _ := esp.BootOrigin(os.DirFS("/")) // no UEFI; zero unless GRUB started the kernel
		return origin.Partition
	}
	err := mount("efivarfs", esp.Vars, "efivarfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "")
	if err == nil {
		var id gpt.GUID
		if id, err = esp.Partition(os.DirFS(esp.Vars)); err == nil {
			return id
		}
	}
	b.say(note, "%v", err)
	return gpt.GUID{}
}

// look reads the partition tables of all disks.
func look() []candidate {
	devices, err := block.Host().Devices()
	if err != nil {
		return []candidate{{path: "/sys", err: err}}
	}
	var all []candidate
	for _, d := range devices {
		if d.Kind != "disk" || d.Size == 0 {
			continue
		}
		c := candidate{path: d.Path}
		dev, err := disk.Open(d.Path, os.O_RDONLY)
		if err == nil {
			c.table, err = dev.Table()
			dev.Close()
		}
		c.err = err
		all = append(all, c)
	}
	return all
}

// ready makes sure that the kernel knows the partitions. It uses no table whose first copy
// is damaged, so that is mended before.
func (b *boot) ready(s slot) error {
	if s.table.Damage != nil {
		b.say(problem, "the partition table of %s is damaged (%v): repairing it from the backup", s.path, s.table.Damage)
		dev, err := disk.Open(s.path, os.O_RDWR)
		if err != nil {
			return err
		}
		defer dev.Close()
		if err := s.table.Write(dev); err != nil {
			return err
		}
		if err := dev.Reread(); err != nil {
			return err
		}
	}
	for _, p := range s.table.Partitions {
		if _, err := os.Stat(disk.Partition(s.path, p.Number)); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot use %s: the kernel has not found its partition %d", s.path, p.Number)
		}
	}
	return nil
}

// mountRoot has the kernel verify the slot and mounts what it then shows.
func (b *boot) mountRoot() error {
	data, tree := disk.Partition(b.slot.path, b.slot.data.Number), disk.Partition(b.slot.path, b.slot.tree.Number)
	device, err := dm.OpenVerity("root", data, tree, b.options.Root)
	if err != nil {
		return err
	}
	// The name that people know, which udev would make.
	if link := "/dev/mapper/root"; os.Symlink(filepath.Join("..", filepath.Base(device)), link) == nil {
		device = link
	}
	return mount(device, sysroot, "erofs", unix.MS_RDONLY, "")
}
