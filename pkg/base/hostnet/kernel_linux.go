package hostnet

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// ContainerGroup is the link group that boxd gives the bridges that it creates. Their names
// would not do: users choose some, and a host's own bridge may be called br-lan.
const ContainerGroup = 0x626f78

// links are the node's interfaces, without boxd's bridges.
type links struct {
	Network
	indexes    []uint32       // of Interfaces
	containers []netip.Prefix // the subnets of boxd's bridges
}

// Read returns the interfaces and the nodes.
func Read(root string) (*Network, error) {
	l, err := readLinks(root)
	return &l.Network, err
}

// Surroundings is Read with the gateways, resolvers and SSH clients.
func Surroundings(root string) (*Network, error) {
	l, err := readLinks(root)
	if err != nil {
		return nil, err
	}
	if l.Gateways, err = readGateways(); err != nil {
		return nil, err
	}
	for _, login := range Logins(root) {
		l.Clients = append(l.Clients, login.From.Addr())
	}
	l.Gateways, l.Clients = slices.DeleteFunc(l.Gateways, l.isContainer), slices.DeleteFunc(l.Clients, l.isContainer)
	text, _ := os.ReadFile(filepath.Join(root, "etc/resolv.conf")) // a host may have no resolver
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "nameserver" {
			if address, err := netip.ParseAddr(words[1]); err == nil {
				l.Resolvers = append(l.Resolvers, address.Unmap().WithZone(""))
			}
		}
	}
	return &l.Network, nil
}

func (l links) isContainer(address netip.Addr) bool {
	return slices.ContainsFunc(l.containers, func(p netip.Prefix) bool { return p.Contains(address) })
}

// The messages are described in rtnetlink(7).
func readLinks(root string) (l links, err error) {
	l.Nodes = AllNodes(root)
	var bridges []uint32
	err = dump(unix.RTM_GETLINK, unix.SizeofIfInfomsg, func(header []byte, a attributes) {
		index, flags := number(header[4:]), number(header[8:])
		if number(a[unix.IFLA_GROUP]) == ContainerGroup {
			bridges = append(bridges, index)
			return
		}
		isDummy := unix.ByteSliceToString(parseAttributes(a[unix.IFLA_LINKINFO])[unix.IFLA_INFO_KIND]) == "dummy"
		l.indexes = append(l.indexes, index)
		l.Interfaces = append(l.Interfaces, Interface{Name: unix.ByteSliceToString(a[unix.IFLA_IFNAME]), IsLocal: isDummy || flags&unix.IFF_LOOPBACK != 0})
	})
	if err != nil {
		return l, fmt.Errorf("cannot list the network interfaces: %w", err)
	}
	err = dump(unix.RTM_GETADDR, unix.SizeofIfAddrmsg, func(header []byte, a attributes) {
		bits, index := int(header[1]), number(header[4:])
		address, ok := netip.AddrFromSlice(a[unix.IFA_LOCAL])
		if !ok { // without a peer, IPv6 has only this
			address, ok = netip.AddrFromSlice(a[unix.IFA_ADDRESS])
		}
		if !ok || address.IsLoopback() || address.Is6() && address.IsLinkLocalUnicast() {
			return
		}
		if at := slices.Index(l.indexes, index); at >= 0 {
			l.Interfaces[at].Addresses = append(l.Interfaces[at].Addresses, netip.PrefixFrom(address, bits))
		} else if slices.Contains(bridges, index) {
			l.containers = append(l.containers, netip.PrefixFrom(address, bits))
		}
	})
	if err != nil {
		return l, fmt.Errorf("cannot list the node's addresses: %w", err)
	}
	return l, nil
}

// readGateways returns the next hops of the routes in all tables.
func readGateways() (all []netip.Addr, err error) {
	add := func(a attributes) {
		via := a[unix.RTA_VIA]
		for _, bytes := range [][]byte{a[unix.RTA_GATEWAY], via[min(2, len(via)):]} { // via begins with the family
			if address, ok := netip.AddrFromSlice(bytes); ok && !slices.Contains(all, address) {
				all = append(all, address)
			}
		}
	}
	err = dump(unix.RTM_GETROUTE, unix.SizeofRtMsg, func(_ []byte, a attributes) {
		add(a)
		for _, hop := range split(a[unix.RTA_MULTIPATH], unix.SizeofRtNexthop) {
			add(parseAttributes(hop[unix.SizeofRtNexthop:]))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the routes: %w", err)
	}
	return all, nil
}

type attributes map[uint16][]byte

func dump(request, headerSize int, each func(header []byte, a attributes)) error {
	data, err := syscall.NetlinkRIB(request, unix.AF_UNSPEC)
	if err != nil {
		return err
	}
	messages, err := syscall.ParseNetlinkMessage(data)
	for _, m := range messages {
		if m.Header.Type != unix.NLMSG_DONE && len(m.Data) >= headerSize {
			each(m.Data[:headerSize], parseAttributes(m.Data[headerSize:]))
		}
	}
	return err
}

func parseAttributes(data []byte) attributes {
	all := attributes{}
	for _, a := range split(data, unix.SizeofRtAttr) {
		all[binary.NativeEndian.Uint16(a[2:])&^unix.NLA_F_NESTED] = a[unix.SizeofRtAttr:]
	}
	return all
}

// split returns records that begin with their length, and are aligned to four bytes.
func split(data []byte, headerSize int) (records [][]byte) {
	for len(data) >= headerSize {
		size := int(binary.NativeEndian.Uint16(data))
		if size < headerSize || size > len(data) {
			break
		}
		records = append(records, data[:size])
		data = data[min((size+3)&^3, len(data)):]
	}
	return records
}

// number returns 0 for a missing attribute.
func number(data []byte) uint32 {
	if len(data) < 4 {
		return 0
	}
	return binary.NativeEndian.Uint32(data)
}
