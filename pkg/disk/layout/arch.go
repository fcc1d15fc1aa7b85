package layout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/fat"
)

// arch is that of the disk's bootloader, so that the partition types cannot disagree with it.
func (d Disk) arch() arch.Arch {
	for _, a := range arch.All() {
		if slices.ContainsFunc(d.ESP, func(f fat.File) bool { return f.Path == a.DefaultBootFile() }) {
			return a
		}
	}
	return arch.AMD64
}
