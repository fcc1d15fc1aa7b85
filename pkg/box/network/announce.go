package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// An announcer tells the host and the containers on a bridge which MAC address an IP address has
// now. They may remember that of the last container with the address.
//
// It sends before the container starts, and so from the bridge, because a new port drops frames until
// the kernel has enabled it. The advertiser follows up.
type announcer struct {
	socket int // 0 until it is needed. It stays open: closing one takes tens of milliseconds

	ports map[netip.Addr]string // the bridge port that had an address last
}

// evict silences the last container with an address. Its network namespace stays for as long as
// one of its sockets does, and would go on claiming the address.
func (a *announcer) evict(address netip.Addr, port string) {
	if a.ports == nil {
		a.ports = map[netip.Addr]string{}
	}
	last := a.ports[address]
	a.ports[address] = port
	if last == "" {
		return
	}
	if link, err := netlink.LinkByName(last); err == nil {
		_ = netlink.LinkSetDown(link) // fails if it has gone meanwhile
	}
}

// announce only updates the host if silent is set.
func (a *announcer) announce(p *plug, silent bool) error {
	link, err := netlink.LinkByName(p.parent)
	if err != nil {
		return err
	}
	if a.socket == 0 {
		a.socket, err = packetSocket()
		if err != nil {
			return err
		}
	}
	for _, prefix := range p.addresses {
		address := prefix.Addr()
		if !address.IsLinkLocalUnicast() { // users choose those, and a running container may have the same
			a.evict(address, p.port)
		}
		err := netlink.NeighDel(&netlink.Neigh{LinkIndex: link.Attrs().Index, IP: address.AsSlice()})
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("cannot delete the host's neighbour entry for %s: %w", address, err)
		}
		if silent || p.isolated { // the neighbours of an isolated one must keep the host's MAC address for it; see links.go
			continue
		}
		if err := sendAnnouncement(a.socket, link, p.mac, address); err != nil {
			return err
		}
	}
	return nil
}

// packetSocket returns one that receives nothing.
func packetSocket() (int, error) {
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, fmt.Errorf("cannot open a packet socket: %w", err)
	}
	return socket, nil
}

func sendAnnouncement(socket int, from netlink.Link, mac net.HardwareAddr, address netip.Addr) error {
	to := &unix.SockaddrLinklayer{Ifindex: from.Attrs().Index, Halen: 6}
	var packet []byte
	if address.Is4() {
		to.Protocol, to.Addr = networkOrder(unix.ETH_P_ARP), [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
		packet = arpAnnouncement(mac, address)
	} else {
		to.Protocol, to.Addr = networkOrder(unix.ETH_P_IPV6), [8]byte{0x33, 0x33, 0, 0, 0, 1}
		packet = neighbourAdvertisement(mac, address)
	}
	if err := unix.Sendto(socket, packet, 0, to); err != nil {
		return fmt.Errorf("cannot announce %s: %w", address, err)
	}
	return nil
}

func (a *announcer) close() {
	if a.socket != 0 {
		_ = unix.Close(a.socket)
		a.socket = 0
	}
}

func networkOrder(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}

// arpAnnouncement is a request from an address for itself (RFC 5227, section 2.3).
func arpAnnouncement(mac net.HardwareAddr, address netip.Addr) []byte {
	header := []byte{0, 1, 8, 0, 6, 4, 0, 1} // Ethernet, IPv4, their lengths, request
	return slices.Concat(header, []byte(mac), address.AsSlice(), make([]byte, 6), address.AsSlice())
}

// neighbourAdvertisement is an unsolicited one to all nodes (RFC 4861, sections 4.4 and 7.2.6),
// with its IPv6 header.
func neighbourAdvertisement(mac net.HardwareAddr, address netip.Addr) []byte {
	const advertisement, override, targetOption, hopLimit = 136, 0x20, 2, 255
	message := slices.Concat([]byte{advertisement, 0, 0, 0, override, 0, 0, 0}, address.AsSlice(), []byte{targetOption, 1}, []byte(mac))
	ends := slices.Concat(address.AsSlice(), netip.IPv6LinkLocalAllNodes().AsSlice())
	length := byte(len(message))

	var sum uint32 // over the pseudo-header and the message (RFC 4443, section 2.3)
	for word := range slices.Chunk(slices.Concat(ends, []byte{0, length, 0, unix.IPPROTO_ICMPV6}, message), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	binary.BigEndian.PutUint16(message[2:], ^uint16(sum))

	return slices.Concat([]byte{6 << 4, 0, 0, 0, 0, length, unix.IPPROTO_ICMPV6, hopLimit}, ends, message)
}
