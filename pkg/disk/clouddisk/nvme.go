//go:build !client

package clouddisk

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// An adminCommand is struct nvme_admin_cmd of linux/nvme_ioctl.h.
type adminCommand struct {
	opcode    uint8
	_         [3]byte
	namespace uint32
	_         [2]uint64
	data      unsafe.Pointer
	_         uint32
	dataSize  uint32
	structure uint32 // dword 10
	_         [7]uint32
}

// Device returns the Identify of an NVMe block device.
func Device(path string) Identify {
	const adminIoctl, identifyOpcode, ofController = 0xc0484e41, 6, 1
	return func(namespace uint32) ([]byte, error) {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		data := make([]byte, 4096)
		command := adminCommand{opcode: identifyOpcode, namespace: namespace, data: unsafe.Pointer(&data[0]), dataSize: uint32(len(data))}
		if namespace == 0 {
			command.structure = ofController
		}
		status, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), adminIoctl, uintptr(unsafe.Pointer(&command)))
		runtime.KeepAlive(data)
		if errno != 0 {
			return nil, fmt.Errorf("cannot identify %s: %w", path, errno)
		}
		if status != 0 {
			return nil, fmt.Errorf("cannot identify %s: NVMe status %#x", path, status)
		}
		return data, nil
	}
}
