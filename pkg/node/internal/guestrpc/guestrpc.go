// Package guestrpc reads the guestinfo settings of a VMware VM. It speaks the RPC protocol of
// VMware's guest tools over a vsock, which needs the VM's VMCI device and the module
// vmw_vsock_vmci_transport.
package guestrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A packet is its length and then fields: each has a type, an ID and a value. All numbers
// have 32 bits and are big-endian.
const (
	typeNumber = 1 // the low half, then the high half
	typeString = 2 // the length, then the bytes

	fieldKind    = 1
	fieldPayload = 2
	kindData     = 1

	maxPacket = 16 << 20
	port      = 976
	timeout   = time.Minute
)

// ErrUnavailable says that the hypervisor does not take requests.
var ErrUnavailable = errors.New("cannot read VMware's guestinfo, for which the VM needs its VMCI device")

// Dial connects to the hypervisor. Errors wrap ErrUnavailable.
func Dial() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_VSOCK, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	socket := os.NewFile(uintptr(fd), "vsock")
	// A port below 1024 shows that the caller is root, which a VM can be set to require.
	for local := uint32(1023); local > 0; local-- {
		if err := unix.Bind(fd, &unix.SockaddrVM{CID: unix.VMADDR_CID_ANY, Port: local}); !errors.Is(err, unix.EADDRINUSE) {
			break
		}
	}
	limit := unix.NsecToTimeval(timeout.Nanoseconds())
	err = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit)
	if err == nil {
		err = connect(fd)
	}
	if err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return socket, nil
}

func connect(fd int) error {
	for {
		err := unix.Connect(fd, &unix.SockaddrVM{CID: unix.VMADDR_CID_HYPERVISOR, Port: port})
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// Get returns the value of a setting such as guestinfo.userdata, or "" if the VM has none.
// Errors wrap ErrUnavailable.
func Get(conn io.ReadWriter, name string) (string, error) {
	if _, err := conn.Write(encode("info-get " + name)); err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrUnavailable, name, err)
	}
	response, err := receive(conn)
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrUnavailable, name, err)
	}
	if value, found := bytes.CutPrefix(response, []byte("1 ")); found {
		return string(bytes.TrimRight(value, "\x00")), nil
	}
	if bytes.HasPrefix(response, []byte("0 No value found")) {
		return "", nil
	}
	return "", fmt.Errorf("%w: %s: the hypervisor responds %.80q", ErrUnavailable, name, response)
}

func encode(payload string) []byte {
	var packet []byte
	const fieldsSize = 7 * 4
	for _, number := range []int{fieldsSize + len(payload), typeNumber, fieldKind, kindData, 0, typeString, fieldPayload, len(payload)} {
		packet = binary.BigEndian.AppendUint32(packet, uint32(number))
	}
	return append(packet, payload...)
}

func receive(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxPacket {
		return nil, fmt.Errorf("the response exceeds %d MiB", maxPacket>>20)
	}
	packet, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err != nil {
		return nil, err
	}
	const header = 12 // the type, the ID, and a length or the first half of a number
	for len(packet) >= header {
		kind, id, length := binary.BigEndian.Uint32(packet), binary.BigEndian.Uint32(packet[4:]), binary.BigEndian.Uint32(packet[8:])
		packet = packet[header:]
		if kind == typeNumber {
			length = 4
		}
		known := kind == typeNumber || kind == typeString
		if !known || int64(length) > int64(len(packet)) {
			break
		}
		if kind == typeString && id == fieldPayload {
			return packet[:length], nil
		}
		packet = packet[length:]
	}
	return nil, errors.New("malformed response")
}
