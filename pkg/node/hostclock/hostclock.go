// Package hostclock answers SNTP requests (RFC 4330) with the time of a hypervisor's PTP clock, which
// systemd-timesyncd cannot read. It sets no clock. corebox-host-clock.service runs it through nodectl.
package hostclock

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// idle is how long the process stays after a request. It keeps a flood from reaching systemd's start limit.
const idle = 5 * time.Second

// A packet is the header of RFC 4330, section 4.
type packet struct {
	Flags                                   uint8 // 2 bits for a leap second, 3 for the version, 3 for the mode
	Stratum                                 uint8
	Poll, Precision                         int8
	RootDelay, RootDispersion               uint32
	ReferenceID                             [4]byte
	Reference, Originate, Receive, Transmit uint64
}

const versionMask, modeMask, clientMode, serverMode = 0x38, 0x07, 3, 4

// Serve answers on a UDP socket that has SO_TIMESTAMPNS set, until it is idle. The clock must be in UTC.
func Serve(socket *os.File, clock string) error {
	conn, err := net.FileConn(socket)
	if err != nil {
		return fmt.Errorf("cannot use the socket: %w", err)
	}
	defer func() { _ = conn.Close() }()
	udp, ok := conn.(*net.UDPConn)
	if !ok {
		return errors.New("cannot use the socket: it is not for UDP")
	}
	var failure error // does not end the process, which every further request would start again
	for {
		err := answer(udp, func() (time.Duration, error) { return offsetOf(clock) })
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if errors.As(err, new(*net.OpError)) {
			return err
		}
		failure = err
	}
	if failure != nil { // the client asks its next server, so the unit has not failed
		fmt.Fprintln(os.Stderr, "warning:", failure)
	}
	return nil
}

// answer takes one datagram. offset returns how far the host's clock is ahead of the system's.
func answer(conn *net.UDPConn, offset func() (time.Duration, error)) error {
	if err := conn.SetReadDeadline(time.Now().Add(idle)); err != nil {
		return err
	}
	data, control := make([]byte, binary.Size(packet{})), make([]byte, 64)
	size, controlSize, _, client, err := conn.ReadMsgUDP(data, control)
	if err != nil {
		return err
	}
	var request packet
	_, err = binary.Decode(data[:size], binary.BigEndian, &request)
	if err != nil || request.Flags&modeMask != clientMode {
		return nil
	}
	arrived, err := arrival(control[:controlSize])
	if err != nil {
		return err
	}
	ahead, err := offset()
	if err != nil {
		return err
	}
	const microsecond = -20 // as a power of two
	now := timestamp(time.Now().Add(ahead))
	response := packet{
		Flags: request.Flags&versionMask | serverMode, Stratum: 1, Poll: request.Poll, Precision: microsecond, ReferenceID: [4]byte{'P', 'H', 'C'},
		Reference: now, Originate: request.Transmit, Receive: timestamp(arrived.Add(ahead)), Transmit: now,
	}
	if _, err := binary.Encode(data, binary.BigEndian, response); err != nil {
		return err
	}
	_, err = conn.WriteToUDP(data, client)
	return err
}

// arrival returns the kernel's time for a datagram. Without it, the client would take half of this
// process's start for an error of its own clock.
func arrival(control []byte) (time.Time, error) {
	messages, _ := unix.ParseSocketControlMessage(control) // the kernel's are well-formed
	for _, m := range messages {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SCM_TIMESTAMPNS {
			var at unix.Timespec
			_, err := binary.Decode(m.Data, binary.NativeEndian, &at)
			return time.Unix(at.Unix()), err
		}
	}
	return time.Time{}, errors.New("the socket gives no timestamps; set Timestamping=ns")
}

// offsetOf fails for Hyper-V's clock if the host has stopped sending its time.
func offsetOf(clock string) (time.Duration, error) {
	device, err := os.Open(clock)
	if err != nil {
		return 0, fmt.Errorf("cannot read the host's clock: %w", err)
	}
	defer func() { _ = device.Close() }()
	var host unix.Timespec
	before := time.Now()
	if err := unix.ClockGettime(unix.FdToClockID(int(device.Fd())), &host); err != nil {
		return 0, fmt.Errorf("cannot read %s: %w", clock, err)
	}
	middle := before.Add(time.Since(before) / 2)
	return time.Unix(host.Unix()).Sub(middle), nil
}

// timestamp has the seconds since 1900, which wrap in 2036 as the protocol says, and 32 bits of a fraction.
func timestamp(t time.Time) uint64 {
	const secondsTo1970 = 2208988800
	return uint64(t.Unix()+secondsTo1970)<<32 | uint64(t.Nanosecond())<<32/uint64(time.Second)
}
