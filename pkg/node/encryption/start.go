package encryption

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/internal/modules"
)

// Start runs in the initramfs, with the verified root mounted at root. It unseals STATE, or
// encrypts an empty one if that was requested, and reports whether the volume is new. In any case
// it leaves what the header offers to a locked node.
func Start(root, partition string) (isNew bool, err error) {
	if parentID() != 1 || !exists("/init") {
		return false, errors.New("only init runs this; see 'nodectl state --help'")
	}
	_ = OfferAccess(partition) // without a header there is none; sealed.Start says why
	b, err := describeBoot(handover.ImagePolicyKey, handover.ImageSignatures)
	if err != nil {
		return false, err
	}
	t, err := openTPM()
	if err != nil {
		return false, err
	}
	defer func() { _ = t.Close() }()
	if err := loadModules(root); err != nil {
		return false, err
	}
	err = withPartition(partition, func(d *disk.Disk) error {
		p := sealed.Partition{Disk: d, Size: d.Size, Erase: func(from int64) error { return erase(d, from) }}
		var mapping dm.Crypt
		_, mapping, isNew, err = sealed.Start(p, t, b)
		if err != nil {
			return err
		}
		return openMapping(mapping, partition)
	})
	return isNew, err
}

// loadModules loads from the root what dm-crypt needs.
func loadModules(root string) error {
	kernel, err := modules.Open(root)
	if err != nil {
		return fmt.Errorf("cannot load dm-crypt: %w", err)
	}
	// Each fails on the CPUs that lack its instructions.
	for _, accelerated := range []string{"aesni_intel", "aes_ce_blk"} {
		_ = kernel.Load(accelerated)
	}
	for _, needed := range []string{"xts", "dm_crypt"} {
		if err := kernel.Load(needed); err != nil {
			return fmt.Errorf("cannot load %s: %w", needed, err)
		}
	}
	return nil
}

func openMapping(mapping dm.Crypt, partition string) error {
	mapping.Device = partition
	device, err := openCrypt(mapping)
	if err != nil {
		return err
	}
	err = os.Symlink(filepath.Join("..", filepath.Base(device)), handover.Device)
	if errors.Is(err, os.ErrExist) { // udev was faster
		return nil
	}
	return err
}

// erase discards a partition where the disk can, and overwrites the part that the plain file
// system of a first boot has. That holds the journal and the platform's network, and no config.
func erase(d *disk.Disk, from int64) error {
	const provisionalSize = 1 << 30
	span := [2]uint64{uint64(from), uint64(d.Size - from)}
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, d.Fd(), unix.BLKDISCARD, uintptr(unsafe.Pointer(&span))) // many disks cannot
	length := min(d.Size, provisionalSize) - from
	// The first way leaves a thin disk sparse. The second writes zeros if it has to.
	if unix.Fallocate(int(d.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, length) != nil {
		if err := unix.Fallocate(int(d.Fd()), unix.FALLOC_FL_ZERO_RANGE|unix.FALLOC_FL_KEEP_SIZE, from, length); err != nil {
			return err
		}
	}
	return d.Sync()
}
