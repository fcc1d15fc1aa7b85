package fence

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// floating keeps the addresses of a lock on this node. Each has a lifetime that ends with the term,
// so the kernel removes it even if the guard cannot.
type floating struct {
	now  func() time.Duration
	lock lockfile.Lock
	log  *logrus.Entry

	until         time.Duration // the lifetime that was last set
	complaint     string        // the last one logged
	announcements int
	announceAt    time.Duration
}

// hostAddress has the prefix of a single host, so it is never a source address. IPv6 also needs it deprecated.
func hostAddress(address netip.Addr, lifetime time.Duration) *netlink.Addr {
	seconds := max(int(lifetime/time.Second), 1)
	a := &netlink.Addr{IPNet: &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(address.BitLen(), address.BitLen())}, ValidLft: seconds}
	if address.Is4() {
		a.PreferedLft = seconds
	} else {
		a.Flags = unix.IFA_F_NODAD
	}
	return a
}

// linkFor returns the interface whose subnet has the address.
func linkFor(address netip.Addr) (netlink.Link, error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("cannot list the addresses: %w", err)
	}
	routes, _ := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Gw: address.AsSlice()}, netlink.RT_FILTER_GW) // it only catches a mistake
	if len(routes) > 0 {
		return nil, fmt.Errorf("the floating address %s is that of a router", address)
	}
	index := 0
	for _, a := range all {
		ones, bits := a.Mask.Size()
		isSame := a.IP.Equal(address.AsSlice())
		isFloating := ones == bits && a.Flags&unix.IFA_F_PERMANENT == 0
		switch {
		case isSame && !isFloating:
			return nil, fmt.Errorf("the floating address %s is one of this node's own", address)
		case !isSame && a.Contains(address.AsSlice()):
			index = a.LinkIndex
		}
	}
	if index == 0 {
		return nil, fmt.Errorf("the floating address %s is in no subnet of this node", address)
	}
	return netlink.LinkByIndex(index)
}

// CheckAddresses says why this node could not carry the addresses of a lock.
func CheckAddresses(lock lockfile.Lock) error {
	for _, address := range lock.Addresses {
		if _, err := linkFor(address); err != nil {
			return err
		}
	}
	return nil
}

// keep adds the addresses, or extends their lifetime to that of a term.
func (f *floating) keep(term Term) {
	if term.killAt() == f.until {
		return
	}
	f.until = term.killAt()
	for _, address := range f.lock.Addresses {
		link, err := linkFor(address)
		if err == nil {
			err = netlink.AddrReplace(link, hostAddress(address, f.until-f.now()))
		}
		f.complain("cannot add a floating address", err)
	}
}

// announce tells the neighbors three times at first, and then twice a minute for those that were cut off.
func (f *floating) announce() {
	if f.now() < f.announceAt {
		return
	}
	f.announcements++
	pause := 30 * time.Second
	if f.announcements < 3 {
		pause = time.Second
	}
	f.announceAt = f.now() + pause
	for _, address := range f.lock.Addresses {
		link, err := linkFor(address)
		if err == nil {
			err = tellNeighbors(link.Attrs(), address)
		}
		f.complain("cannot announce a floating address", err)
	}
}

func (f *floating) complain(what string, err error) {
	if err != nil && err.Error() != f.complaint {
		f.complaint = err.Error()
		f.log.WithError(err).Warn(what)
	}
}

// remove takes the addresses off whichever interface has them.
func (f *floating) remove() error {
	if len(f.lock.Addresses) == 0 {
		return nil
	}
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("cannot list the addresses: %w", err)
	}
	for _, address := range f.lock.Addresses {
		ours := hostAddress(address, 0)
		for _, a := range all {
			if !a.Equal(*ours) || a.Flags&unix.IFA_F_PERMANENT != 0 {
				continue
			}
			err := netlink.AddrDel(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: a.LinkIndex}}, ours)
			if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
				return fmt.Errorf("cannot remove %s: %w", address, err)
			}
		}
	}
	return nil
}
