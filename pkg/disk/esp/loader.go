package esp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode/utf16"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// Vars is where Linux shows the EFI variables.
const Vars = "/sys/firmware/efi/efivars"

// loaderVendor is the vendor GUID of the Boot Loader Interface
// (https://systemd.io/BOOT_LOADER_INTERFACE).
const loaderVendor = "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// ErrNoLoader says that this machine was not started by a boot loader that speaks the Boot
// Loader Interface: QEMU's -kernel, or a container.
var ErrNoLoader = errors.New("the system was not booted by systemd-boot")

// Partition returns the ID of the partition that the boot loader came from.
func Partition(vars fs.FS) (gpt.GUID, error) {
	id, err := loaderVar(vars, "LoaderDevicePartUUID")
	if err != nil {
		return gpt.GUID{}, err
	}
	return gpt.ParseGUID(id)
}

// loaderVar reads a variable of the Boot Loader Interface: four bytes of attributes, then
// UTF-16 that ends with a zero.
func loaderVar(vars fs.FS, name string) (string, error) {
	data, err := fs.ReadFile(vars, name+"-"+loaderVendor)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("cannot read EFI variable %s: %w", name, ErrNoLoader)
	}
	if err != nil {
		return "", fmt.Errorf("cannot read EFI variable %s: %w", name, err)
	}
	if len(data) < 4 || len(data)%2 != 0 {
		return "", fmt.Errorf("cannot read EFI variable %s: %d bytes are not UTF-16", name, len(data))
	}
	var text []uint16
	for data = data[4:]; len(data) > 0; data = data[2:] {
		text = append(text, binary.LittleEndian.Uint16(data))
	}
	return strings.TrimRight(string(utf16.Decode(text)), "\x00"), nil
}
