// Package tunnel decides which pairs of nodes talk through WireGuard, and says how each pair is doing. Package
// wireguard puts those decisions into the kernel. See docs/adr/0174-tunnel-between-nodes.md.
//
// Each node publishes a Report in its status, and keeps a Config on its disk. A node seals a pair at its first handshake
// with the peer. From then on it sends the peer nothing outside the tunnel, except for SSH and the cluster's TLS. Each side
// seals by itself, because both accept what arrives either way. A new pair is closed in the same way BEFORE its first
// handshake. Only a pair that an earlier release has stored as open stays so until then, because workloads may depend on it.
//
// Only file.go does I/O, and nothing here has a clock.
package tunnel

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Interface is the name of the WireGuard interface.
const Interface = layout.TunnelInterface

// The UDP ports of which a node takes the first that is free. They are below the kernel's ephemeral ports.
const (
	FirstPort = 2384
	LastPort  = 2393
)

// A Phase is how far a node is with its tunnel.
type Phase string

// The phases.
const (
	Unsupported Phase = ""         // the node lacks the unit that closes its pairs at boot
	Starting    Phase = "starting" // noded has not looked at its peers yet
	Running     Phase = "running"
	Disabled    Phase = "off" // by the cluster's setting
)

// A State is that of the traffic between two nodes.
type State string

// The states.
const (
	Unknown    State = "" // neither node reports on it
	Encrypted  State = "encrypted"
	VPN        State = "vpn"        // it goes through a tunnel of the owner's, and is left alone
	Connecting State = "connecting" // the first handshake is expected
	Clear      State = "clear"      // the pair is open, and has never shaken hands
	Broken     State = "broken"     // the pair is closed, and the tunnel carries nothing
	Off        State = "off"
)

// worse returns the state that an operator should see first.
func worse(a, b State) State {
	order := []State{Unknown, VPN, Encrypted, Off, Broken, Connecting, Clear}
	if slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}

// A Report is a node's part of its status. It is the zero value for a node that is down.
type Report struct {
	Phase Phase  `json:"phase"`
	Key   string `json:"key,omitempty"` // public, in base64; empty while the node has no interface
	Port  uint16 `json:"port,omitempty"`
	// IsStrict says that the node has closed its pairs with public addresses since its join, so no traffic in clear depends on them.
	IsStrict bool `json:"strict,omitempty"`
	// Peers leaves out those that are Encrypted, so that it is empty in a healthy cluster of any size.
	Peers map[string]State `json:"peers,omitempty"`
}

// ofUnlisted returns what a node in this phase says of the peers that it does not list.
func (p Phase) ofUnlisted() State {
	switch p {
	case Starting:
		return Connecting
	case Running:
		return Encrypted
	case Disabled:
		return Off
	}
	return Unknown
}

// about returns what a node says of its traffic to a peer.
func (r Report) about(peer string) State {
	if state, isListed := r.Peers[peer]; isListed {
		return state
	}
	return r.Phase.ofUnlisted()
}

// Between returns the state of the nodes a and b, given the reports of all by their names.
func Between(reports map[string]Report, a, b string) State {
	forth, back := reports[a].about(b), reports[b].about(a)
	if forth == VPN || back == VPN { // the other side does not list such a peer
		return VPN
	}
	return worse(forth, back)
}

// Summaries returns the worst state between each node and the others, given the reports of the nodes that are up.
// It looks only at the pairs that a report lists. For the rest, the phases say all.
func Summaries(reports map[string]Report) map[string]State {
	listed, inPhase := map[string]map[string]bool{}, map[Phase]int{}
	for name, r := range reports {
		listed[name] = map[string]bool{}
		inPhase[r.Phase]++
	}
	for name, r := range reports {
		for peer := range r.Peers {
			if _, isUp := reports[peer]; isUp && peer != name {
				listed[name][peer], listed[peer][name] = true, true
			}
		}
	}
	summaries := map[string]State{}
	for name, r := range reports {
		worst, unlisted := Unknown, maps.Clone(inPhase)
		unlisted[r.Phase]--
		for peer := range listed[name] {
			worst = worse(worst, Between(reports, name, peer))
			unlisted[reports[peer].Phase]--
		}
		for phase, count := range unlisted {
			if count > 0 {
				worst = worse(worst, worse(r.Phase.ofUnlisted(), phase.ofUnlisted()))
			}
		}
		summaries[name] = worst
	}
	return summaries
}
