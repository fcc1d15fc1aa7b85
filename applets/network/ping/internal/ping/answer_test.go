package ping

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func extendedError(errno unix.Errno, origin, kind, code byte, info uint32, offender ...byte) []byte {
	b := binary.NativeEndian.AppendUint32(nil, uint32(errno))
	b = append(b, origin, kind, code, 0)
	b = binary.NativeEndian.AppendUint32(b, info)
	return append(append(b, 0, 0, 0, 0), offender...)
}

func TestFailure(t *testing.T) {
	v4 := []byte{2, 0, 0, 0, 192, 0, 2, 1, 0, 0, 0, 0, 0, 0, 0, 0}
	v6 := append([]byte{10, 0, 0, 0, 0, 0, 0, 0, 0x20, 1, 0xd, 0xb8}, make([]byte, 16)...)
	for _, test := range []struct {
		in        []byte
		from, why string
	}{
		{extendedError(unix.EHOSTUNREACH, unix.SO_EE_ORIGIN_ICMP, 3, 1, 0, v4...), "192.0.2.1", "Destination Host Unreachable"},
		{extendedError(unix.EHOSTUNREACH, unix.SO_EE_ORIGIN_ICMP, 3, 13, 0, v4...), "192.0.2.1", "Packet filtered"},
		{extendedError(unix.EHOSTUNREACH, unix.SO_EE_ORIGIN_ICMP, 3, 99, 0, v4...), "192.0.2.1", "Destination Unreachable, Bad Code: 99"},
		{extendedError(unix.EHOSTUNREACH, unix.SO_EE_ORIGIN_ICMP, 11, 0, 0, v4...), "192.0.2.1", "Time to live exceeded"},
		{extendedError(unix.EHOSTUNREACH, unix.SO_EE_ORIGIN_ICMP6, 1, 3, 0, v6...), "2001:db8::", "Destination unreachable: Address unreachable"},
		{extendedError(unix.EHOSTUNREACH, unix.SO_EE_ORIGIN_ICMP6, 3, 0, 0, v6...), "2001:db8::", "Time exceeded: Hop limit"},
		{extendedError(unix.EMSGSIZE, unix.SO_EE_ORIGIN_ICMP, 3, 4, 1400, v4...), "192.0.2.1", "Packet too big: mtu=1400"},
		{extendedError(unix.EPROTO, unix.SO_EE_ORIGIN_ICMP, 12, 0, 0, v4...), "192.0.2.1", "Error: protocol error (ICMP type 12, code 0)"},
		{[]byte{1, 2, 3}, "", ""},
	} {
		if from, why := failure(test.in); from != test.from || why != test.why {
			t.Errorf("%x: %q %q, want %q %q", test.in, from, why, test.from, test.why)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	reply, err := (&icmp.Message{Type: ipv4.ICMPTypeEchoReply, Body: &icmp.Echo{ID: 7, Seq: 9, Data: []byte("data")}}).Marshal(nil)
	if err != nil {
		f.Fatal(err)
	}
	header := append([]byte{0x45}, make([]byte, 19)...)
	f.Add(reply, []byte{}, false, false, false)
	f.Add(append(header, reply...), []byte{}, true, false, false)
	f.Add(reply[:5], []byte{1}, false, true, true)
	f.Add([]byte{0x4f, 0}, []byte{}, true, false, false)
	f.Fuzz(func(t *testing.T, packet, control []byte, raw, v6, failed bool) {
		id := -1
		if raw {
			id = 7
		}
		failure(control)
		a, ok := received{packet: packet, control: control, failed: failed}.answer(v6, id)
		if ok && (a.Size < 8 || a.Size > len(packet) || failed != (a.Err != "")) {
			t.Errorf("%+v of %d bytes", a, len(packet))
		}
	})
}

// A router is played on loopback: it says that a request went through too many of them.
func TestErrorFromTheNetwork(t *testing.T) {
	need.Root(t)
	loopback := netip.MustParseAddr("127.0.0.1")
	s, err := Open(loopback, Options{From: loopback})
	if err != nil {
		t.Fatal(err)
	}
	defer s.file.Close()
	id := s.id
	if id < 0 {
		s.raw.Control(func(fd uintptr) {
			name, err := unix.Getsockname(int(fd))
			if err != nil {
				t.Error(err)
				return
			}
			id = name.(*unix.SockaddrInet4).Port
		})
	}
	request, err := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: id, Seq: 5}}).Marshal(nil)
	if err != nil {
		t.Fatal(err)
	}
	header := []byte{0x45, 0, 0, 28, 0, 0, 0, 0, 1, unix.IPPROTO_ICMP, 0, 0, 127, 0, 0, 1, 127, 0, 0, 1}
	message, err := (&icmp.Message{Type: ipv4.ICMPTypeTimeExceeded, Body: &icmp.TimeExceeded{Data: append(header, request...)}}).Marshal(nil)
	if err != nil {
		t.Fatal(err)
	}
	router, err := icmp.ListenPacket("ip4:icmp", "127.0.0.3")
	if err != nil {
		t.Fatal(err)
	}
	defer router.Close()
	if _, err := router.WriteTo(message, &net.IPAddr{IP: loopback.AsSlice()}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	answers := make(chan Answer)
	go s.receive(ctx, answers)
	select {
	case a := <-answers:
		if a.From != "127.0.0.3" || a.Seq != 5 || a.Err != "Time to live exceeded" {
			t.Errorf("%+v", a)
		}
	case <-ctx.Done():
		t.Error("the error did not come")
	}
}
