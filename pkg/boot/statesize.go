package boot

import (
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// provisionalSize is how far STATE's file system grows before the first boot's config has
// been read. The config may want the rest for other partitions, and ext4 cannot shrink while
// it is mounted. `nodectl provision` grows it further.
const provisionalSize = 1 << 30

// awaitsConfig reports whether this boot will run `nodectl provision` as a first boot.
func awaitsConfig() bool {
	_, noUnit := os.Lstat(sysroot + "/usr/lib/systemd/system/corebox-provision.service")
	_, noID := os.Lstat(machineID)
	firstBoot := noID != nil || firstboot.State(varDir).Pending()
	return noUnit == nil && firstBoot
}

// growFilesystem extends the mounted STATE in its partition of size bytes.
func growFilesystem(partition io.ReaderAt, size int64) error {
	if !awaitsConfig() {
		return ext4.Grow(varDir, size)
	}
	current, err := ext4.SizeOf(partition)
	if err != nil {
		return err
	}
	return ext4.Grow(varDir, max(current, min(size, provisionalSize)))
}
