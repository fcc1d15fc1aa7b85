package guestagent

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// PortPath is where udev puts the virtio port of a VM that has the guest agent enabled.
const PortPath = "/dev/virtio-ports/org.qemu.guest_agent.0"

// A Port is a virtio serial port. Reading it waits while no client is connected on the host.
type Port struct {
	*os.File
	connected bool // something was read since the last client left
}

// OpenPort opens a virtio serial port. The error wraps unix.EBUSY if another agent has it.
func OpenPort(path string) (*Port, error) {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	return &Port{File: f}, nil
}

// Read returns the sentinel when a client leaves, so that its unfinished request is discarded.
// The device reports the end of the file until the next one comes. Go's poller is edge-triggered,
// and so sleeps through that.
func (p *Port) Read(b []byte) (n int, err error) {
	raw, err := p.SyscallConn()
	if err != nil {
		return 0, err
	}
	waitErr := raw.Read(func(fd uintptr) (done bool) {
		n, err = unix.Read(int(fd), b)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return false
		case err != nil:
			n = 0
		case n > 0:
			p.connected = true
		case p.connected:
			p.connected = false
			n = copy(b, []byte{sentinel})
		default:
			return false
		}
		return true
	})
	if waitErr != nil {
		return 0, waitErr
	}
	return n, err
}
