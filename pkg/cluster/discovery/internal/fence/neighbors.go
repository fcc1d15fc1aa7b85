package fence

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// tellNeighbors makes the hosts on a link replace the hardware address that they have for an IP address.
func tellNeighbors(link *netlink.LinkAttrs, address netip.Addr) error {
	if len(link.HardwareAddr) != 6 {
		return nil // a tunnel has no neighbors
	}
	if address.Is4() {
		return announceARP(link, address)
	}
	return advertiseNeighbor(link, address)
}

// announceARP sends a request for the address from the address (RFC 5227, section 2.3).
func announceARP(link *netlink.LinkAttrs, address netip.Addr) error {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }() // Sendto has the result
	ethernetIPv4Request := []byte{0, 1, 8, 0, 6, 4, 0, 1}
	packet := slices.Concat(ethernetIPv4Request, link.HardwareAddr, address.AsSlice(), make([]byte, 6), address.AsSlice())
	return unix.Sendto(fd, packet, 0, &unix.SockaddrLinklayer{
		Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP)),
		Ifindex:  link.Index, Halen: 6, Addr: [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
	})
}

// advertiseNeighbor sends an unsolicited advertisement to all nodes (RFC 4861, section 7.2.6).
func advertiseNeighbor(link *netlink.LinkAttrs, address netip.Addr) error {
	const (
		advertisement = 136
		override      = 0x20
		targetOption  = 2
		hopLimit      = 255 // receivers drop any other
	)
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_ICMPV6)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }() // Sendto has the result
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, hopLimit); err != nil {
		return err
	}
	header := []byte{advertisement, 0, 0, 0, override, 0, 0, 0} // the kernel fills in the checksum
	packet := slices.Concat(header, address.AsSlice(), []byte{targetOption, 1}, link.HardwareAddr)
	return unix.Sendto(fd, packet, 0, &unix.SockaddrInet6{Addr: netip.IPv6LinkLocalAllNodes().As16(), ZoneId: uint32(link.Index)})
}
