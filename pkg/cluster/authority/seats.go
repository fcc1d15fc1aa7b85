package authority

import (
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

// Configure changes the cluster's settings with edit, and returns them.
func (a Authority) Configure(ctx context.Context, edit func(*registry.Settings)) (registry.Settings, error) {
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		edit(&s.settings)
		if err := s.settings.Check(); err != nil {
			return err
		}
		if seats := s.settings.Seats(); seats > s.settings.MaxReplicas {
			return fmt.Errorf("%d nodes have or are due a replica: choose which of them lose it, with 'sudo nodectl demote NODE'", seats)
		}
		c.add(registry.SettingsKey.Put(s.settings))
		return nil
	})
	if err == nil && s.settings.ReapAfter == 0 {
		// This only ends every DownSince. No replica will look at them until reaping is on again.
		_, err = a.Reap(ctx)
	}
	return s.settings, err
}

// Promote reserves a replica for a running watcher, and waits until the node has taken it. It
// raises the number of replicas if all are taken.
func (a Authority) Promote(ctx context.Context, name string) error {
	_, err := a.update(ctx, func(s *snapshot, c *change) error {
		n, _, err := registry.Get(ctx, a.Store, name)
		if err != nil {
			return err
		}
		live, err := registry.Live.At(name).Fetch(ctx, a.Store)
		switch {
		case err != nil:
			return err
		case n.Leaving:
			return fmt.Errorf("%s is being removed", name)
		case n.Replica && n.WatchOnly:
			return fmt.Errorf("the demotion of %s is unfinished: repeat 'sudo nodectl demote %[1]s' first", name)
		case n.Replica:
			return nil
		case !live.Exists():
			return fmt.Errorf("%s is down", name)
		}
		n.WatchOnly = false
		s.reserve(name, registry.Promoted)
		s.settings.MaxReplicas = max(s.settings.MaxReplicas, s.settings.Seats())
		c.add(registry.Nodes.At(name).Put(n))
		c.add(registry.SettingsKey.Put(s.settings))
		a.recordSeat(s, n, registry.SeatChange{})
		c.putTrust(s)
		return s.settings.Check()
	})
	if err != nil {
		return err
	}
	err = a.await(ctx, func(ctx context.Context, entries []registry.Entry) bool {
		i := slices.IndexFunc(entries, func(e registry.Entry) bool { return e.Name == name && e.Replica && e.Status != nil })
		members, err := a.Store.MemberList(ctx)
		if i < 0 || err != nil {
			return false
		}
		m := MemberOf(members.Members, name, entries[i].Address)
		return m != nil && m.Name != "" // it has run
	})
	if err != nil {
		return fmt.Errorf("%s is due a replica, but does not run it yet; see 'nodectl cluster' there, or undo this with 'sudo nodectl demote %[1]s'", name)
	}
	return nil
}

// Demote makes a node a watcher for good, and reports whether it had a replica; call Avoid first.
// If all replicas were taken it lowers their number, so that no other node gets the CA's key in
// passing. It rotates the CA as Remove does. It waits until a running node has followed. An interrupted demotion is finished by repeating it.
func (a Authority) Demote(ctx context.Context, name string) (hadReplica bool, err error) {
	live, err := registry.Live.At(name).Fetch(ctx, a.Store)
	if err != nil {
		return false, err
	}
	hadReplica, err = a.demote(ctx, target{name: name, rotates: true})
	if err != nil || !hadReplica || !live.Exists() {
		return hadReplica, err
	}
	return true, a.awaitWatcher(ctx, name)
}

func (a Authority) demote(ctx context.Context, t target) (hadReplica bool, err error) {
	name := t.name
	before, err := a.unseat(ctx, t, func(n *registry.Node, begun bool) { n.WatchOnly = begun })
	if err != nil {
		return false, err
	}
	_, err = a.update(ctx, func(s *snapshot, c *change) error {
		n, err := a.find(ctx, t)
		if err != nil {
			return err
		}
		if n.Replica && t.rotates {
			if err := a.replaceExposedCA(s, c, name); err != nil {
				return err
			}
		}
		wasFull := s.settings.Seats() >= s.settings.MaxReplicas
		delete(s.settings.Replicas, name)
		delete(s.settings.Reserved, name)
		if len(s.settings.Replicas) == 0 {
			return fmt.Errorf("%s holds the only replica of the store", name)
		}
		if wasFull {
			s.settings.MaxReplicas = s.settings.Seats()
		}
		n.Replica = false
		c.add(registry.Nodes.At(name).Put(n))
		c.add(registry.SettingsKey.Put(s.settings))
		a.recordSeat(s, n, registry.SeatChange{Demoted: true})
		c.putTrust(s)
		return nil
	})
	return before.Replica, err
}

// recordSeat adds a change to s.trust, under its next serial. Survivors tell a restored store of it.
func (a Authority) recordSeat(s *snapshot, n registry.Node, change registry.SeatChange) {
	a.advance(s)
	change.Serial = s.trust.Serial
	s.trust.Seats = trust.SeatChanges(s.trust.Seats, map[string]registry.SeatChange{n.SeatKey(): change})
}

func (s *snapshot) onlyReplica(n registry.Node) bool {
	return n.Replica && len(s.settings.Replicas) == 1
}

// awaitsDemotion reports whether a restore has set a record back to before the node's demotion.
func (s *snapshot) awaitsDemotion(n registry.Node) bool {
	done := n.WatchOnly && !n.Replica
	return s.trust.Seats[n.SeatKey()].Demoted && !done && !s.onlyReplica(n)
}

// checkDemotion keeps the CA's key from a node until its demotion has been repeated.
func (e *enrollment) checkDemotion(context.Context) error {
	if e.s.awaitsDemotion(e.node) {
		return refuse(Denied, "node %s was demoted after the backup of the restored store: if this lasts, run 'sudo nodectl demote %[1]s' in the cluster", e.node.Name)
	}
	return nil
}
