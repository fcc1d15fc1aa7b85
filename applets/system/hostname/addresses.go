package hostname

import (
	"net/netip"
	"syscall"
	"unsafe"
)

// addressesOf asks the kernel for all addresses, over netlink: package net would cost
// every small tool its start-up. Those of the loopback device and of one link are not
// reached from elsewhere.
func addressesOf() ([]string, error) {
	answer, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, syscall.AF_UNSPEC)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseNetlinkMessage(answer)
	if err != nil {
		return nil, err
	}
	var all []string
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		about := (*syscall.IfAddrmsg)(unsafe.Pointer(&m.Data[0]))
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil {
			return nil, err
		}
		for _, a := range attributes {
			// IPv4 has the local address apart from that of the other end.
			own := about.Family == syscall.AF_INET && a.Attr.Type == syscall.IFA_LOCAL ||
				about.Family == syscall.AF_INET6 && a.Attr.Type == syscall.IFA_ADDRESS
			address, ok := netip.AddrFromSlice(a.Value)
			if own && ok && address.IsGlobalUnicast() {
				all = append(all, address.String())
			}
		}
	}
	return all, nil
}
