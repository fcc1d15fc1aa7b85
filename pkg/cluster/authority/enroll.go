package authority

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/reach"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Request asks for a place in the cluster or, without a token, for current certificates.
type Request struct {
	Name      string          `json:"name"`
	Rename    bool            `json:"rename,omitempty"` // a name that is taken may get a suffix
	Address   netip.Addr      `json:"address"`
	Labels    registry.Labels `json:"labels,omitempty"`
	MachineID string          `json:"machineID"`
	BootID    string          `json:"bootID"`
	Member    bool            `json:"member,omitempty"` // it has joined before, and must not become a new node
	Moves     int             `json:"moves,omitempty"`
	Time      time.Time       `json:"time"`
	Token     string          `json:"token,omitempty"` // its ID
	Proof     []byte          `json:"proof,omitempty"`

	// SecondAddress is the node's address of the other family, if it has one.
	SecondAddress netip.Addr `json:"secondAddress,omitzero"`
	// Replica says that the node has a replica's data. If the cluster has it as a watcher, that
	// data is of no use any more, and the node gets no new replica before it has set it aside.
	Replica bool `json:"replica,omitempty"`
	// Certificate is the member's current one, as PEM. It stands in for a record that a restore has lost.
	Certificate string   `json:"certificate,omitempty"`
	Next        *NextKey `json:"next,omitempty"`

	// Probe asks only whether the node could join, and be reached. The grant then has Probed.
	Probe *reach.Probe `json:"probe,omitempty"`
}

// A NextKey is what a node offers in place of its key. The cluster takes it if it has asked for one.
type NextKey struct {
	Public    []byte `json:"public"`    // PKIX, DER
	Signature []byte `json:"signature"` // of the TLS connection's binding, by this key
}

// A Grant is everything that a node needs.
type Grant struct {
	Node     registry.Node     `json:"node"`
	Settings registry.Settings `json:"settings"`
	Trust    registry.Trust    `json:"trust"`
	Proof    []byte            `json:"proof,omitempty"`
	// A replica gets the CA, and issues its own certificates; a watcher gets two certificates.
	CA              string `json:"ca,omitempty"`
	NodeCert        string `json:"nodeCert,omitempty"`
	ApplicationCert string `json:"applicationCert,omitempty"`
	// Current says that a quorum has decided this. Otherwise it may come from a replica that is behind.
	Current bool `json:"current,omitempty"`

	Probed *reach.Findings `json:"probed,omitempty"`
}

// The sides of token.Key.Prove.
const (
	NodeSide    = "node"
	ClusterSide = "cluster"
)

// A Refusal is a decision, as opposed to a failure.
type Refusal struct {
	Kind   Kind   `json:"kind"`
	Reason string `json:"reason"`
}

func (r *Refusal) Error() string { return r.Reason }

// A Kind says what follows from a refusal.
type Kind string

// The kinds.
const (
	Denied   Kind = "denied"
	InUse    Kind = "in-use"   // the identity is live elsewhere: a clone, unless that lease runs out
	Expelled Kind = "expelled" // for good
)

func refuse(kind Kind, format string, args ...any) error {
	return &Refusal{Kind: kind, Reason: fmt.Sprintf(format, args...)}
}

// quorumWait is how long a renewal waits for a quorum before it uses the local replica.
const quorumWait = 3 * time.Second

// An enrollment is one attempt to decide on a request. Its steps are in admit.go, keys.go and place.go.
type enrollment struct {
	Authority
	request Request
	binding []byte
	holder  holder
	s       *snapshot
	c       *change

	ticket  *Ticket          // nil without a token
	proof   []byte           // that the cluster knows the token
	stored  registry.Node    // zero if the node has no record
	node    registry.Node    // as it will be
	entries []registry.Entry // see others

	settingsChanged, trustChanged bool
}

// Enroll answers the holder of key, on the TLS connection that binding identifies. The same
// request may come any number of times: a token is spent once for each key.
func (a Authority) Enroll(ctx context.Context, r Request, key *ecdsa.PublicKey, binding []byte) (Grant, error) {
	if err := r.check(a.Now()); err != nil {
		return Grant{}, refuse(Denied, "%v", err)
	}
	who, err := identify(key, r.Next, binding)
	if err != nil {
		return Grant{}, refuse(Denied, "%v", err)
	}
	if r.Token == "" && !a.hasQuorum(ctx) {
		return a.renewWithoutQuorum(ctx, r, who)
	}
	if err := a.reconcileOwn(ctx); err != nil {
		return Grant{}, err
	}
	if r.Probe != nil {
		return a.probe(ctx, r, who, binding)
	}
	if r.Token != "" {
		ctx = events.With(ctx, events.Event{Verb: "join", Detail: fmt.Sprintf("%s, token %s", r.Address, r.Token)})
	}
	var e *enrollment
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		e = &enrollment{Authority: a, request: r, binding: binding, holder: who, s: s, c: c}
		return e.decide(ctx)
	})
	if err != nil {
		return Grant{}, err
	}
	beingDemoted := e.node.WatchOnly
	if e.node.Replica && !beingDemoted {
		if err := a.ensureMember(ctx, e.node, e.stored.Address); err != nil {
			return Grant{}, err
		}
	}
	return a.certify(s, Grant{Node: e.node, Proof: e.proof, Current: true}, who.keyOf(e.node.ID))
}

func (e *enrollment) decide(ctx context.Context) error {
	if e.s.revokes(e.holder.id) || e.s.revokes(e.holder.nextID) {
		return errRemoved(e.request.Name)
	}
	for _, step := range []func(context.Context) error{e.checkToken, e.admit, e.checkKey, e.checkDemotion, e.checkAddress, e.place} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if !reflect.DeepEqual(e.node, e.stored) {
		e.c.add(registry.Nodes.At(e.node.Name).Put(e.node))
	}
	if e.settingsChanged {
		e.c.add(registry.SettingsKey.Put(e.s.settings))
	}
	if e.trustChanged || e.s.trust.Seal == nil {
		e.c.putTrust(e.s)
	}
	e.claim()
	return nil
}

var errNoQuorum = errors.New("the cluster has no quorum")

// renewWithoutQuorum decides from the local replica, and changes nothing: certificates must not
// wait for a quorum that may be waiting for them.
func (a Authority) renewWithoutQuorum(ctx context.Context, r Request, who holder) (Grant, error) {
	s, err := a.read(ctx, keyspace.Stale())
	if err != nil {
		return Grant{}, err
	}
	if s.revokes(who.id) {
		return Grant{}, errRemoved(r.Name)
	}
	if a.Own != nil {
		own, err := a.Own()
		if err != nil {
			return Grant{}, err
		}
		if trust.Forgets(s.trust, own.Trust, a.Now()) {
			return Grant{}, errNoQuorum
		}
	}
	n, _, err := registry.Get(ctx, a.Store, r.Name, keyspace.Stale())
	unchanged := err == nil && n.ID == who.id && n.Address == r.Address
	lockedOut := n.KeySerial < s.trust.Lockout
	if !unchanged || lockedOut || n.Leaving || s.awaitsDemotion(n) {
		return Grant{}, errNoQuorum
	}
	return a.certify(s, Grant{Node: n}, who.key)
}

func errRemoved(name string) error {
	return refuse(Expelled, "node %s was removed from the cluster, and its certificates are revoked", name)
}

func (r Request) check(now time.Time) error {
	if now.Sub(r.Time).Abs() > pki.MaxSkew {
		return fmt.Errorf("the clocks differ by more than %v: it is %s on this node and %s on the replica",
			pki.MaxSkew, r.Time.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	if !r.Address.IsGlobalUnicast() || r.Address.Zone() != "" {
		return fmt.Errorf("other nodes cannot reach the address %s", r.Address)
	}
	if len(r.MachineID) != 32 || strings.Trim(r.MachineID, "0123456789abcdef") != "" {
		return fmt.Errorf("invalid machine ID %.40q", r.MachineID)
	}
	nameErr := registry.CheckName(r.Name)
	return errors.Join(nameErr, r.Labels.Check())
}

func (a Authority) hasQuorum(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, quorumWait)
	defer cancel()
	_, err := registry.FormatKey.Fetch(ctx, a.Store)
	return err == nil
}

func (a Authority) certify(s snapshot, g Grant, key *ecdsa.PublicKey) (_ Grant, err error) {
	g.Settings, g.Trust = s.settings, s.trust
	if g.Node.Replica {
		g.CA, err = s.ca.Encode()
		return g, err
	}
	g.NodeCert, err = s.ca.Issue(Subject(g.Node, layout.Node), key, a.Now(), s.settings.CertLifetime)
	if err != nil {
		return g, err
	}
	g.ApplicationCert, err = s.ca.Issue(Subject(g.Node, layout.Application), key, a.Now(), s.settings.CertLifetime)
	return g, err
}

// Subject returns the subject of a node's certificate for a role.
func Subject(n registry.Node, role layout.Role) pki.Subject {
	s := pki.Subject{Name: n.Name, Role: role, ID: n.ID}
	if role == layout.Node || role == layout.Replica {
		s.Host, s.Address = n.Name, n.Address
	}
	if role == layout.Replica {
		s.Name = pki.ReplicaName
	}
	return s
}
