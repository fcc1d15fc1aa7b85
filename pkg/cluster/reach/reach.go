// Package reach finds out which NEW connections work between a node and the other replicas.
// A packet filter spares established connections, so the node's link to the store says nothing
// about the next one. noded surveys before and after it tries a group's config.
package reach

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	dialTimeout   = 2 * time.Second
	surveyTimeout = 5 * time.Second
	maxResponse   = 1 << 10
)

// A Path is a kind of connection.
type Path struct {
	Port    uint16 `json:"port"`
	Inbound bool   `json:"inbound,omitempty"` // from a replica to the node; otherwise the other way
}

func (p Path) String() string {
	if p.Inbound {
		return fmt.Sprintf("from a replica to the node's port %d", p.Port)
	}
	return fmt.Sprintf("to port %d of a replica", p.Port)
}

// Paths returns those that a replica or a watcher needs.
func Paths(replica bool) []Path {
	paths := []Path{
		{Port: layout.ClientPort}, {Port: layout.JoinPort},
		{Port: layout.EnginePort, Inbound: true}, {Port: layout.InspectPort, Inbound: true},
	}
	if !replica {
		return paths
	}
	return append(paths, Path{Port: layout.PeerPort},
		Path{Port: layout.ClientPort, Inbound: true}, Path{Port: layout.PeerPort, Inbound: true}, Path{Port: layout.JoinPort, Inbound: true})
}

// Survey returns those of the paths that work with at least one of the replicas, in their order.
// config presents the node's certificate.
func Survey(ctx context.Context, config *tls.Config, replicas []netip.Addr, paths []Path) []Path {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var mu sync.Mutex
	working := map[Path]bool{}
	works := func(p Path) {
		mu.Lock()
		defer mu.Unlock()
		working[p] = slices.Contains(paths, p)
		if !slices.ContainsFunc(paths, func(p Path) bool { return !working[p] }) {
			cancel() // a replica that is down need not be waited for
		}
	}
	var probes sync.WaitGroup
	for _, replica := range replicas {
		probes.Go(func() {
			for _, port := range connectAll(ctx, replica, ports(paths, false)) {
				works(Path{Port: port})
			}
		})
		probes.Go(func() {
			for _, port := range askToConnect(ctx, config, replica, ports(paths, true)) {
				works(Path{Port: port, Inbound: true})
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(slices.Clone(paths), func(p Path) bool { return !working[p] })
}

func ports(paths []Path, inbound bool) (numbers []uint16) {
	for _, p := range paths {
		if p.Inbound == inbound {
			numbers = append(numbers, p.Port)
		}
	}
	return numbers
}

// connectAll returns the ports that accept a connection.
func connectAll(ctx context.Context, address netip.Addr, ports []uint16) []uint16 {
	open := slices.Clone(ports)
	var dials sync.WaitGroup
	for i, port := range ports {
		dials.Go(func() {
			if Connect(ctx, address, port) != nil {
				open[i] = 0
			}
		})
	}
	dials.Wait()
	return slices.DeleteFunc(open, func(port uint16) bool { return port == 0 })
}

// Connect opens a TCP connection, and closes it.
func Connect(ctx context.Context, address netip.Addr, port uint16) error {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", netip.AddrPortFrom(address, port).String())
	if err != nil {
		return err
	}
	return conn.Close()
}

// askToConnect returns the node's ports to which a replica could connect, or none if it did not say.
func askToConnect(ctx context.Context, config *tls.Config, replica netip.Addr, ports []uint16) (open []uint16) {
	if len(ports) == 0 {
		return nil
	}
	query := url.Values{}
	for _, port := range ports {
		query.Add("port", strconv.Itoa(int(port)))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, local.URL(replica, layout.JoinPort)+path+"?"+query.Encode(), nil)
	if err != nil {
		return nil
	}
	transport := local.Transport(config, dialTimeout)
	transport.TLSHandshakeTimeout = surveyTimeout
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(&open) != nil {
		return nil
	}
	return open
}
