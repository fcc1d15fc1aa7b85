package disktest

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/region"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// BootBIOS does to a disk what GRUB does: it picks a kernel and counts the try. If that slot
// is not whole, it returns the kernel AND an error.
func BootBIOS(disk fat.Device, size int64, sector int) (Started, error) {
	table, err := gpt.Read(disk, size, sector)
	if err != nil {
		return Started{}, err
	}
	files, err := region.ESP(disk, table)
	if err != nil {
		return Started{}, err
	}
	if err := checkGRUB(disk, files); err != nil {
		return Started{}, fmt.Errorf("cannot start the bootloader: %w", err)
	}
	const stateFile = esp.Folder + "/" + grub.StateName
	data, err := files.ReadFile(stateFile, grub.MaxState)
	if err != nil {
		return Started{}, err
	}
	state, err := grub.Decode(data)
	if err != nil {
		return Started{}, err
	}
	kernel, next := state.Pick()
	if err := files.Patch(stateFile, next.Encode()); err != nil {
		return Started{}, err
	}
	started := Started{kernel.Version, kernel.Arguments}
	image, err := findKernel(files, kernel)
	if err != nil {
		return started, err
	}
	image.RootHash = sdboot.RootHash(kernel.Arguments)
	return started, start(disk, table, image)
}

func checkGRUB(disk io.ReaderAt, files *fat.FS) error {
	var code [16]byte
	if _, err := disk.ReadAt(code[:], 0); err != nil {
		return err
	}
	if code == [16]byte{} {
		return errors.New("the MBR has no boot code")
	}
	script, err := files.ReadFile(grub.ScriptFile, 64<<10)
	if err == nil && string(script) != grub.Script {
		return errors.New("its script is damaged")
	}
	return err
}

// findKernel returns the UKI that GRUB's script finds, if its sections are where GRUB looks.
func findKernel(files *fat.FS, want grub.Kernel) (sdboot.Image, error) {
	list, err := files.ReadDir(esp.Folder)
	if err != nil {
		return sdboot.Image{}, err
	}
	for _, file := range list {
		if entry, ok := esp.ParseEntry(strings.ToLower(file.Name)); !ok || !strings.EqualFold(entry.Version, want.Version) {
			continue
		}
		r, err := files.Reader(file)
		if err != nil {
			return sdboot.Image{}, err
		}
		found, err := grub.Describe(want.Version, r)
		moved := found.Linux != want.Linux || found.Initrd != want.Initrd
		if err == nil && moved {
			err = fmt.Errorf("the sections of %s are not where GRUB reads them", file.Name)
		}
		return sdboot.Inspect(r), err
	}
	return sdboot.Image{}, fmt.Errorf("cannot find the kernel image of version %s", want.Version)
}
