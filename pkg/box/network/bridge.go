package network

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
)

// optionKeep marks a network whose bridge the machine had before, and keeps afterwards.
const optionKeep = "io.corebox.bridge.keep"

// makeBridge makes a network's bridge, or mends one that is there.
func makeBridge(name string, gateways []netip.Prefix, mtu int, ipv6 bool) error {
	attributes := netlink.NewLinkAttrs()
	attributes.Name, attributes.MTU = name, mtu
	attributes.Group = hostnet.ContainerGroup
	attributes.HardwareAddr = randomMAC() // or it would change with the containers, unknown to those that stay
	if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attributes}); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("cannot create the bridge %s: %w", name, err)
	}
	link, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("cannot find the bridge %s: %w", name, err)
	}
	if link.Type() != "bridge" {
		return wrong("existing interface %s is not a bridge", name)
	}
	if !ipv6 { // or containers would reach the host by its link-local address
		err := os.WriteFile("/proc/sys/net/ipv6/conf/"+name+"/disable_ipv6", []byte("1"), 0)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("cannot disable IPv6 on the bridge %s: %w", name, err)
		}
	}
	for _, gateway := range gateways {
		address := &netlink.Addr{IPNet: ipNet(gateway)}
		if gateway.Addr().Is6() {
			address.Flags = unix.IFA_F_NODAD
		}
		if err := netlink.AddrReplace(link, address); err != nil {
			return fmt.Errorf("cannot assign %s to the bridge %s: %w", gateway, name, err)
		}
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("cannot bring up the bridge %s: %w", name, err)
	}
	return nil
}

// ignoreAdvertisements keeps a container from making itself the host's IPv6 router
// (CVE-2020-13401).
func ignoreAdvertisements(bridge string) error {
	err := os.WriteFile("/proc/sys/net/ipv6/conf/"+bridge+"/accept_ra", []byte("0"), 0)
	if errors.Is(err, os.ErrNotExist) { // a kernel without IPv6
		return nil
	}
	return err
}

// addressesOf returns the addresses of a device with their subnets, if it exists.
func addressesOf(name string) (all []netip.Prefix) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil
	}
	addresses, _ := netlink.AddrList(link, netlink.FAMILY_ALL) // an interrupted dump still returns what it got
	for _, a := range addresses {
		address, _ := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		all = append(all, netip.PrefixFrom(address.Unmap(), bits))
	}
	return all
}

func deviceExists(name string) bool {
	_, err := netlink.LinkByName(name)
	return err == nil
}

// hasPorts reports whether anything is attached to a bridge.
func hasPorts(bridge netlink.Link) bool {
	links, err := netlink.LinkList()
	return err != nil || slices.ContainsFunc(links, func(l netlink.Link) bool { return l.Attrs().MasterIndex == bridge.Attrs().Index })
}

func randomMAC() net.HardwareAddr {
	mac := make(net.HardwareAddr, 6)
	rand.Read(mac)
	mac[0] = mac[0]&^1 | 2 // one machine's, given by hand (IEEE 802)
	return mac
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
