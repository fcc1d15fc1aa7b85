package esp

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// biosParameter is how GRUB names the partition that it came from.
const biosParameter = "corebox.esp="

// An Origin says how a node was started.
type Origin struct {
	Partition gpt.GUID // the ESP that the bootloader came from
	BIOS      bool     // the bootloader was GRUB, not systemd-boot
}

// Device returns the path that udev gives the partition.
func (o Origin) Device() string { return "/dev/disk/by-partuuid/" + o.Partition.String() }

// BootOrigin reads the EFI variables and the kernel command line below a root. The error
// wraps ErrNoLoader if neither bootloader started the node.
func BootOrigin(root fs.FS) (Origin, error) {
	vars, err := fs.Sub(root, strings.TrimPrefix(Vars, "/"))
	if err != nil {
		return Origin{}, err
	}
	id, err := Partition(vars)
	if !errors.Is(err, ErrNoLoader) {
		return Origin{Partition: id}, err
	}
	commandLine, _ := fs.ReadFile(root, "proc/cmdline") // without it there is no sign of GRUB either
	for parameter := range strings.FieldsSeq(string(commandLine)) {
		if value, ok := strings.CutPrefix(parameter, biosParameter); ok {
			id, err := gpt.ParseGUID(value)
			return Origin{Partition: id, BIOS: true}, err
		}
	}
	return Origin{}, err
}
