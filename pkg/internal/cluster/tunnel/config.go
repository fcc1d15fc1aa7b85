package tunnel

import (
	"encoding/base64"
	"net/netip"
	"slices"
)

// A Config is all that a node needs to run its tunnel without the store. It holds no secret.
type Config struct {
	// Addresses are the node's own, at most one of each family. The first is the one that it advertises.
	Addresses []netip.Addr `json:"addresses"`
	Port      uint16       `json:"port,omitempty"`
	Peers     []Peer       `json:"peers"` // sorted by name
}

// A Peer is another node of the cluster.
type Peer struct {
	Name      string `json:"name"`
	MachineID string `json:"machineID"` // tells it from a later node with its name
	// Addresses are those of the families that this node has too. The first is the tunnel's endpoint.
	Addresses []netip.Addr `json:"addresses"`
	// Key and Port are the last that it has reported.
	Key  string `json:"key,omitempty"`
	Port uint16 `json:"port,omitempty"`
	// IsSealed says that the pair has had its tunnel.
	IsSealed bool `json:"sealed,omitempty"`
	// Interface is the one through which the peer is reached outside the tunnel.
	Interface string `json:"interface,omitempty"`
	// IsViaVPN says that Interface is a tunnel of the owner's. ReportsVPN says that the peer has found the same on its side.
	IsViaVPN   bool `json:"viaVPN,omitempty"`
	ReportsVPN bool `json:"reportsVPN,omitempty"`
}

// IsLeftAlone reports whether the pair needs no tunnel of ours. A route never opens a sealed pair.
func (p Peer) IsLeftAlone() bool { return !p.IsSealed && (p.IsViaVPN || p.ReportsVPN) }

// IsConnectable reports whether WireGuard is to shake hands with the peer.
func (p Peer) IsConnectable() bool { return p.Key != "" && len(p.Addresses) > 0 && !p.IsLeftAlone() }

// NeedsInterface reports whether some peer is not left alone.
func (c Config) NeedsInterface() bool {
	return slices.ContainsFunc(c.Peers, func(p Peer) bool { return !p.IsLeftAlone() })
}

// Closed returns the addresses that are reached only through the tunnel.
func (c Config) Closed() (all []netip.Addr) {
	for _, p := range c.Peers {
		if p.IsSealed {
			all = append(all, p.Addresses...)
		}
	}
	return all
}

// Opens reports whether next would let traffic out in clear that c keeps in the tunnel.
func (c Config) Opens(next Config) bool {
	stillClosed := next.Closed()
	return slices.ContainsFunc(c.Closed(), func(a netip.Addr) bool { return !slices.Contains(stillClosed, a) })
}

// A Member is what the store says of a node. The fields have the JSON names of registry.Node.
type Member struct {
	Name          string     `json:"name"`
	MachineID     string     `json:"machineID"`
	Address       netip.Addr `json:"address"`
	SecondAddress netip.Addr `json:"secondAddress,omitzero"`
	// Report is nil while the node is down, or its status is unreadable.
	Report *Report `json:"-"`
}

// A View is the cluster at one moment.
type View struct {
	Self    string
	IsOff   bool
	Members []Member // sorted by name
}

func (v View) find(name string) (Member, bool) {
	at := slices.IndexFunc(v.Members, func(m Member) bool { return m.Name == name })
	if at < 0 {
		return Member{}, false
	}
	return v.Members[at], true
}

// addressesOf leaves out a second address that another node has too, so that no node can take another's traffic.
func (v View) addressesOf(m Member) []netip.Addr {
	isContested := slices.ContainsFunc(v.Members, func(other Member) bool {
		return other.Name != m.Name && (other.Address == m.SecondAddress || other.SecondAddress == m.SecondAddress)
	})
	if !m.SecondAddress.IsValid() || isContested {
		return []netip.Addr{m.Address}
	}
	return []netip.Addr{m.Address, m.SecondAddress}
}

// Following returns the config for a view. A view without the node itself changes nothing: a new replica is empty at first.
func (c Config) Following(v View) Config {
	self, isKnown := v.find(v.Self)
	if !isKnown {
		return c
	}
	if v.IsOff {
		return Config{}
	}
	next := Config{Addresses: v.addressesOf(self), Port: c.Port}
	for _, m := range v.Members {
		if m.Name == v.Self {
			continue
		}
		p := c.peerFor(m)
		p.Addresses = slices.DeleteFunc(v.addressesOf(m), func(a netip.Addr) bool { return !next.Source(a).IsValid() })
		next.Peers = append(next.Peers, p)
	}
	for i, p := range next.Peers {
		if m, _ := v.find(p.Name); m.Report != nil {
			next.Peers[i] = next.told(p, *m.Report, v.Self)
		}
	}
	return next
}

// Source returns the node's own address of another one's family, or the zero value.
func (c Config) Source(to netip.Addr) netip.Addr {
	for _, own := range c.Addresses {
		if own.Is4() == to.Is4() {
			return own
		}
	}
	return netip.Addr{}
}

// peerFor returns what is known of a member, which is nothing if it is new.
func (c Config) peerFor(m Member) Peer {
	for _, p := range c.Peers {
		if p.Name == m.Name && p.MachineID == m.MachineID {
			return p
		}
	}
	return Peer{Name: m.Name, MachineID: m.MachineID}
}

// told returns a peer with what it has reported. Only an earlier release unseals it.
func (c Config) told(p Peer, r Report, self string) Peer {
	switch r.Phase {
	case Unsupported:
		p.Key, p.Port, p.IsSealed, p.ReportsVPN = "", 0, false, false
	case Running:
		p.ReportsVPN = r.Peers[self] == VPN
		// WireGuard would merge two peers with one key.
		isTaken := slices.ContainsFunc(c.Peers, func(other Peer) bool { return other.Name != p.Name && other.Key == r.Key })
		if isKey(r.Key) && r.Port != 0 && !isTaken {
			p.Key, p.Port = r.Key, r.Port
		}
	}
	return p
}

// isKey accepts only the one spelling of a key that its owner would use.
func isKey(text string) bool {
	const size = 32
	key, err := base64.StdEncoding.DecodeString(text)
	return err == nil && len(key) == size && base64.StdEncoding.EncodeToString(key) == text
}

// A Counter is what WireGuard knows of a peer.
type Counter struct {
	HasShakenHands bool
	Received       int64 // bytes
}

// Sealing returns the config with a seal for each peer that has shaken hands, given the counters by key. Either side
// counts a handshake only when packets have passed in both directions.
func (c Config) Sealing(counters map[string]Counter) Config {
	c.Peers = slices.Clone(c.Peers)
	for i, p := range c.Peers {
		if p.IsConnectable() && counters[p.Key].HasShakenHands {
			c.Peers[i].IsSealed = true
		}
	}
	return c
}

// Recovering returns the config of a node that has lost its file. It seals each pair that the peer does not report as open.
func Recovering(v View) Config {
	c := Config{}.Following(v)
	for i, p := range c.Peers {
		m, _ := v.find(p.Name)
		isOpen := m.Report != nil && !slices.Contains([]State{Encrypted, Broken}, m.Report.about(v.Self))
		c.Peers[i].IsSealed = !isOpen
	}
	return c
}
