package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Testimony is what a store or a node knows about CAs and revocations.
type Testimony struct {
	Trust registry.Trust
	CA    *pki.CA // the signer; nil for a watcher
}

// Merge returns stored with everything that known adds to it, and whether there was any. The
// caller must have reason to believe known. If that has replaced the signer but lacks the
// successor's key, the result has a new CA.
func Merge(stored, known Testimony, now time.Time) (merged Testimony, changed bool, err error) {
	stored, err = stored.sealed()
	if err != nil {
		return stored, false, err
	}
	known, err = known.sealed()
	if err != nil {
		return stored, false, err
	}
	if trust.Foreign(stored.Trust, known.Trust) {
		return stored, false, &registry.DamageError{Key: layout.Trust, Problem: "is another cluster's"}
	}
	if !trust.Lacks(stored.Trust, known.Trust, now) {
		return stored, false, nil
	}
	t := registry.Trust{
		Serial:  max(stored.Trust.Serial+1, known.Trust.Serial+1, now.UnixMilli()),
		Revoked: trust.Revocations(now, stored.Trust.Revoked, known.Trust.Revoked),
		Retired: trust.Union(stored.Trust.Retired, known.Trust.Retired),
		Rekey:   max(stored.Trust.Rekey, known.Trust.Rekey),
		Lockout: max(stored.Trust.Lockout, known.Trust.Lockout),
		Seats:   trust.SeatChanges(stored.Trust.Seats, known.Trust.Seats),
	}
	hasSuccessor := known.CA != nil && !slices.Contains(t.Retired, trust.Name(known.CA.Cert))
	signer := stored.CA
	switch {
	case !trust.Superseded(stored.Trust, known.Trust):
	case hasSuccessor:
		signer = known.CA
	default:
		signer, err = pki.NewCA(stored.CA)
		if err != nil {
			return stored, false, err
		}
	}
	t.CAs = pki.Encode(signer.Cert)
	for _, ca := range pki.Certificates(stored.Trust.CAs + known.Trust.CAs) {
		name := trust.Name(ca)
		if !slices.Contains(t.Retired, name) && !slices.Contains(trust.Trusted(t), name) {
			t.CAs += pki.Encode(ca)
		}
	}
	t, err = trust.Seal(t, signer)
	return Testimony{Trust: t, CA: signer}, true, err
}

// Remind tells the store what any node knows. It is believed only with the seal of a CA that the
// store trusts, or of a successor. The result says whether the store had forgotten anything.
func (a Authority) Remind(ctx context.Context, known registry.Trust) (bool, error) {
	if err := a.reconcileOwn(ctx); err != nil {
		return false, err
	}
	changed, err := a.reconcile(ctx, Testimony{Trust: known}, func(stored registry.Trust) bool { return trust.Vouches(stored, known) })
	if err != nil || changed {
		return changed, err
	}
	s, err := a.read(ctx)
	if err != nil {
		return false, err
	}
	return false, a.repeatChanges(ctx, s) // an earlier reminder may have been cut short
}

func (a Authority) reconcileOwn(ctx context.Context) error {
	if a.Own == nil {
		return nil
	}
	own, err := a.Own()
	if err != nil {
		return err
	}
	_, err = a.reconcile(ctx, own, func(registry.Trust) bool { return true })
	return err
}

func (a Authority) reconcile(ctx context.Context, known Testimony, credible func(stored registry.Trust) bool) (changed bool, err error) {
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		if !credible(s.trust) {
			return refuse(Denied, "no CA that the cluster trusts has signed this")
		}
		var merged Testimony
		merged, changed, err = Merge(Testimony{Trust: s.trust, CA: s.ca}, known, a.Now())
		if err != nil || !changed {
			return err
		}
		if merged.CA != s.ca { // as in a rotation
			c.putCA(merged.CA)
			c.add(tokenKeys.DeleteAll())
		}
		s.ca, s.trust = merged.CA, merged.Trust
		c.add(registry.TrustKey.Put(s.trust))
		return nil
	})
	if err != nil || !changed {
		return false, err
	}
	// The caller may be the last node that had anything to tell, so this does not end with its request.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), repeatTime)
	defer cancel()
	return true, a.repeatChanges(ctx, s)
}

// repeatTime limits the removals and demotions that follow from a reminder.
const repeatTime = time.Minute

// repeatChanges repeats the removals and demotions that came after the backup.
func (a Authority) repeatChanges(ctx context.Context, s snapshot) error {
	nodes, err := list(ctx, a.Store, registry.Nodes)
	if err != nil {
		return err
	}
	var failures []error
	for _, n := range nodes {
		var err error
		switch {
		case s.onlyReplica(n): // its successor has yet to be readmitted
		case s.revokes(n.ID):
			_, err = a.remove(ctx, target{name: n.Name, id: n.ID})
		case s.awaitsDemotion(n):
			_, err = a.demote(ctx, target{name: n.Name, id: n.ID})
		}
		gone := errors.Is(err, registry.UnknownError(n.Name)) // another reminder was faster
		if err != nil && !gone {
			failures = append(failures, fmt.Errorf("cannot repeat the removal or demotion of %s: %w", n.Name, err))
		}
	}
	return errors.Join(failures...)
}

// TakeOver makes heir the only replica of a cluster whose store it has restored or recovered, and
// ends all tokens. The other replicas become registry.Lost, and one with heir's name or address is
// removed. It returns the store's state after that, and may be repeated.
func (a Authority) TakeOver(ctx context.Context, heir registry.Node, known Testimony) (Grant, error) {
	if err := a.placeOnlyMember(ctx, heir.Address); err != nil {
		return Grant{}, err
	}
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		merged, _, err := Merge(Testimony{Trust: s.trust, CA: s.ca}, known, a.Now())
		if err != nil {
			return err
		}
		s.ca, s.trust = merged.CA, merged.Trust
		nodes, err := list(ctx, a.Store, registry.Nodes)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			a.succeed(s, c, n, heir)
		}
		s.settings.Replicas = map[string]netip.Addr{heir.Name: heir.Address}
		s.settings.TakenOver = a.Now().UTC()
		delete(s.settings.Reserved, heir.Name)
		for _, name := range s.settings.LostReplicas() {
			if s.settings.Seats() > s.settings.MaxReplicas {
				delete(s.settings.Reserved, name)
			}
		}
		a.recordSeat(s, heir, registry.SeatChange{})
		c.add(registry.Nodes.At(heir.Name).Put(heir))
		c.add(registry.SettingsKey.Put(s.settings))
		c.putCA(s.ca)
		c.putTrust(s)
		c.add(tokenKeys.DeleteAll()) // the store has forgotten which were spent
		return nil
	})
	if err != nil {
		return Grant{}, err
	}
	if err := a.repeatChanges(ctx, s); err != nil {
		return Grant{}, err
	}
	s, err = a.read(ctx)
	if err != nil {
		return Grant{}, err
	}
	return a.certify(s, Grant{Node: heir, Current: true}, nil)
}

// succeed decides what becomes of a node of the old store.
func (a Authority) succeed(s *snapshot, c *change, n, heir registry.Node) {
	wasReplica := n.Replica || s.lost(n)
	switch {
	case n.ID == heir.ID:
	case n.Name == heir.Name:
		a.dismiss(s, n)
		c.add(registry.Live.At(n.Name).Delete())
	case wasReplica && n.Address == heir.Address:
		a.evict(s, c, n)
	case n.Replica:
		beingDemoted := n.WatchOnly
		if !beingDemoted {
			s.reserve(n.Name, registry.Lost)
		}
		n.Replica, n.Lost = false, true
		c.add(registry.Nodes.At(n.Name).Put(n))
		// The store has renewed every lease, so a dead node would show as healthy. A live one reports the new trust, and so registers again.
		c.add(registry.Live.At(n.Name).Delete())
	}
}

func (s *snapshot) reserve(name string, why registry.Reservation) {
	if s.settings.Reserved == nil {
		s.settings.Reserved = map[string]registry.Reservation{}
	}
	s.settings.Reserved[name] = why
}
