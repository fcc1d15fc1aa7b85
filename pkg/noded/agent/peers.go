package agent

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	peerInterval = 10 * time.Second
	// probesPerRound bounds a replica's work; in a large cluster the nodes take turns.
	probesPerRound = 100
	probeGap       = 20 * time.Millisecond
	probeTimeout   = 3 * time.Second
	maxUnreachable = 50
)

// runPeers makes a replica notice what a node cannot say of itself: that its address does not
// work, and when it was last live.
func runPeers(ctx context.Context, env *Env) error {
	p := prober{probe: func(ctx context.Context, n registry.Node) string { return probeAddress(ctx, env, n) }}
	var seen sightings
	var versions map[string]string
	for {
		call, cancel := context.WithTimeout(ctx, callTimeout)
		entries, _, err := registry.List(call, env.Store)
		cancel()
		if err == nil { // otherwise the session reports that there is no quorum
			versions = noteVersions(versions, entries)
			if err := seen.record(ctx, env, entries, versions); err != nil {
				env.Log.WithError(err).Debug("cannot store when nodes were last seen")
			}
			unreachable := p.round(ctx, share(entries, env.Name))
			env.observe(func(o *registry.Observations) { o.Unreachable = unreachable })
		}
		if !clock.Sleep(ctx, peerInterval) {
			return nil
		}
	}
}

// share returns the live nodes that one replica probes. Each has exactly one live replica other
// than itself, by rendezvous hashing, so few move when a replica comes or goes.
func share(entries []registry.Entry, replica string) (nodes []registry.Node) {
	probers := lists.Filter(entries, func(e registry.Entry) bool { return e.Replica && e.Status != nil })
	for _, e := range entries {
		chosen, highest := "", uint64(0)
		for _, prober := range probers {
			sum := sha256.Sum256([]byte(prober.Name + "/" + e.Name))
			if weight := binary.BigEndian.Uint64(sum[:]); prober.Name != e.Name && weight >= highest {
				chosen, highest = prober.Name, weight
			}
		}
		if chosen == replica && e.Status != nil {
			nodes = append(nodes, e.Node)
		}
	}
	return nodes
}

// A prober remembers the probes of a replica's share of the nodes.
type prober struct {
	probe   func(context.Context, registry.Node) (failure string)
	rounds  int
	results map[string]probeResult // by name
}

type probeResult struct {
	address netip.Addr
	round   int    // of the last probe; 0 for none
	failure string // of that probe
}

// round probes the nodes that are due, and returns all that are unreachable now.
func (p *prober) round(ctx context.Context, nodes []registry.Node) (unreachable []registry.Unreachable) {
	p.rounds++
	results := map[string]probeResult{}
	for _, n := range nodes {
		results[n.Name] = probeResult{address: n.Address}
		if last := p.results[n.Name]; last.address == n.Address {
			results[n.Name] = last
		}
	}
	due := slices.Clone(nodes)
	slices.SortStableFunc(due, func(a, b registry.Node) int { return results[a.Name].round - results[b.Name].round })
	due = due[:min(len(due), probesPerRound)]
	failures := make([]string, len(due))
	var probes sync.WaitGroup
	for i, n := range due {
		probes.Go(func() { failures[i] = p.confirmedFailure(ctx, n) })
		clock.Sleep(ctx, probeGap)
	}
	probes.Wait()
	for i, n := range due {
		results[n.Name] = probeResult{n.Address, p.rounds, failures[i]}
	}
	p.results = results
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if r := results[name]; r.failure != "" && len(unreachable) < maxUnreachable {
			unreachable = append(unreachable, registry.Unreachable{Node: name, Address: r.address, Reason: r.failure})
		}
	}
	return unreachable
}

// confirmedFailure tries twice, because a noded may be restarting.
func (p *prober) confirmedFailure(ctx context.Context, n registry.Node) string {
	if p.probe(ctx, n) == "" || !clock.Sleep(ctx, 2*time.Second) {
		return ""
	}
	return p.probe(ctx, n)
}

// probeAddress connects to the one port that every node has had since its first release. Its
// result has nothing in it that varies from one attempt to the next.
func probeAddress(ctx context.Context, env *Env, n registry.Node) (failure string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", netip.AddrPortFrom(n.Address, layout.EnginePort).String())
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "connection refused"
	}
	if err != nil {
		return "no response" // a missing neighbour is a timeout or EHOSTUNREACH, by turns
	}
	defer func() { _ = conn.Close() }() // connecting was the probe
	// The address may belong to another node, such as the first address of Docker's bridge.
	// Any other program may have the port, so only a node's certificate counts against it.
	config := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(state tls.ConnectionState) error {
		leaf := state.PeerCertificates[0]
		if pki.HasRole(leaf, layout.Node) && leaf.Subject.CommonName != n.Name {
			failure = fmt.Sprintf("the node %.63s responds there", strings.ToValidUTF8(leaf.Subject.CommonName, ""))
		}
		return nil
	}}
	if err := tls.Client(conn, config).HandshakeContext(ctx); err != nil {
		env.Log.WithError(err).WithField("node", n.Name).Debug("no TLS at the port of the Docker API")
	}
	return failure
}
