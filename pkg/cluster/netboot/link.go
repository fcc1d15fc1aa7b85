package netboot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// The ports that a server listens on. Firmware has no way to use other UDP ports.
const (
	PortDHCP = 67
	PortTFTP = 69
	PortPXE  = 4011
	PortHTTP = 2383
)

// A Link is the server's sockets on one network interface.
type Link struct {
	name     string
	index    int
	address  netip.Addr
	networks []netip.Prefix
	mtu      int

	dhcp, pxe, tftp *net.UDPConn
	http            net.Listener
	opened          []io.Closer
}

// Listen opens the ports on the first IPv4 address of an interface. Packets that arrive on
// other interfaces do not reach them.
func Listen(name string) (*Link, error) {
	l, err := describe(name)
	if err != nil {
		return nil, fmt.Errorf("cannot use the interface %q: %w", name, err)
	}
	err = l.open()
	if err == nil {
		return l, nil
	}
	l.Close()
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		return nil, fmt.Errorf("cannot serve on %s: %w; another DHCP or boot server runs on this host", name, err)
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		return nil, fmt.Errorf("cannot serve on %s: %w; use sudo", name, err)
	}
	return nil, fmt.Errorf("cannot serve on %s: %w", name, err)
}

func describe(name string) (*Link, error) {
	iface, err := net.InterfaceByName(name)
	if err != nil {
		return nil, errors.New("it does not exist; 'ip address' lists the interfaces")
	}
	if iface.Flags&net.FlagBroadcast == 0 {
		return nil, errors.New("it cannot receive broadcasts")
	}
	addresses, err := iface.Addrs()
	if err != nil {
		return nil, err
	}
	l := &Link{name: name, index: iface.Index, mtu: iface.MTU}
	for _, address := range addresses {
		network, err := netip.ParsePrefix(address.String())
		if err == nil && network.Addr().Is4() && network.Addr().IsGlobalUnicast() {
			l.networks = append(l.networks, network)
		}
	}
	if len(l.networks) == 0 {
		return nil, errors.New("it has no IPv4 address; for a port of a bridge or a bond, name the interface that has it")
	}
	l.address = l.networks[0].Addr()
	return l, nil
}

func (l *Link) open() (err error) {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		controlErr := raw.Control(func(fd uintptr) { err = unix.BindToDevice(int(fd), l.name) })
		return errors.Join(controlErr, err)
	}}
	for _, socket := range []struct {
		conn    **net.UDPConn
		address netip.AddrPort
	}{
		{&l.dhcp, netip.AddrPortFrom(netip.IPv4Unspecified(), PortDHCP)}, // for broadcasts
		{&l.pxe, netip.AddrPortFrom(l.address, PortPXE)},
		{&l.tftp, netip.AddrPortFrom(l.address, PortTFTP)},
	} {
		conn, err := config.ListenPacket(context.Background(), "udp4", socket.address.String())
		if err != nil {
			return err
		}
		l.opened = append(l.opened, conn)
		*socket.conn = conn.(*net.UDPConn)
	}
	l.http, err = config.Listen(context.Background(), "tcp4", net.JoinHostPort(l.address.String(), strconv.Itoa(PortHTTP)))
	if err == nil {
		l.opened = append(l.opened, l.http)
	}
	return err
}

// Address is the one that hosts are told.
func (l *Link) Address() netip.Addr { return l.address }

// Close closes the ports. It may be repeated.
func (l *Link) Close() {
	for _, socket := range l.opened {
		_ = socket.Close() // nothing is buffered
	}
}

// has reports whether a client is on the link, rather than behind a router.
func (l *Link) has(client netip.Addr) bool {
	return slices.ContainsFunc(l.networks, func(network netip.Prefix) bool { return network.Contains(client.Unmap()) })
}

// check fails once the sockets can no longer receive anything.
func (l *Link) check() error {
	iface, err := net.InterfaceByName(l.name)
	if err != nil || iface.Index != l.index {
		return fmt.Errorf("cannot serve on %s any longer: the interface was removed", l.name)
	}
	addresses, err := iface.Addrs()
	kept := slices.ContainsFunc(addresses, func(a net.Addr) bool { return a.String() == l.networks[0].String() })
	if err == nil && !kept {
		return fmt.Errorf("cannot serve on %s any longer: it has lost the address %s", l.name, l.address)
	}
	return nil
}
