package disktest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/verity"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/region"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// Boot does to an image what systemd-boot does: it picks an entry, counts the try, and
// returns the version. If that slot is not whole, it returns the version AND an error.
func Boot(image string) (version string, err error) {
	f, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return "", err
	}
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	return BootDevice(f, info.Size(), 512)
}

// BootDevice is Boot for any disk. Like firmware, it uses the backup partition table when
// the primary one is damaged.
func BootDevice(disk fat.Device, size int64, sector int) (version string, err error) {
	started, err := BootUEFI(disk, size, sector)
	return started.Version, err
}

// Started is the kernel that a bootloader has chosen.
type Started struct{ Version, CommandLine string }

// BootUEFI is BootDevice that also returns the command line.
func BootUEFI(disk fat.Device, size int64, sector int) (Started, error) {
	table, err := gpt.Read(disk, size, sector)
	if err != nil {
		return Started{}, err
	}
	files, err := region.ESP(disk, table)
	if err != nil {
		return Started{}, err
	}
	loader, err := files.Stat("EFI/BOOT/BOOTX64.EFI")
	if err == nil {
		err = sdboot.InspectFile(files, loader).Err
	}
	if err != nil {
		return Started{}, fmt.Errorf("cannot start the bootloader: %w", err)
	}
	menu, err := sdboot.Load(files, nil)
	if err != nil {
		return Started{}, err
	}
	entry, ok := menu.Pick()
	if !ok {
		return Started{}, errors.New("cannot find a boot entry")
	}
	started := Started{entry.Image.Version, cmp.Or(entry.Options, entry.Image.CommandLine)}
	if err := count(files, entry); err != nil {
		return started, fmt.Errorf("cannot count the boot of %s: %w", entry.Path, err)
	}
	if err := start(disk, table, entry.Image); err != nil {
		return started, fmt.Errorf("cannot boot %s: %w", entry.Path, err)
	}
	return started, nil
}

// count renames an entry. If the new name is taken, systemd-boot boots without counting.
func count(files *fat.FS, entry sdboot.Entry) error {
	dir, name := path.Split(entry.Path)
	list, err := files.ReadDir(dir)
	if err != nil || entry.NextName == "" || slices.ContainsFunc(list, func(e fat.Entry) bool { return e.Is(entry.NextName) }) {
		return err
	}
	list[slices.IndexFunc(list, func(e fat.Entry) bool { return e.Is(name) })].Name = entry.NextName
	return files.WriteDir(dir, list)
}

// start checks what firmware, init and dm-verity would.
func start(disk fat.Device, table *gpt.Table, image sdboot.Image) error {
	if image.Err != nil {
		return image.Err
	}
	rootID, treeID := image.RootHash.Partitions()
	root, hasRoot := table.Find(rootID)
	tree, hasTree := table.Find(treeID)
	if !hasRoot || !hasTree {
		return fmt.Errorf("no slot has the root %s", image.RootHash)
	}
	return verity.Check(region.Of(disk, root), region.Of(disk, tree), image.RootHash)
}
