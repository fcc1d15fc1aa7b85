package ping

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Resolve returns the address that a name, or an address as text, stands for. network is
// ip, ip4 or ip6.
func Resolve(ctx context.Context, network, name string) (netip.Addr, error) {
	if addr, err := netip.ParseAddr(name); err == nil {
		addr = addr.Unmap()
		if network == "ip4" && !addr.Is4() || network == "ip6" && addr.Is4() {
			return addr, fmt.Errorf("it is not an IPv%s address", network[2:])
		}
		return addr, nil
	}
	// RFC 6761, section 6.4: nobody is asked for these names.
	if strings.HasSuffix("."+strings.ToLower(strings.TrimSuffix(name, ".")), ".invalid") {
		return netip.Addr{}, errors.New("no such host")
	}
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, network, name)
	var why *net.DNSError
	switch {
	case errors.As(err, &why):
		return netip.Addr{}, errors.New(why.Err)
	case errors.As(err, new(*net.AddrError)):
		return netip.Addr{}, fmt.Errorf("it has no IPv%s address", network[2:])
	case err != nil:
		return netip.Addr{}, err
	}
	return addrs[0].Unmap(), nil
}

// Source returns the address that requests to target carry, without sending anything.
// device and from may be empty; they narrow the choice. The error is the kernel's own.
func Source(target netip.Addr, device string, from netip.Addr) (netip.Addr, error) {
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		if device == "" {
			return nil
		}
		if closed := c.Control(func(fd uintptr) { err = unix.BindToDevice(int(fd), device) }); closed != nil {
			return closed
		}
		return err
	}}
	if from.IsValid() {
		dialer.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	conn, err := dialer.Dial("udp", netip.AddrPortFrom(target, 1025).String())
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return netip.Addr{}, errno
	}
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}
