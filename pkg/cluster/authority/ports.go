package authority

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file decides whether a cluster of one node needs its ports. See docs/adr/0056-host-firewall.md.
//
// noded writes layout.PortsClosed BEFORE it closes them, and only if no new caller has appeared. It deletes
// the key AFTER it has opened them. So whoever adds a caller, and then finds no such key, knows that they are open.

// A Route is how the holder of credentials reaches the cluster.
type Route string

// The routes. Stored credentials may have none.
const (
	Direct  Route = "direct" // through the cluster's ports
	OverSSH Route = "ssh"    // only through a context's SSH login
)

// A Demand says who needs the ports of a node.
type Demand struct {
	// Peers are the addresses of the other nodes.
	Peers []netip.Addr
	// IsCertain says that there is another node, a server that may join, or the holder of direct credentials.
	IsCertain bool
	// Doubtful are the credentials of contexts whose route is unknown.
	Doubtful []Credential
	// Until is when the first token or certificate that counts expires, or the zero value.
	Until time.Time

	revision int64
}

// Exists reports whether the ports must be open.
func (d Demand) Exists() bool { return d.IsCertain || len(d.Doubtful) > 0 }

// callers are the records of all who might connect to a node.
type callers struct {
	nodes       []registry.Node
	tickets     []Ticket
	credentials []Credential // with their Status
	expected    int64
}

func (c callers) demand(self string, now time.Time) Demand {
	d := Demand{IsCertain: c.expected > 0}
	lastsUntil := func(end time.Time) {
		if d.Until.IsZero() || end.Before(d.Until) {
			d.Until = end
		}
	}
	for _, n := range c.nodes {
		if n.Name != self {
			d.IsCertain = true
			d.Peers = append(d.Peers, n.Address)
		}
	}
	for _, t := range c.tickets {
		if t.Used < t.Uses && now.Before(t.Expires) {
			d.IsCertain = true
			lastsUntil(t.Expires)
		}
	}
	for _, one := range c.credentials {
		works := now.Before(one.Expires) && one.Status != retiredCA
		if !works || one.Route == OverSSH {
			continue
		}
		lastsUntil(one.Expires)
		if isContext := one.Renewal > 0; isContext && one.Route == "" {
			d.Doubtful = append(d.Doubtful, one)
		} else {
			d.IsCertain = true
		}
	}
	return d
}

// DemandPrefixes returns the keys on which a Demand depends.
func DemandPrefixes() []string {
	return []string{layout.Nodes, layout.Tokens, layout.Credentials, layout.Expected, layout.Trust}
}

// Demand reads who needs the ports of a node.
func (a Authority) Demand(ctx context.Context, node string) (Demand, error) {
	var c callers
	revision, err := expectedKeys.Range().ToCount(&c.expected).Fetch(ctx, a.Store)
	if err != nil {
		return Demand{}, err
	}
	c.tickets, err = a.Tickets(ctx) // BEFORE the nodes, because a join turns a token into a node
	if err != nil {
		return Demand{}, err
	}
	c.nodes, err = list(ctx, a.Store, registry.Nodes)
	if err != nil {
		return Demand{}, err
	}
	c.credentials, err = a.Review(ctx)
	if err != nil {
		return Demand{}, err
	}
	d := c.demand(node, a.Now())
	d.revision = revision
	return d, nil
}

// AnnounceClosing reports whether a node with that version may close its ports. It may not if the demand is outdated.
func (a Authority) AnnounceClosing(ctx context.Context, d Demand, version string) (bool, error) {
	unchanged := lists.Map(DemandPrefixes(), func(prefix string) clientv3.Cmp { return keyspace.Map[[]byte](prefix).NoneAfter(d.revision) })
	announce := keyspace.Unless(portsClosedKey.Has(version), portsClosedKey.Put(version))
	err := keyspace.Commit(ctx, a.Store, unchanged, announce)
	if errors.Is(err, keyspace.ErrConflict) {
		return false, nil
	}
	return err == nil, err
}

// AnnounceOpen undoes AnnounceClosing.
func (a Authority) AnnounceOpen(ctx context.Context) error {
	return portsClosedKey.Remove(ctx, a.Store)
}

// awaitPorts follows the commit of a new caller. It returns when the firewall admits that caller.
func (a Authority) awaitPorts(ctx context.Context, settings registry.Settings) error {
	if len(settings.Replicas) != 1 {
		return nil
	}
	for name := range settings.Replicas {
		for wasClosed := false; ; wasClosed = true {
			isClosed, err := a.hasClosedPorts(ctx, name)
			if wasClosed && ctx.Err() != nil {
				return fmt.Errorf("%s has not opened the cluster's ports in its firewall; see 'nodectl cluster' and 'journalctl -u noded' there", name)
			}
			if err != nil {
				return err
			}
			if !isClosed {
				break
			}
			clock.Sleep(ctx, 50*time.Millisecond)
		}
	}
	return nil
}

func (a Authority) hasClosedPorts(ctx context.Context, node string) (bool, error) {
	var closed keyspace.Entry[string]
	var live keyspace.Entry[registry.Status]
	_, err := keyspace.FetchAll(ctx, a.Store, []keyspace.Query{portsClosedKey.ToEntry(&closed), registry.Live.At(node).ToEntry(&live)})
	if err != nil || !closed.Exists() {
		return false, err
	}
	if live.IsDamaged {
		return false, fmt.Errorf("cannot decode %s: %w", registry.Live.At(node), keyspace.ErrDamaged)
	}
	return !live.Exists() || live.Value.Version == closed.Value, nil
}

// ExpectServer opens the cluster's ports for a server that has no token yet, until the lease expires or is revoked.
func (a Authority) ExpectServer(ctx context.Context, ttl time.Duration) (clientv3.LeaseID, error) {
	lease, err := a.Store.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return 0, err
	}
	s, err := a.update(ctx, func(_ *snapshot, c *change) error {
		c.add(expectedKeys.At(fmt.Sprintf("%x", lease.ID)).PutUnder(lease.ID, ""))
		return nil
	})
	if err != nil {
		return 0, err
	}
	return lease.ID, a.awaitPorts(ctx, s.settings)
}

// SetRoute changes all credentials with a name, or the one with an ID, and returns how many there are.
func (a Authority) SetRoute(ctx context.Context, which string, route Route) (int, error) {
	if route != Direct && route != OverSSH {
		return 0, fmt.Errorf("invalid route %.40q: use %s or %s", route, OverSSH, Direct)
	}
	var meant []Credential
	for isLeft := true; isLeft; {
		s, err := a.update(ctx, func(_ *snapshot, c *change) (err error) {
			meant, err = a.Credentials(ctx)
			meant = slices.DeleteFunc(meant, func(one Credential) bool { return one.Name != which && one.ID != which })
			for _, record := range meant {
				if record.Route != route && len(c.ops) < maxPruned {
					record.Route = route
					c.add(credentialKeys.At(record.ID).Put(record))
				}
			}
			isLeft = len(c.ops) == maxPruned
			return err
		})
		if err != nil {
			return 0, err
		}
		works := slices.ContainsFunc(meant, func(one Credential) bool { return a.Now().Before(one.Expires) && s.status(one, a.Now()) != retiredCA })
		if !isLeft && works && route == Direct {
			return len(meant), a.awaitPorts(ctx, s.settings)
		}
	}
	if len(meant) == 0 {
		return 0, noSuchCredentials(which)
	}
	return len(meant), nil
}
