//go:build full

package tunnel

import (
	"bytes"
	"encoding/binary"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// marker is in all that the containers send.
const marker = "only-for-the-two-ends"

// A pair is the addresses of two nodes, in order.
type pair [2]string

func pairOf(a, b string) pair { return pair{min(a, b), max(a, b)} }

// A wire counts the packets on the lab's switch in which the marker can be read.
type wire struct {
	mu   sync.Mutex
	seen map[pair]int
	// addresses has those of the nodes, by the last byte of their hardware addresses.
	addresses map[byte]string
}

func watchWire(l *lab.Lab) *wire {
	everyProtocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(everyProtocol))
	l.Check(err)
	l.Check(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20))
	socket := os.NewFile(uintptr(fd), "wire")
	w := &wire{seen: map[pair]int{}, addresses: map[byte]string{}}
	for i, n := range l.Nodes {
		w.addresses[byte(i+1)] = n.Address
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		packet := make([]byte, 1<<17)
		for size, err := socket.Read(packet); err == nil; size, err = socket.Read(packet) {
			w.note(packet[:size])
		}
	})
	l.T.Cleanup(func() {
		l.Check(socket.Close())
		reading.Wait()
	})
	return w
}

// note takes an Ethernet frame. So a packet counts for two nodes whichever IP addresses it has.
func (w *wire) note(packet []byte) {
	if !bytes.Contains(packet, []byte(marker)) {
		return
	}
	source, destination := w.addresses[packet[11]], w.addresses[packet[5]]
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen[pairOf(source, destination)]++
}

func (w *wire) count(p pair) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen[p]
}
