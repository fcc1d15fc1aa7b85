package probe

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/box/entrance"
)

// tracked is somewhat longer than the kernel remembers a closed connection.
const tracked = 150 * time.Second

type source struct {
	address netip.AddrPort
	at      time.Time
}

// sources are the local ends of this process's recent checks, oldest first.
var sources struct {
	sync.Mutex
	recent []source
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := entrance.Dialer(0).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	local, _ := netip.ParseAddrPort(conn.LocalAddr().String()) // it is TCP
	sources.Lock()
	defer sources.Unlock()
	now := time.Now()
	sources.recent = append(sources.recent, source{local, now})
	for now.Sub(sources.recent[0].at) > tracked {
		sources.recent = sources.recent[1:]
	}
	return conn, nil
}

// CameFrom tells the connection of a recent check from that of a client on the same node.
func CameFrom(address netip.AddrPort) bool {
	sources.Lock()
	defer sources.Unlock()
	return slices.ContainsFunc(sources.recent, func(s source) bool { return s.address == address })
}
