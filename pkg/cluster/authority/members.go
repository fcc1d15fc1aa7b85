package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func peerURL(address netip.Addr) string { return local.URL(address, layout.PeerPort) }

// MemberOf returns a node's member of the store, or nil. One that never ran has no name.
func MemberOf(members []*etcdserverpb.Member, name string, address netip.Addr) *etcdserverpb.Member {
	return lists.First(members, func(m *etcdserverpb.Member) bool {
		return m.Name == name || slices.Contains(m.PeerURLs, peerURL(address))
	})
}

func (a Authority) ensureMember(ctx context.Context, n registry.Node, before netip.Addr) error {
	reply, err := a.Store.MemberList(ctx)
	if err != nil {
		return err
	}
	m, urls := MemberOf(reply.Members, n.Name, n.Address), []string{peerURL(n.Address)}
	if m == nil && before.IsValid() {
		m = MemberOf(reply.Members, n.Name, before)
	}
	if m == nil {
		_, err = a.Store.MemberAddAsLearner(ctx, urls)
	} else if !slices.Equal(m.PeerURLs, urls) {
		_, err = a.Store.MemberUpdate(ctx, m.ID, urls)
	}
	return err
}

// Avoid points the client at the replicas other than a node's.
func (a Authority) Avoid(ctx context.Context, name string) error {
	s, err := a.read(ctx)
	if err != nil {
		return err
	}
	_, replica := s.settings.Replicas[name]
	if replica && len(s.settings.Replicas) > 1 {
		delete(s.settings.Replicas, name)
		a.Store.SetEndpoints(local.State{Settings: s.settings}.Endpoints()...)
	}
	return nil
}

// Remove takes a node out of the cluster and revokes its certificates; call Avoid first.
// If the node has the CA's key, it also rotates the CA; call RetireExposed afterwards.
// An interrupted removal is finished by repeating it.
func (a Authority) Remove(ctx context.Context, name string) (registry.Node, error) {
	return a.remove(ctx, target{name: name, rotates: true})
}

// A target is the node with a name and, unless that is empty, with an ID.
type target struct {
	name, id string
	// rotates is false where a restored store repeats a change, because it has learnt of that change's rotation too.
	rotates bool
}

func (a Authority) find(ctx context.Context, t target) (registry.Node, error) {
	n, _, err := registry.Get(ctx, a.Store, t.name)
	if err == nil && t.id != "" && n.ID != t.id {
		return registry.Node{}, registry.UnknownError(t.name)
	}
	return n, err
}

func (a Authority) remove(ctx context.Context, t target) (registry.Node, error) {
	n, err := a.unseat(ctx, t, func(n *registry.Node, begun bool) { n.Leaving = begun })
	if err != nil {
		return n, err
	}
	_, err = a.update(ctx, func(s *snapshot, c *change) error {
		_, err := a.find(ctx, target{name: n.Name, id: n.ID})
		gone := errors.Is(err, registry.UnknownError(n.Name))
		if gone && s.revokes(n.ID) {
			return nil // another removal was faster, and the name may be a new node's
		}
		if err != nil && !gone {
			return err
		}
		if hasKey := n.Replica || s.lost(n); hasKey && t.rotates {
			if err := a.replaceExposedCA(s, c, n.Name); err != nil {
				return err
			}
		}
		a.evict(s, c, n)
		c.add(registry.SettingsKey.Put(s.settings))
		c.putTrust(s)
		return nil
	})
	return n, err
}

// unseat removes a node's member of the store, if it has one. It marks the record first, so that
// the node does not add its member again, and takes the mark back if the store refuses.
func (a Authority) unseat(ctx context.Context, t target, mark func(n *registry.Node, begun bool)) (n registry.Node, err error) {
	name := t.name
	_, err = a.update(events.With(ctx, events.Event{Result: events.Started}), func(s *snapshot, c *change) error {
		n, err = a.find(ctx, t)
		if err != nil {
			return err
		}
		if n.Replica && len(s.settings.Replicas) == 1 {
			return fmt.Errorf("%s holds the only replica of the store", name)
		}
		mark(&n, true)
		c.add(registry.Nodes.At(name).Put(n))
		return nil
	})
	if err != nil {
		return n, err
	}
	err = a.removeMember(ctx, n)
	if !errors.Is(err, errNeeded) {
		return n, err
	}
	_, undo := registry.Change(events.With(ctx, events.Event{Result: events.Failed}), a.Store, name, func(n *registry.Node) error {
		mark(n, false)
		return nil
	})
	return n, errors.Join(err, undo)
}

// evict deletes a node's keys and revokes its certificates. The caller writes the settings and the trust.
func (a Authority) evict(s *snapshot, c *change, n registry.Node) {
	a.dismiss(s, n)
	c.add(registry.Nodes.At(n.Name).Delete(), registry.Live.At(n.Name).Delete(), escrowKeys.At(n.Name).Delete())
}

// dismiss is evict for a node whose record is about to be overwritten.
func (a Authority) dismiss(s *snapshot, n registry.Node) {
	until := a.Now().Add(s.settings.CertLifetime)
	if n.Replica || s.lost(n) {
		until = time.Time{} // it renews its own certificates
	}
	for _, id := range append([]string{n.ID}, n.FormerIDs...) {
		a.revoke(s, id, until)
	}
	delete(s.settings.Replicas, n.Name)
	delete(s.settings.Reserved, n.Name)
}

// placeOnlyMember gives the one member of a new or restored store its peer URL.
func (a Authority) placeOnlyMember(ctx context.Context, address netip.Addr) error {
	reply, err := a.Store.MemberList(ctx)
	if err != nil {
		return err
	}
	if len(reply.Members) != 1 {
		return fmt.Errorf("the store has %d members; remove the others with 'sudo kvctl member remove'", len(reply.Members))
	}
	member, urls := reply.Members[0], []string{peerURL(address)}
	if slices.Equal(member.PeerURLs, urls) {
		return nil
	}
	_, err = a.Store.MemberUpdate(ctx, member.ID, urls)
	return err
}

var errNeeded = errors.New("the other replicas would have no quorum; bring them back or remove the ones that are down first")

// settleTime is how long a removal waits for the other members to count as healthy.
const settleTime = 15 * time.Second

func (a Authority) removeMember(ctx context.Context, n registry.Node) error {
	for began := time.Now(); n.Replica; {
		reply, err := a.Store.MemberList(ctx)
		if err != nil {
			return err
		}
		m := MemberOf(reply.Members, n.Name, n.Address)
		if m == nil {
			break
		}
		if !slices.ContainsFunc(reply.Members, func(o *etcdserverpb.Member) bool { return o != m && !o.IsLearner }) {
			for _, heir := range reply.Members {
				if _, err := a.Store.MemberPromote(ctx, heir.ID); err == nil {
					break
				}
			}
		}
		_, err = a.Store.MemberRemove(ctx, m.ID)
		if err == nil {
			break
		}
		if time.Since(began) > settleTime {
			if errors.Is(err, rpctypes.ErrUnhealthy) || errors.Is(err, rpctypes.ErrMemberNotEnoughStarted) {
				return errNeeded
			}
			return err
		}
		if !clock.Sleep(ctx, 500*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// revoke adds an ID to s.trust, and forgets the oldest ones if there are many.
func (a Authority) revoke(s *snapshot, id string, until time.Time) {
	s.trust.Revoked = trust.Revocations(a.Now(), s.trust.Revoked, map[string]time.Time{id: until.UTC().Truncate(time.Second)})
	a.advance(s)
}

func (s *snapshot) revokes(id string) bool {
	_, revoked := s.trust.Revoked[id]
	return revoked
}

// advance gives s.trust its next serial. Nodes ignore one below their own, and after a restore
// theirs may be ahead of the store's; so it follows the clock.
func (a Authority) advance(s *snapshot) { s.trust.Serial = max(s.trust.Serial+1, a.Now().UnixMilli()) }
