package authority

import (
	"context"
	"crypto/ecdsa"
	"crypto/hmac"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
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

// Enroll answers the holder of key, on the TLS connection that binding identifies. The same
// request may come any number of times: a token is spent once for each key.
func (a Authority) Enroll(ctx context.Context, r Request, key *ecdsa.PublicKey, binding []byte) (Grant, error) {
	id, err := pki.KeyID(key)
	if err := errors.Join(err, r.check(a.Now())); err != nil {
		return Grant{}, refuse(Denied, "%v", err)
	}
	var g Grant
	var s snapshot
	if r.Token == "" && !a.hasQuorum(ctx) {
		// Certificates must not wait for a quorum that may be waiting for them.
		if s, err = a.read(ctx, clientv3.WithSerializable()); err != nil {
			return Grant{}, err
		}
		g.Node, _, err = registry.Get(ctx, a.Store, r.Name, clientv3.WithSerializable())
		if _, revoked := s.trust.Revoked[id]; revoked {
			return Grant{}, errRemoved(r.Name)
		}
		if err != nil || g.Node.ID != id || g.Node.Address != r.Address {
			return Grant{}, errors.New("the cluster has no quorum")
		}
		return a.certify(s, g, key)
	}
	var before netip.Addr
	s, err = a.update(ctx, func(s *snapshot, c *change) (err error) {
		if _, revoked := s.trust.Revoked[id]; revoked {
			return errRemoved(r.Name)
		}
		var known bool
		if r.Token != "" {
			g, known, err = a.admit(ctx, c, r, id, binding)
		} else {
			g.Node, err = a.recognize(ctx, r.Name, id)
			known = true
		}
		if err != nil {
			return err
		}
		before = g.Node.Address
		return a.place(ctx, s, c, r, &g.Node, known)
	})
	if err == nil && g.Node.Replica {
		err = a.ensureMember(ctx, g.Node, before)
	}
	if err != nil {
		return Grant{}, err
	}
	return a.certify(s, g, key)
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
	return errors.Join(registry.CheckName(r.Name), r.Labels.Check())
}

func (a Authority) hasQuorum(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, quorumWait)
	defer cancel()
	_, err := a.Store.Get(ctx, layout.FormatKey)
	return err == nil
}

func (a Authority) recognize(ctx context.Context, name, id string) (registry.Node, error) {
	n, _, err := registry.Get(ctx, a.Store, name)
	if errors.As(err, new(registry.UnknownError)) || err == nil && n.ID != id {
		return n, errRemoved(name)
	}
	return n, err
}

// admit checks a token, and returns the node that has the key, or a new one.
func (a Authority) admit(ctx context.Context, c *change, r Request, id string, binding []byte) (g Grant, known bool, err error) {
	ticket, err := a.ticket(ctx, r.Token)
	switch {
	case err != nil:
		return g, false, err
	case ticket == nil:
		return g, false, refuse(Denied, "the cluster does not know this token: it was altered, is another cluster's, or is long expired")
	case ticket.Key == nil:
		return g, false, refuse(Denied, "the token was revoked")
	case !hmac.Equal(r.Proof, ticket.Key.Prove(NodeSide, binding)):
		return g, false, refuse(Denied, "the token was altered")
	}
	g.Proof = ticket.Key.Prove(ClusterSide, binding)
	nodes, err := list[registry.Node](ctx, a.Store, layout.Nodes)
	if err != nil {
		return g, false, err
	}
	if i := slices.IndexFunc(nodes, func(n registry.Node) bool { return n.ID == id }); i >= 0 {
		g.Node = nodes[i]
		return g, true, nil
	}
	if r.Member {
		return g, false, refuse(Denied, "the token's cluster does not know this node")
	}
	if a.Now().After(ticket.Expires) {
		return g, false, refuse(Denied, "the token expired at %s", ticket.Expires.Format(time.RFC3339))
	}
	if ticket.Used >= ticket.Uses {
		return g, false, refuse(Denied, "the token is spent: it was for %d node(s)", ticket.Uses)
	}
	if i := slices.IndexFunc(nodes, func(n registry.Node) bool { return n.MachineID == r.MachineID }); i >= 0 {
		return g, false, refuse(Denied, "node %s has the same machine ID: if this node is a clone of it, run 'sudo nodectl reset' here; "+
			"if it is the same node, run 'sudo nodectl remove %[1]s' in the cluster", nodes[i].Name)
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(nodes, func(n registry.Node) bool { return n.Name == name })
	}
	name := r.Name
	if r.Rename && taken(name) {
		name = name[:min(len(name), 54)] + "-" + r.MachineID[:8]
	}
	if taken(name) {
		return g, false, refuse(Denied, "the name %s is taken: choose another, or run 'sudo nodectl remove %[1]s' in the cluster", name)
	}
	ticket.Used++
	put(c, layout.Tokens+ticket.ID, ticket)
	g.Node = registry.Node{
		Name: name, Labels: r.Labels, Joined: a.Now().UTC().Truncate(time.Second), ID: id, MachineID: r.MachineID, WatchOnly: ticket.WatchOnly,
	}
	if err := g.Node.Grant(ticket.Labels, nil); err != nil {
		return g, false, refuse(Denied, "%v", err)
	}
	return g, false, nil
}

// place gives a node the address that it asks for, and a replica if the cluster lacks one.
func (a Authority) place(ctx context.Context, s *snapshot, c *change, r Request, n *registry.Node, known bool) error {
	if n.Leaving {
		return refuse(Denied, "node %s is being removed", n.Name)
	}
	moved := n.Address != r.Address
	if moved {
		if err := a.checkMove(ctx, r, *n, known); err != nil {
			return err
		}
		if n.Address = r.Address; known {
			n.Moves++
		}
	}
	promoted := !n.Replica && !n.WatchOnly && len(s.settings.Replicas) < s.settings.MaxReplicas
	if !moved && !promoted {
		return nil
	}
	if n.Replica = n.Replica || promoted; n.Replica {
		s.settings.Replicas[n.Name] = n.Address
		put(c, layout.Settings, s.settings)
	}
	put(c, layout.Nodes+n.Name, n)
	return nil
}

func (a Authority) checkMove(ctx context.Context, r Request, n registry.Node, known bool) error {
	if known && r.Member && r.Moves < n.Moves {
		return refuse(Expelled, "cloned identity: a copy of this node's disk has taken over as %s at %s", n.Name, n.Address)
	}
	entries, _, err := registry.List(ctx, a.Store)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch {
		case e.ID == n.ID && e.Status != nil && e.Status.BootID != r.BootID:
			return refuse(InUse, "cloned identity: %s is running at %s", n.Name, n.Address)
		case e.ID == n.ID || e.Address != r.Address:
		case !known:
			return refuse(Denied, "the address %s belongs to node %s: run 'sudo nodectl remove %[2]s' in the cluster, or choose a subnet", r.Address, e.Name)
		case e.Replica && n.Replica: // a peer URL is unique; otherwise two nodes may swap addresses
			return refuse(Denied, "the address %s belongs to the replica %s", r.Address, e.Name)
		}
	}
	return nil
}

func (a Authority) certify(s snapshot, g Grant, key *ecdsa.PublicKey) (_ Grant, err error) {
	g.Settings, g.Trust = s.settings, s.trust
	if g.Node.Replica {
		g.CA, err = s.ca.Encode()
		return g, err
	}
	if g.NodeCert, err = s.ca.Issue(Subject(g.Node, layout.Node), key, a.Now(), s.settings.CertLifetime); err != nil {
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
