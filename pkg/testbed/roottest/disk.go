package roottest

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const blockClass = "/sys/class/block/"

// AddDevice adds a block device to /sys, and returns the regular file that stands for it in /dev.
// The devices are numbered 8:1, 8:2 and so on.
func (r *Root) AddDevice(name string, size int64) *os.File {
	r.devices++
	r.SetAttribute(name, "dev", fmt.Sprint("8:", r.devices))
	r.SetAttribute(name, "size", fmt.Sprint(size/512))
	return r.Sparse("/dev/"+name, size)
}

// AddLoopDevice is AddDevice with a loop device in /dev. It skips the test on a host without them.
func (r *Root) AddLoopDevice(name string, size int64) *os.File {
	r.t.Helper()
	r.AddDevice(name, size)
	path := "/dev/" + name
	var loop *os.File
	var err error
	r.OnHost(func() {
		config := unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_PARTSCAN}}
		loop, err = mount.AttachLoop("", r.Dir+path, config)
	})
	if err != nil {
		need.Missing(r.t, "loop devices ("+err.Error()+")")
	}
	r.t.Cleanup(func() { _ = loop.Close() })
	var stat unix.Stat_t
	r.must(unix.Fstat(int(loop.Fd()), &stat))
	r.Remove(path)
	r.must(unix.Mknod(path, unix.S_IFBLK|0o600, int(stat.Rdev)))
	return loop
}

// AddBusyDevice is AddLoopDevice for a device that is in use, as if it were mounted. It returns the path.
func (r *Root) AddBusyDevice(name string, size int64) string {
	r.AddLoopDevice(name, size)
	holder, err := os.OpenFile("/dev/"+name, os.O_RDONLY|unix.O_EXCL, 0)
	r.must(err)
	r.t.Cleanup(func() { _ = holder.Close() })
	return holder.Name()
}

// AddPartition is AddDevice for a partition. Its file shares no data with that of its disk.
func (r *Root) AddPartition(parent string, number int, size int64) *os.File {
	name := disk.Partition(parent, number)
	r.Mkdir(blockClass + parent + "/" + name)
	r.Symlink(parent+"/"+name, blockClass+name)
	r.SetAttribute(name, "partition", fmt.Sprint(number))
	return r.AddDevice(name, size)
}

// SetAttribute writes a file of a block device in /sys.
func (r *Root) SetAttribute(device, attribute, value string) {
	r.Write(blockClass+device+"/"+attribute, value+"\n")
}

// OpenDisk stands in for disk.Open. It also opens a regular file as a disk with sectors of 512 bytes.
func OpenDisk(path string, flag int) (*disk.Disk, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return disk.Open(path, flag)
	}
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return nil, err
	}
	return &disk.Disk{File: f, Size: info.Size(), Sector: 512}, nil
}
