package engine_test

import (
	"bytes"
	"encoding/binary"
	"net"
	"os"
	"testing"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// listenARP receives the ARP packets that arrive at an interface, but not those that the host sends.
func listenARP(t *testing.T, name string) *os.File {
	device, err := net.InterfaceByName(name)
	require.NoError(t, err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	require.NoError(t, err)
	socket := os.NewFile(uintptr(fd), name)
	t.Cleanup(func() { require.NoError(t, socket.Close()) })
	arp := binary.NativeEndian.Uint16([]byte{8, 6})
	require.NoError(t, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: arp, Ifindex: device.Index}))
	require.NoError(t, socket.SetReadDeadline(time.Now().Add(time.Minute)))
	return socket
}

func TestContainersAnnounceThemselves(t *testing.T) {
	const count, interval = "com.docker.network.advertise_addr_nmsgs", "com.docker.network.advertise_addr_ms"
	d := newDaemon(t, enginetest.Config(t))
	d.network(network.CreateRequest{Name: "lan", Options: map[string]string{bridgeOption + "name": "br-arp", count: "2", interval: "100"}})
	socket := listenARP(t, "br-arp")
	s := peerOn(t, d.Engine, "lan", nil).on("lan")
	expect := func() {
		packet := make([]byte, 100)
		for !bytes.Contains(packet, append(bytes.Clone(s.MacAddress), s.IPAddress.AsSlice()...)) {
			_, err := socket.Read(packet)
			require.NoError(t, err)
		}
	}
	expect()
	expect()
	d.restart()
	expect()

	for option, values := range map[string][]string{count: {"", "-1", "4", "few"}, interval: {"", "99", "2001", "1s"}} {
		for _, value := range values {
			_, err := d.Networks.Create(network.CreateRequest{Name: "bad", Options: map[string]string{option: value}})
			require.ErrorContains(t, err, option, value)
		}
	}
}
