package tunnel

import (
	"encoding/base64"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Config is all that a node needs to run its tunnel without the store. It holds no secret.
type Config struct {
	// Addresses are the node's own, at most one of each family. The first is the one that it advertises.
	Addresses []netip.Addr `json:"addresses"`
	Port      uint16       `json:"port,omitempty"`
	Peers     []Peer       `json:"peers"` // sorted by name
	// Floating is sorted by address.
	Floating []Floating `json:"floating,omitempty"`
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
	// NeedsTunnel says that the pair is closed before its first handshake. A pair that was stored without it may carry traffic in clear.
	NeedsTunnel bool `json:"needsTunnel,omitempty"`
	// Interface is the one through which the peer is reached outside the tunnel.
	Interface string `json:"interface,omitempty"`
	// IsViaVPN says that Interface is a tunnel of the owner's. ReportsVPN says that the peer has found the same on its side.
	IsViaVPN   bool `json:"viaVPN,omitempty"`
	ReportsVPN bool `json:"reportsVPN,omitempty"`
}

// IsLeftAlone reports whether the pair needs no tunnel of ours. A route never opens a sealed pair.
func (p Peer) IsLeftAlone() bool { return !p.IsSealed && (p.IsViaVPN || p.ReportsVPN) }

// IsClosed reports whether the peer is reached only through the tunnel.
func (p Peer) IsClosed() bool { return p.IsSealed || p.NeedsTunnel && !p.IsLeftAlone() }

// IsConnectable reports whether WireGuard is to shake hands with the peer.
func (p Peer) IsConnectable() bool { return p.Key != "" && len(p.Addresses) > 0 && !p.IsLeftAlone() }

// NeedsInterface reports whether some peer is not left alone.
func (c Config) NeedsInterface() bool {
	return slices.ContainsFunc(c.Peers, func(p Peer) bool { return !p.IsLeftAlone() })
}

// Closed returns the addresses that are reached only through the tunnel.
func (c Config) Closed() []netip.Addr {
	return append(c.Followers(), c.closedFloating()...)
}

// Opens reports whether next would let traffic out in clear that c keeps in the tunnel.
func (c Config) Opens(next Config) bool {
	stillClosed := map[netip.Addr]bool{}
	for _, address := range next.Closed() {
		stillClosed[address] = true
	}
	return slices.ContainsFunc(c.Closed(), func(a netip.Addr) bool { return !stillClosed[a] })
}

// Forgets reports whether next lacks a peer of c. If that peer came back, it would count as new, and its pair would close.
func (c Config) Forgets(next Config) bool {
	kept := map[string]string{}
	for _, p := range next.Peers {
		kept[p.Name] = p.MachineID
	}
	return slices.ContainsFunc(c.Peers, func(p Peer) bool { return kept[p.Name] != p.MachineID })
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
	// IsStrict is the node's own Report.IsStrict.
	IsStrict bool
	// Floating has the name of the holder of each floating address.
	Floating map[netip.Addr]string
	// LeaseTTL is how long a node that has died keeps its Report.
	LeaseTTL time.Duration
}

func (v View) find(name string) (Member, bool) {
	at, found := slices.BinarySearchFunc(v.Members, name, func(m Member, name string) int { return strings.Compare(m.Name, name) })
	if !found {
		return Member{}, false
	}
	return v.Members[at], true
}

// addresses returns those of each member. It leaves out a second address that another node has too, so that no node can
// take another's traffic.
func (v View) addresses() map[string][]netip.Addr {
	claims := map[netip.Addr]int{}
	for _, m := range v.Members {
		claims[m.Address]++
		claims[m.SecondAddress]++
	}
	byName := map[string][]netip.Addr{}
	for _, m := range v.Members {
		byName[m.Name] = []netip.Addr{m.Address}
		if m.SecondAddress.IsValid() && claims[m.SecondAddress] == 1 {
			byName[m.Name] = append(byName[m.Name], m.SecondAddress)
		}
	}
	return byName
}

// Following returns the config for a view. A view without the node itself changes nothing: a new replica is empty at first.
func (c Config) Following(v View) Config {
	if v.IsOff {
		return Config{}
	}
	if _, isKnown := v.find(v.Self); !isKnown {
		return c
	}
	addresses := v.addresses()
	next := Config{Addresses: addresses[v.Self], Port: c.Port, Floating: v.floating()}
	holders := map[string]string{} // by key
	for _, m := range v.Members {
		holders[c.peerFor(m).Key] = m.Name
	}
	for _, m := range v.Members {
		if m.Name == v.Self {
			continue
		}
		p := c.peerFor(m)
		p.Addresses = slices.DeleteFunc(addresses[m.Name], func(a netip.Addr) bool { return !next.Source(a).IsValid() })
		if m.Report != nil {
			holder, isTaken := holders[m.Report.Key]
			p = p.told(*m.Report, v.Self, !isTaken || holder == m.Name)
			holders[p.Key] = m.Name
		}
		isPublic := slices.ContainsFunc(p.Addresses, func(a netip.Addr) bool { return IsPublic(a) || IsPublic(next.Source(a)) })
		p.NeedsTunnel = v.isStrictWith(p, m.Report, isPublic)
		next.Peers = append(next.Peers, p)
	}
	return next
}

// isStrictWith reports whether no traffic in clear depends on a pair, so that closing it cuts off nothing.
func (v View) isStrictWith(p Peer, r *Report, isPublic bool) bool {
	switch {
	case r == nil:
		return p.NeedsTunnel || isPublic && v.IsStrict
	case r.Phase == Unsupported:
		return false
	}
	isClosedThere := r.about(v.Self) == Broken // this node may have forgotten that in a fallback
	wasClosedAtJoin := isPublic && (v.IsStrict || r.IsStrict)
	return p.NeedsTunnel || isClosedThere || wasClosedAtJoin
}

// IsPublic reports whether an address is one of the internet.
func IsPublic(a netip.Addr) bool {
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64, 0, 0}), 10) // RFC 6598, which Tailscale and NetBird use
	return a.IsGlobalUnicast() && !a.IsPrivate() && !shared.Contains(a)
}

// Source returns the node's own address of another one's family, or the zero value.
func (c Config) Source(to netip.Addr) netip.Addr {
	return lists.First(c.Addresses, func(own netip.Addr) bool { return own.Is4() == to.Is4() })
}

// peerFor returns what is known of a member. The pair with a new member is closed.
func (c Config) peerFor(m Member) Peer {
	at, found := slices.BinarySearchFunc(c.Peers, m.Name, func(p Peer, name string) int { return strings.Compare(p.Name, name) })
	if found && c.Peers[at].MachineID == m.MachineID {
		return c.Peers[at]
	}
	return Peer{Name: m.Name, MachineID: m.MachineID, NeedsTunnel: true}
}

// told returns a peer with what it has reported. Only the phase Unsupported unseals it. It does not get the key of another
// peer, because WireGuard would merge the two.
func (p Peer) told(r Report, self string, mayHaveKey bool) Peer {
	switch r.Phase {
	case Unsupported:
		p.Key, p.Port, p.IsSealed, p.ReportsVPN = "", 0, false, false
	case Running:
		p.ReportsVPN = r.Peers[self] == VPN
		if isKey(r.Key) && r.Port != 0 && mayHaveKey {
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
	if _, isKnown := v.find(v.Self); !isKnown {
		return Config{}
	}
	known := lists.Map(v.Members, func(m Member) Peer { return Peer{Name: m.Name, MachineID: m.MachineID} }) // no pair is new
	c := Config{Peers: known}.Following(v)
	for i, p := range c.Peers {
		m, _ := v.find(p.Name)
		isOpen := m.Report != nil && !slices.Contains([]State{Encrypted, Broken}, m.Report.about(v.Self))
		c.Peers[i].IsSealed = !isOpen
	}
	return c
}
