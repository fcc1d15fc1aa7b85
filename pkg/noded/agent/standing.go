package agent

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

// This file has the keeper's decisions. They do no I/O and have no clock.

// stored is what the store says about this node. Without a record, node is zero.
type stored struct {
	node     registry.Node
	settings registry.Settings
	trust    registry.Trust
}

// adopt returns the state with what the store says, if that needs no grant. Everything else is
// left to a replica, which checks the node's key and hands out the certificates or the CA.
func adopt(s local.State, seen stored, now time.Time) local.State {
	otherSigner := trust.Signer(seen.trust) != trust.Signer(s.Trust)
	// A restored store may lack the lockout. A replica that still knows it puts it back.
	endsLockout := seen.trust.Lockout < s.Trust.Lockout
	if otherSigner || endsLockout || !sameNode(s.Node, seen.node) || trust.Forgets(seen.trust, s.Trust, now) {
		return s
	}
	s.Node, s.Settings, s.Trust = seen.node, seen.settings, seen.trust
	return s
}

func sameNode(a, b registry.Node) bool {
	return a.ID == b.ID && a.Address == b.Address && a.Replica == b.Replica && a.Moves == b.Moves
}

// startsAnew reports whether the components, which were started for one state, are wrong for another.
func startsAnew(started, now local.State) bool {
	return now.Node.Replica != started.Node.Replica || endsLink(started, now)
}

// endsLink reports whether the link to the store and service discovery are wrong too.
func endsLink(started, now local.State) bool {
	return now.Node.Address != started.Node.Address || now.Expelled != ""
}

// A standing is what the keeper knows about its node at one moment.
type standing struct {
	state     local.State
	seen      *stored    // nil until the store has responded
	connected bool       // it has a session
	detoured  bool       // it is a replica, and uses another replica because its own is not ready
	expiring  bool       // its certificates are due
	address   netip.Addr // that it should have
	second    netip.Addr // and of the other family
	now       time.Time
}

// A need is a reason to ask for a grant.
type need string

const (
	needsNothing need = ""
	// A node without a session may have missed a rotation or its own removal; the response says what is wrong.
	needsSession     need = "it has no session"
	needsAddress     need = "its address has changed"
	needsSecond      need = "its address of the other family has changed"
	needsCertificate need = "its certificates are due"
	needsMember      need = "its kvd is not ready, and may no longer be a member"
	needsKey         need = "it has to replace its key"
	needsReplica     need = "it is due a replica"
	needsRecord      need = "the store has another record of it"
	needsTrust       need = "the store has other CAs or revocations"
	needsSeal        need = "the trust has no seal"
)

func (s standing) need() need {
	own := s.state
	switch {
	case !s.connected:
		return needsSession
	case s.address != own.Node.Address:
		return needsAddress
	case s.detoured:
		return needsMember
	case s.expiring:
		return needsCertificate
	case own.Node.KeySerial < own.Trust.Rekey:
		return needsKey
	case own.HasSeatFor(own.Node):
		return needsReplica
	case s.seen == nil:
		return needsNothing
	case !sameNode(own.Node, s.seen.node):
		return needsRecord
	case s.trustDiffers():
		return needsTrust
	case own.Node.Replica && s.seen.trust.Seal == nil:
		return needsSeal
	case s.second != own.Node.SecondAddress:
		return needsSecond
	}
	return needsNothing
}

func (s standing) trustDiffers() bool {
	if s.seen == nil {
		return false
	}
	return s.seen.trust.Serial > s.state.Trust.Serial || trust.Forgets(s.seen.trust, s.state.Trust, s.now)
}

// self is a replica's own join port.
const self = "127.0.0.1"

// peers returns whom to ask, in order. The callers come first: the replicas that the node knows may
// all be gone. shuffle spreads the nodes over the replicas.
func (s standing) peers(callers []netip.Addr, firstAttempt bool, shuffle func([]string)) []string {
	var replicas []string
	for _, name := range slices.Sorted(maps.Keys(s.state.Replicas)) {
		address := s.state.Replicas[name]
		if name != s.state.Node.Name && !slices.Contains(callers, address) {
			replicas = append(replicas, address.String())
		}
	}
	shuffle(replicas)
	peers := lists.Map(callers, netip.Addr.String)
	peers = append(peers, replicas...)

	// Otherwise its own replica would only confirm what the node has.
	ownIsReady := s.connected && !s.detoured
	storeHasNews := ownIsReady || s.trustDiffers()
	if !s.state.Node.Replica || !storeHasNews {
		return peers
	}
	mayBeClone := s.address != s.state.Node.Address
	if mayBeClone || !firstAttempt { // its own replica may be cut off
		return append(peers, self)
	}
	return slices.Insert(peers, 0, self)
}

// expels reports whether a refusal is final. inUse is for how long the replicas have said that the
// identity is live elsewhere, and ttl how long a lease of this node's last boot can explain that.
func expels(refusal *authority.Refusal, inUse, ttl time.Duration) bool {
	if refusal == nil {
		return false
	}
	clone := refusal.Kind == authority.InUse && inUse > 3*ttl
	return clone || refusal.Kind == authority.Expelled
}
