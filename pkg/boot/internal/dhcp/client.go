package dhcp

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

const (
	serverPort, clientPort = 67, 68
	attempts               = 3
	// replyWait outlasts the 3 seconds for which dnsmasq pings an address before it offers it.
	replyWait = 4 * time.Second
)

// Acquire gets a lease on a card that is up. With httpBoot it asks as firmware does for a UEFI HTTP
// boot, so that the server names the same boot file.
func (c Card) Acquire(httpBoot bool) (Lease, error) {
	socket, err := c.listen()
	if err != nil {
		return Lease{}, fmt.Errorf("cannot open a DHCP socket on %s: %w", c.Name, err)
	}
	defer func() { _ = socket.Close() }()
	e := exchange{id: rand.Uint32(), mac: c.MAC}
	if httpBoot {
		e.identity = httpClient(arch.Host())
	}
	var lease Lease
	for range attempts {
		lease, err = e.run(socket)
		if err == nil {
			return lease, nil
		}
	}
	return Lease{}, fmt.Errorf("cannot get an address on %s: %w", c.Name, err)
}

// httpClient returns the options of the UEFI specification's section 24.7.2.
func httpClient(a arch.Arch) []byte {
	code := byte(16)
	if a == arch.ARM64 {
		code = 19
	}
	class := fmt.Appendf(nil, "HTTPClient:Arch:%05d:UNDI:003016", code)
	return appendOption(appendOption(nil, optionClass, class...), optionArch, 0, code)
}

func (c Card) listen() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BROADCAST, 1)
	if err == nil {
		err = unix.BindToDevice(fd, c.Name)
	}
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrInet4{Port: clientPort})
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), "DHCP"), nil
}

func (e exchange) run(socket *os.File) (Lease, error) {
	// A boot server beside the DHCP server makes offers without an address.
	offered, err := e.ask(socket, nil, func(l Lease) bool { return l.kind == offer && l.Address != Address{} })
	if err != nil {
		return Lease{}, err
	}
	granted, err := e.ask(socket, &offered, func(l Lease) bool {
		acknowledged := l.kind == ack && l.Address == offered.Address
		return acknowledged || l.kind == nak
	})
	if granted.kind == nak {
		return Lease{}, errors.New("the DHCP server withdrew its offer")
	}
	return granted, err
}

// ask broadcasts a request, and returns the first reply that is wanted.
func (e exchange) ask(socket *os.File, offered *Lease, wanted func(Lease) bool) (Lease, error) {
	if err := broadcast(socket, e.encode(offered)); err != nil {
		return Lease{}, err
	}
	if err := socket.SetReadDeadline(time.Now().Add(replyWait)); err != nil {
		return Lease{}, err
	}
	buffer := make([]byte, 1500)
	for {
		n, err := socket.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return Lease{}, errors.New("no DHCP server has responded")
		} else if err != nil {
			return Lease{}, err
		}
		lease, ok := e.decode(buffer[:n])
		if ok && wanted(lease) {
			return lease, nil
		}
	}
}

func broadcast(socket *os.File, message []byte) error {
	conn, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var sent error
	err = conn.Control(func(fd uintptr) {
		sent = unix.Sendto(int(fd), message, 0, &unix.SockaddrInet4{Port: serverPort, Addr: Address{255, 255, 255, 255}})
	})
	return errors.Join(err, sent)
}
