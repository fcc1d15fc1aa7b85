package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
)

// findSlot loads drivers until the boot disk is there, then waits for it.
func (b *boot) findSlot() error {
	origin := b.loader()
	loader := origin.Partition
	started := owndisk.Boot{Counted: owndisk.CountedFile(os.DirFS(esp.Vars)), GRUB: origin.BIOS, Root: b.options.Root, Rescue: b.options.Rescue}
	commandLine, _ := os.ReadFile("/proc/cmdline") // run has read it
	started.Uncounted = owndisk.GRUBFailedToCount(string(commandLine))
	aliases, err := os.ReadFile(aliasList)
	if err != nil {
		return fmt.Errorf("cannot read the list of drivers: %w", err)
	}
	present := &coldplug{sys: "/sys", aliases: string(aliases), seen: map[string]bool{}}
	b.loadPresent(present)
	start := time.Now()
	for report := 5 * time.Second; ; {
		waited := time.Since(start) // before the look, which a slow disk can make outdated
		b.loadPresent(present)
		disks := look(loader, started)
		s, retry, err := choose(disks, b.options.Root, loader, waited)
		if err == nil {
			err = b.ready(s)
			// With an intact table, the kernel is still scanning the partitions.
			retry = waited <= otherDiskWait || s.table.Damage == nil && waited <= bootDiskWait
		}
		if err == nil {
			b.slot = s
			b.adoptDisk(loader)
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

// loader says which boot loader has started the machine. It is zero where there was none.
func (b *boot) loader() esp.Origin {
	if _, err := os.Stat(esp.Vars); err == nil {
		if err := mount("efivarfs", esp.Vars, "efivarfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
			b.say(note, "%v", err)
		}
	}
	origin, err := esp.BootOrigin(os.DirFS("/"))
	if err != nil {
		b.say(note, "%v", err)
	}
	return origin
}

// look reads the partition tables of all disks, and the ESP of those that have the loader's.
func look(loader gpt.GUID, started owndisk.Boot) []candidate {
	devices, err := block.Host().Devices()
	if err != nil {
		return []candidate{{path: "/sys", err: err}}
	}
	var all []candidate
	for _, d := range devices {
		if d.Kind != "disk" || d.Size == 0 {
			continue
		}
		wwid, _ := os.ReadFile(filepath.Join("/sys/class/block", d.Name, "device/wwid")) // only SCSI has it
		c := candidate{path: d.Path, wwid: string(wwid)}
		dev, err := disk.Open(d.Path, os.O_RDONLY)
		if err == nil {
			c.table, err = dev.Table()
			if c.has(loader) {
				home, _ := c.table.Find(loader)
				c.trace = started.Trace(dev, home)
			}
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
	if s.table.Damage != nil && s.doubt == nil {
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
