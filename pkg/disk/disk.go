// Package disk opens whole disks and tells the kernel what changed in their partition
// tables. init and the installer use it. What is on a disk is known by the packages below
// this one; which disks there are, by package block.
package disk

import (
	"fmt"
	"os"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
)

// A Disk is an open block device that may have partitions.
type Disk struct {
	*os.File
	Size   int64 // in bytes
	Sector int   // bytes in a logical sector
}

// Open opens a disk, with os.O_RDONLY or os.O_RDWR.
func Open(path string, flag int) (*Disk, error) {
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return nil, err
	}
	d := &Disk{File: f}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), unix.BLKGETSIZE64, uintptr(unsafe.Pointer(&d.Size))); errno != 0 {
		f.Close()
		return nil, fmt.Errorf("cannot get the size of %s: %w", path, errno)
	}
	if d.Sector, err = unix.IoctlGetInt(int(f.Fd()), unix.BLKSSZGET); err != nil {
		f.Close()
		return nil, fmt.Errorf("cannot get the sector size of %s: %w", path, err)
	}
	return d, nil
}

// Table reads the partition table.
func (d *Disk) Table() (*gpt.Table, error) { return gpt.Read(d, d.Size, d.Sector) }

// Reread makes the kernel read the partition table again. It fails while a partition is
// in use; Resize does not.
func (d *Disk) Reread() error {
	if err := unix.IoctlSetInt(int(d.Fd()), unix.BLKRRPART, 0); err != nil {
		return fmt.Errorf("cannot reread the partition table of %s: %w", d.Name(), err)
	}
	return nil
}

// Resize tells the kernel the new size of one partition, which may be in use.
func (d *Disk) Resize(p gpt.Partition) error { return d.tell(unix.BLKPG_RESIZE_PARTITION, "resize", p) }

// Add tells the kernel of a new partition, while others may be in use.
func (d *Disk) Add(p gpt.Partition) error { return d.tell(unix.BLKPG_ADD_PARTITION, "add", p) }

// Remove makes the kernel forget a partition, while others may be in use.
func (d *Disk) Remove(p gpt.Partition) error { return d.tell(unix.BLKPG_DEL_PARTITION, "remove", p) }

func (d *Disk) tell(operation int32, verb string, p gpt.Partition) error {
	part := unix.BlkpgPartition{Start: p.Start, Length: p.Size, Pno: int32(p.Number)}
	arg := unix.BlkpgIoctlArg{Op: operation, Datalen: int32(unsafe.Sizeof(part)), Data: (*byte)(unsafe.Pointer(&part))}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, d.Fd(), unix.BLKPG, uintptr(unsafe.Pointer(&arg))); errno != 0 {
		return fmt.Errorf("cannot %s partition %d of %s in the kernel: %w", verb, p.Number, d.Name(), errno)
	}
	return nil
}

// Partition returns the path of a disk's partition: /dev/vda1, /dev/nvme0n1p1.
func Partition(disk string, number int) string {
	if last := disk[len(disk)-1]; '0' <= last && last <= '9' {
		disk += "p"
	}
	return disk + strconv.Itoa(number)
}
