package network

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"
)

func TestReservedPortResetsItsClients(t *testing.T) {
	loopback := netip.MustParseAddr("127.0.0.1")
	socket, port, err := reserve(false, loopback, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	conn, err := net.Dial("tcp", netip.AddrPortFrom(loopback, port).String())
	if err == nil { // the reset may come before the dial returns
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, err = conn.Read(make([]byte, 1))
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}
