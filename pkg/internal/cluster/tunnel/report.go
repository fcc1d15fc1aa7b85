// Package tunnel decides which pairs of nodes talk through WireGuard, and says how each pair is doing. Package
// wireguard puts those decisions into the kernel. See docs/adr/0174-tunnel-between-nodes.md.
//
// Each node publishes a Report in its status, and keeps a Config on its disk. A node seals a pair at its first handshake
// with the peer. From then on it sends the peer nothing outside the tunnel, except for SSH and the cluster's TLS. Each side
// seals by itself, because both accept what arrives either way.
//
// Only file.go does I/O, and nothing here has a clock.
package tunnel

import "slices"

// Interface is the name of the WireGuard interface.
const Interface = "corebox-wg"

// The UDP ports of which a node takes the first that is free. They are below the kernel's ephemeral ports.
const (
	FirstPort = 2384
	LastPort  = 2393
)

// A Phase is how far a node is with its tunnel.
type Phase string

// The phases.
const (
	Unsupported Phase = ""         // release 0.7.0 or earlier, and nothing else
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
	Connecting State = "connecting" // in clear, and the first handshake is expected
	Clear      State = "clear"      // the pair has never shaken hands
	Broken     State = "broken"     // the pair is sealed, both nodes are up, and the tunnel carries nothing
	Off        State = "off"
)

// Worse returns the state that an operator should see first.
func Worse(a, b State) State {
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
	// Peers leaves out those that are Encrypted, so that it is empty in a healthy cluster of any size.
	Peers map[string]State `json:"peers,omitempty"`
}

// about returns what a node says of its traffic to a peer.
func (r Report) about(peer string) State {
	switch r.Phase {
	case Starting:
		return Connecting
	case Disabled:
		return Off
	case Running:
		if state, isListed := r.Peers[peer]; isListed {
			return state
		}
		return Encrypted
	}
	return Unknown
}

// Between returns the state of the nodes a and b, given the reports of all by their names.
func Between(reports map[string]Report, a, b string) State {
	forth, back := reports[a].about(b), reports[b].about(a)
	if forth == VPN || back == VPN { // the other side does not list such a peer
		return VPN
	}
	return Worse(forth, back)
}

// Summary returns the worst state between a node and the others, given the reports of the nodes that are up.
func Summary(reports map[string]Report, node string) State {
	worst := Unknown
	for other := range reports {
		if _, isUp := reports[node]; isUp && other != node {
			worst = Worse(worst, Between(reports, node, other))
		}
	}
	return worst
}
