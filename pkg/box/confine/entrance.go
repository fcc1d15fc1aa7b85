package confine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/netx"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// An entrance is closed in the container's own network namespace, where all ways in meet: published ports, the proxy, other
// containers and macvlan. See docs/adr/0215-a-closed-entrance.md.

const entranceTable = "corebox-entrance"

// An Entrance says who may talk to a container. The zero value is open.
type Entrance struct {
	State entrance.State
	Own   []netip.Addr // of the containers of its application
}

// Equal reports whether two entrances have the same rules.
func (e Entrance) Equal(other Entrance) bool {
	return e.State == other.State && slices.Equal(e.Own, other.Own)
}

// WriteInside replaces the rules in a network namespace.
func (e Entrance) WriteInside(namespace *os.File) error {
	fill := e.fill
	if e.State == entrance.Open {
		fill = nil
	}
	if err := replace(entranceTable, fill, nftables.WithNetNSFd(int(namespace.Fd()))); err != nil {
		return fmt.Errorf("cannot write the nftables table %s in the container: %w", entranceTable, err)
	}
	return nil
}

// fill refuses with an error, after which the proxy tries again and other clients fail at once.
func (e Entrance) fill(w nft.Writer) {
	accept := nft.Accept()
	input := w.Filter("input", nftables.ChainHookInput, nftables.ChainPriorityFilter)
	admitted := append(passes(), nft.ArrivesThrough("lo"), nft.IsReply(), nft.Protocol(unix.IPPROTO_ICMP), nft.Protocol(unix.IPPROTO_ICMPV6))
	admitted = append(admitted, lists.Map(e.Own, nft.From)...)
	if e.State == entrance.Draining {
		admitted = append(admitted, nft.HasState(expr.CtStateBitESTABLISHED), slices.Concat(nft.Protocol(unix.IPPROTO_TCP), nft.Not(nft.IsFirstSegment())))
	}
	for _, packets := range admitted {
		w.Rule(input, packets, accept)
	}
	w.Rule(input, nft.HasState(expr.CtStateBitINVALID), nft.Drop()) // an error for a late segment might end an outgoing connection
	w.Rule(input, nft.Protocol(unix.IPPROTO_TCP), reset())
	rejectAllBut(w, input, nil)
	if e.State == entrance.Draining {
		return
	}

	// UDP has no connection that Disconnect could end, and a late response may acknowledge what the new version has written.
	output := w.Filter("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter)
	w.Rule(output, nft.LeavesThrough("lo"), accept)
	for _, address := range e.Own {
		w.Rule(output, nft.To(address), accept)
	}
	w.Rule(output, nft.Protocol(unix.IPPROTO_UDP), nft.IsReply(), nft.Drop())
}

// passes match the packets of entrance.Dialer. The offsets are those of RFC 791 and RFC 8200.
func passes() []nft.Match {
	dscp4 := nft.Network(1, 1).Masked(0xfc).Is(entrance.PassDSCP << 2)
	dscp6 := nft.Network(0, 2).Masked(0x0f, 0xc0).Is(binary.BigEndian.AppendUint16(nil, entrance.PassDSCP<<6)...)
	return []nft.Match{
		slices.Concat(nft.Family(false), nft.Network(8, 1).Is(entrance.PassTTL), dscp4),
		slices.Concat(nft.Family(true), nft.Network(7, 1).Is(entrance.PassTTL), dscp6),
	}
}

// Disconnect resets the TCP connections of all clients that a closed entrance refuses. It comes AFTER WriteInside.
// A response that is still to be sent then reaches nobody, and a client that only listens learns that it has to reconnect.
func (e Entrance) Disconnect(namespace *os.File) error {
	err := thread.Run(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		var sockets []netx.Socket
		for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
			found, err := netx.InternetSockets(unix.IPPROTO_TCP, family, ^uint32(1<<netx.TimeWait|1<<netx.Closed))
			if err != nil {
				return err
			}
			sockets = append(sockets, found...)
		}
		for _, s := range e.clientsAmong(sockets) {
			err := s.Reset()
			hasEnded := errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE)
			if err != nil && !hasEnded {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("cannot disconnect the container's clients: %w", err)
	}
	return nil
}

// clientsAmong returns the connections that outsiders have opened.
func (e Entrance) clientsAmong(sockets []netx.Socket) (clients []netx.Socket) {
	listens := map[uint16]bool{}
	for _, s := range sockets {
		if s.State == netx.Listening {
			listens[s.Local.Port()] = true
		}
	}
	for _, s := range sockets {
		peer := s.Remote.Addr().Unmap()
		isOwn := peer.IsLoopback() || slices.Contains(e.Own, peer)
		if s.State != netx.Listening && listens[s.Local.Port()] && !isOwn {
			clients = append(clients, s)
		}
	}
	return clients
}
