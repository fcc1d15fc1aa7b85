package reach

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Before a node joins, it listens on the ports that it will need, and has the replicas connect
// there. It sends each a nonce, because a private address may lead them to some other host.

// probeTimeout allows for two lost packets.
const probeTimeout = 5 * time.Second

// A Probe is what a joining node offers.
type Probe struct {
	Ports []uint16 `json:"ports"`
	Nonce string   `json:"nonce"`
}

// Findings are a replica's response to a Probe.
type Findings struct {
	Failure  string       `json:"failure,omitempty"` // from Describe
	Source   netip.Addr   `json:"source,omitzero"`   // of the request, as the replica saw it
	Replicas []netip.Addr `json:"replicas"`          // those that are up
}

// served returns the ports that other nodes must reach. The Docker API is optional.
func served(replica bool) []uint16 {
	if replica {
		return []uint16{layout.ClientPort, layout.PeerPort, layout.JoinPort, layout.InspectPort}
	}
	return []uint16{layout.InspectPort}
}

// Listen serves a probe until stop is called. It leaves out the ports that other programs have.
func Listen(address netip.Addr) (p Probe, stop func()) {
	nonce := rand.Text()
	var listeners []net.Listener
	var serving sync.WaitGroup
	for _, port := range served(true) {
		listener, err := net.Listen("tcp", netip.AddrPortFrom(address, port).String())
		if err != nil {
			continue
		}
		listeners, p.Ports = append(listeners, listener), append(p.Ports, port)
		serving.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				_, _ = io.WriteString(conn, nonce) // the replica reports a failure
				_ = conn.Close()
			}
		})
	}
	p.Nonce = nonce
	return p, func() {
		for _, listener := range listeners {
			_ = listener.Close() // it has nothing to flush
		}
		serving.Wait()
	}
}

// Try connects to a node that would be a replica or a watcher, and returns the failures by port.
// It sends nothing, and tries only the cluster's ports.
func (p Probe) Try(ctx context.Context, address netip.Addr, replica bool) map[uint16]error {
	ports := slices.DeleteFunc(served(replica), func(port uint16) bool { return !slices.Contains(p.Ports, port) })
	return tryPorts(ctx, address, ports, p.Nonce)
}

// TryReplica connects to a replica as a replica or a watcher would, and returns the failures by port.
func TryReplica(ctx context.Context, address netip.Addr, asReplica bool) map[uint16]error {
	return tryPorts(ctx, address, ports(Paths(asReplica), false), "")
}

func tryPorts(ctx context.Context, address netip.Addr, ports []uint16, nonce string) map[uint16]error {
	failures := map[uint16]error{}
	var mu sync.Mutex
	var dials sync.WaitGroup
	for _, port := range ports {
		dials.Go(func() {
			if err := expect(ctx, netip.AddrPortFrom(address, port), nonce); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures[port] = err
			}
		})
	}
	dials.Wait()
	return failures
}

// expect returns an error without the address.
func expect(ctx context.Context, address netip.AddrPort, nonce string) error {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", address.String())
	if failed, isKernels := errors.AsType[*os.SyscallError](err); isKernels {
		return failed.Err
	}
	if err != nil {
		return errors.New("no response")
	}
	defer func() { _ = conn.Close() }() // it was only read
	if err := conn.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return err
	}
	got := make([]byte, len(nonce))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != nonce {
		return errors.New("another host responds")
	}
	return nil
}

// Describe returns a text such as "port 2379, 2380: no response", or "" without failures.
func Describe(failures map[uint16]error) string {
	byCause := map[string][]string{}
	for _, port := range slices.Sorted(maps.Keys(failures)) {
		cause := failures[port].Error()
		byCause[cause] = append(byCause[cause], fmt.Sprint(port))
	}
	var parts []string
	for cause, ports := range byCause {
		parts = append(parts, fmt.Sprintf("port %s: %s", strings.Join(ports, ", "), cause))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}
