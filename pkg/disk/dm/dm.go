// Package dm maps a verified root and encrypted volumes through the kernel's device mapper,
// over its ioctls: what `veritysetup open` and `cryptsetup open` do, for init and provisioning.
package dm

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/verity"
)

const (
	control    = "/dev/mapper/control"
	sector     = 512  // the unit of the device mapper, whatever the disk has
	answerRoom = 1024 // for what the kernel writes behind the header
)

// OpenVerity makes a read-only device called name that shows the partition data, checked
// block by block against root with the hash tree in the partition tree. It returns the
// path of the device. A wrong or unreadable block is a kernel panic: a machine whose root
// rots has to restart, so that the boot counter can lead to the other slot. (The kernel's
// restart_on_corruption shuts devices down first, which may need the very disk that fails.)
func OpenVerity(name, data, tree string, root verity.Hash) (string, error) {
	s, err := superblock(tree)
	if err != nil {
		return "", err
	}
	target := encodeTarget("verity", s.Size/sector, verityTable(data, tree, root, s))
	return create(name, "", unix.DM_READONLY_FLAG, target, "verify "+data+" with "+tree)
}

// create makes a device with one target, and returns its path. The flags are for loading the table.
// If the kernel refuses the table, create removes the device, and the error names the purpose.
func create(name, uuid string, flags uint32, target []byte, purpose string) (string, error) {
	f, err := os.OpenFile(control, os.O_RDWR, 0)
	if err != nil {
		return "", fmt.Errorf("cannot reach the device mapper: %w", err)
	}
	defer f.Close()
	dev, err := callWithUUID(f, unix.DM_DEV_CREATE, name, uuid, flags&unix.DM_READONLY_FLAG, nil)
	if err != nil {
		return "", fmt.Errorf("cannot create the device %s: %w", name, err)
	}
	if _, err = call(f, unix.DM_TABLE_LOAD, name, flags, target); err == nil {
		_, err = call(f, unix.DM_DEV_SUSPEND, name, 0, nil) // without DM_SUSPEND_FLAG it resumes
	}
	if err != nil {
		_, _ = call(f, unix.DM_DEV_REMOVE, name, 0, nil) // the first error says more
		return "", fmt.Errorf("cannot %s: %w", purpose, err)
	}
	return fmt.Sprintf("/dev/dm-%d", unix.Minor(dev)), nil
}

// Remove takes a device away that nothing uses any more.
func Remove(name string) error {
	f, err := os.OpenFile(control, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("cannot reach the device mapper: %w", err)
	}
	defer f.Close()
	if _, err := call(f, unix.DM_DEV_REMOVE, name, 0, nil); err != nil {
		return fmt.Errorf("cannot remove the device %s: %w", name, err)
	}
	return nil
}

func superblock(tree string) (verity.Superblock, error) {
	f, err := os.Open(tree)
	if err != nil {
		return verity.Superblock{}, fmt.Errorf("cannot open the hash tree: %w", err)
	}
	defer f.Close()
	return verity.ReadSuperblock(f)
}

// verityTable is the target's line as the kernel documents it (device-mapper/verity.rst).
// The tree begins in the block after the superblock.
func verityTable(data, tree string, root verity.Hash, s verity.Superblock) string {
	salt := "-"
	if len(s.Salt) > 0 {
		salt = hex.EncodeToString(s.Salt)
	}
	return fmt.Sprintf("1 %s %s %d %d %d 1 sha256 %s %s 2 panic_on_corruption panic_on_error",
		data, tree, verity.Block, verity.Block, s.Size/verity.Block, root, salt)
}

// encodeTarget makes a struct dm_target_spec that covers the whole device, followed by
// its parameters, which end with a zero byte.
func encodeTarget(kind string, sectors int64, params string) []byte {
	spec := unix.DmTargetSpec{Length: uint64(sectors)}
	copy(spec.Target_type[:], kind)
	size := (unix.SizeofDmTargetSpec + len(params) + 1 + 7) &^ 7
	spec.Next = uint32(size)
	b := make([]byte, size)
	binary.Encode(b, binary.NativeEndian, spec)
	copy(b[unix.SizeofDmTargetSpec:], params)
	return b
}

// call does one ioctl on the device name. A target makes it one that loads a table.
func call(f *os.File, command uint, name string, flags uint32, target []byte) (dev uint64, err error) {
	return callWithUUID(f, command, name, "", flags, target)
}

// callWithUUID is call for DM_DEV_CREATE, the only request that takes both a name and a UUID.
func callWithUUID(f *os.File, command uint, name, uuid string, flags uint32, target []byte) (dev uint64, err error) {
	b := make([]byte, unix.SizeofDmIoctl+max(len(target), answerRoom))
	h := (*unix.DmIoctl)(unsafe.Pointer(unsafe.SliceData(b)))
	h.Version = [3]uint32{4}
	h.Data_size, h.Data_start, h.Flags = uint32(len(b)), unix.SizeofDmIoctl, flags
	copy(h.Name[:], name)
	copy(h.Uuid[:], uuid)
	if target != nil {
		h.Target_count = 1
		copy(b[unix.SizeofDmIoctl:], target)
	}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), uintptr(command), uintptr(unsafe.Pointer(h))); errno != 0 {
		return 0, errno
	}
	return h.Dev, nil
}
