package dhcp

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

const classDir = "/sys/class/net"

// A Card is an Ethernet interface.
type Card struct {
	Name string
	MAC  [6]byte
}

// Cards lists the interfaces that belong to a device.
func Cards() (cards []Card) {
	devices, _ := filepath.Glob(classDir + "/*/device") // the pattern is valid
	for _, device := range devices {
		c := Card{Name: filepath.Base(filepath.Dir(device))}
		mac, err := hex.DecodeString(strings.ReplaceAll(c.attribute("address"), ":", ""))
		if err == nil && len(mac) == len(c.MAC) {
			c.MAC = [6]byte(mac)
			cards = append(cards, c)
		}
	}
	return cards
}

func (c Card) attribute(name string) string {
	text, _ := os.ReadFile(filepath.Join(classDir, c.Name, name)) // a card that is down has no carrier to read
	return strings.TrimSpace(string(text))
}

// HasLink reports whether the card is up and connected.
func (c Card) HasLink() bool { return c.attribute("carrier") == "1" }

// SetUp turns the card on or off. udev can rename only a card that is off.
func (c Card) SetUp(up bool) error {
	r, err := unix.NewIfreq(c.Name)
	if err != nil {
		return err
	}
	if err := ioctl(unix.SIOCGIFFLAGS, unsafe.Pointer(r)); err != nil {
		return fmt.Errorf("cannot read the state of %s: %w", c.Name, err)
	}
	flags := r.Uint16() &^ unix.IFF_UP
	if up {
		flags |= unix.IFF_UP
	}
	r.SetUint16(flags)
	if err := ioctl(unix.SIOCSIFFLAGS, unsafe.Pointer(r)); err != nil {
		return fmt.Errorf("cannot change the state of %s: %w", c.Name, err)
	}
	return nil
}

// Configure gives the card the address and the default route of a lease.
func (c Card) Configure(l Lease) error {
	err := c.setAddress(unix.SIOCSIFADDR, l.Address)
	if err == nil && l.Mask != (Address{}) {
		err = c.setAddress(unix.SIOCSIFNETMASK, l.Mask)
	}
	if err != nil {
		return fmt.Errorf("cannot set the address of %s: %w", c.Name, err)
	}
	if l.Router == (Address{}) {
		return nil
	}
	// Some providers' routers are outside the subnet.
	err = c.addRoute(route{destination: inet(l.Router), flags: unix.RTF_UP | unix.RTF_HOST})
	if err == nil {
		err = c.addRoute(route{destination: inet(Address{}), mask: inet(Address{}), gateway: inet(l.Router), flags: unix.RTF_UP | unix.RTF_GATEWAY})
	}
	if err != nil {
		return fmt.Errorf("cannot add a route on %s: %w", c.Name, err)
	}
	return nil
}

// Unconfigure removes the address, and with it the routes.
func (c Card) Unconfigure() error {
	if err := c.setAddress(unix.SIOCSIFADDR, Address{}); err != nil {
		return fmt.Errorf("cannot remove the address of %s: %w", c.Name, err)
	}
	return nil
}

func (c Card) setAddress(request uintptr, a Address) error {
	r, err := unix.NewIfreq(c.Name)
	if err != nil {
		return err
	}
	if err := r.SetInet4Addr(a[:]); err != nil {
		return err
	}
	return ioctl(request, unsafe.Pointer(r))
}

// A route is the kernel's struct rtentry on a 64-bit architecture.
type route struct {
	_                          uint64
	destination, gateway, mask unix.RawSockaddrInet4
	flags                      uint16
	_                          [30]byte
	device                     *byte
	_                          [24]byte
}

func inet(a Address) unix.RawSockaddrInet4 {
	return unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: a}
}

func (c Card) addRoute(r route) (err error) {
	r.device, err = unix.BytePtrFromString(c.Name)
	if err != nil {
		return err
	}
	err = ioctl(unix.SIOCADDRT, unsafe.Pointer(&r))
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

func ioctl(request uintptr, argument unsafe.Pointer) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
	if errno != 0 {
		return errno
	}
	return nil
}
