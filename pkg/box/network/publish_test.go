package network

import (
	"errors"
	"net"
	"net/netip"
	"strconv"
	"syscall"
	"testing"
)

// A port of IPv4 must not take connections of IPv6, which nothing would answer: programs try
// ::1 first when they are told localhost.
func TestReserveOneFamily(t *testing.T) {
	socket, port, err := reserve(false, netip.IPv4Unspecified(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	for host, want := range map[string]bool{"127.0.0.1": true, "::1": false} {
		conn, err := net.Dial("tcp", net.JoinHostPort(host, strconv.Itoa(int(port))))
		if takes := err == nil || errors.Is(err, syscall.ECONNRESET); takes != want {
			t.Errorf("%s takes connections: %v (%v), want %v", host, takes, err, want)
		}
		if err == nil {
			conn.Close()
		}
	}
}
