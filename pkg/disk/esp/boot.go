package esp

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// biosParameter is how GRUB names the partition that it came from.
const biosParameter = "corebox.esp="

// OriginFile is where init leaves the ID and the device of the ESP that the bootloader came from,
// or else why it cannot tell. The bootloader knows only an ID, which a copy of the disk has too,
// and which init replaces at the first boot.
const OriginFile = "/run/corebox/boot-origin"

// An Origin says how a node was started.
type Origin struct {
	Partition gpt.GUID // the ESP that the bootloader came from
	BIOS      bool     // the bootloader was GRUB, not systemd-boot

	device string // of OriginFile
}

// Device returns a path of the partition.
func (o Origin) Device() string {
	return cmp.Or(o.device, "/dev/disk/by-partuuid/"+o.Partition.String())
}

// BootOrigin reads the EFI variables, the kernel command line and OriginFile below a root. The
// error wraps ErrNoLoader if neither bootloader started the node.
func BootOrigin(root fs.FS) (Origin, error) {
	origin, err := loaderOrigin(root)
	if err != nil {
		return origin, err
	}
	text, err := fs.ReadFile(root, strings.TrimPrefix(OriginFile, "/"))
	if errors.Is(err, fs.ErrNotExist) {
		return origin, nil
	}
	if err != nil {
		return Origin{}, err
	}
	line := strings.TrimSpace(string(text))
	id, device, _ := strings.Cut(line, " ")
	origin.device = device
	origin.Partition, err = gpt.ParseGUID(id)
	if err != nil {
		return Origin{}, errors.New(line)
	}
	return origin, nil
}

func loaderOrigin(root fs.FS) (Origin, error) {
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
