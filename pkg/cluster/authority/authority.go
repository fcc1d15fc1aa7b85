// Package authority changes who belongs to a cluster: it admits and removes nodes, and issues and
// revokes tokens, credentials and CAs. Every change is a transaction in the store, so any replica's
// noded and any operator's nodectl may make one at any time. It needs the operator role.
package authority

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	tokenKeys      keyspace.Map[*Ticket]     = layout.Tokens
	credentialKeys keyspace.Map[Credential]  = layout.Credentials
	exposedKeys    keyspace.Map[fingerprint] = layout.Exposed
	expectedKeys   keyspace.Map[string]      = layout.Expected
	escrowKeys     keyspace.Map[[]byte]      = layout.Escrow
	portsClosedKey keyspace.Key[string]      = layout.PortsClosed
)

// A fingerprint of a CA is stored as a string of JSON.
type fingerprint string

// An Authority acts on a store.
type Authority struct {
	Store *clientv3.Client
	Now   func() time.Time
	// Own returns what the replica that runs this has on its disk. If it is set, Enroll and Remind
	// first bring a restored store up to date with that.
	Own func() (Testimony, error)

	// restartTime is how long a node must be without a status to count as down, where that locks it out.
	restartTime time.Duration
	// SeenUp, if it is not nil, is where Reap notes when it last saw each node up. It then spares a
	// node by the monotonic clock, although another replica's wall clock differs from this one's.
	SeenUp map[string]time.Time
}

// New returns the authority of a store.
func New(store *clientv3.Client) Authority {
	return Authority{Store: store, Now: time.Now, restartTime: 30 * time.Second}
}

// A snapshot is what every decision depends on.
type snapshot struct {
	revision int64
	settings registry.Settings
	trust    registry.Trust
	ca       *pki.CA
}

func (a Authority) read(ctx context.Context, options ...clientv3.OpOption) (snapshot, error) {
	keys, err := registry.ReadKeys(ctx, a.Store, options...)
	if err != nil {
		return snapshot{}, err
	}
	ca, err := registry.ReadCA(ctx, a.Store, keyspace.AtRevision(keys.Revision), keyspace.Stale())
	return snapshot{revision: keys.Revision, settings: keys.Settings, trust: keys.Trust, ca: ca}, err
}

// A change collects the writes of a transaction.
type change struct {
	ops []clientv3.Op
	// guards, if set, take the place of the condition that no record of the cluster has changed.
	guards []clientv3.Cmp
	err    error
	// isQuiet says that it is bookkeeping, and gets no event.
	isQuiet bool
}

func (c *change) add(writes ...keyspace.Write) { c.ops = append(c.ops, writes...) }

func (c *change) putCA(ca *pki.CA) {
	text, err := ca.Encode()
	c.add(registry.CAKey.Put(text))
	c.err = errors.Join(c.err, err)
}

// putTrust seals s.trust with s.ca, and writes it. A transaction may do that once.
func (c *change) putTrust(s *snapshot) {
	sealed, err := trust.Seal(s.trust, s.ca)
	s.trust = sealed
	c.err = errors.Join(c.err, err)
	c.add(registry.TrustKey.Put(sealed))
}

// update commits what decide makes of the current state, and repeats that if the state has changed.
func (a Authority) update(ctx context.Context, decide func(*snapshot, *change) error) (snapshot, error) {
	for {
		s, err := a.read(ctx)
		if err != nil {
			return s, err
		}
		var c change
		if err := decide(&s, &c); err != nil {
			return s, err
		}
		if c.err != nil || len(c.ops) == 0 {
			return s, c.err
		}
		records := []keyspace.Map[[]byte]{layout.Settings, layout.Trust, layout.Nodes, layout.Credentials, layout.Secrets}
		unchanged := lists.Map(records, func(m keyspace.Map[[]byte]) clientv3.Cmp { return m.NoneAfter(s.revision) })
		if c.guards != nil {
			unchanged = c.guards
		}
		writing := ctx
		if c.isQuiet {
			writing = events.Quiet(ctx)
		}
		if err := keyspace.Commit(writing, a.Store, unchanged, c.ops...); !errors.Is(err, keyspace.ErrConflict) {
			return s, err
		}
	}
}

// list fails if a value is damaged.
func list[T any](ctx context.Context, store clientv3.KV, m keyspace.Map[T]) ([]T, error) {
	values := []T{}
	if _, err := m.To(&values).Fetch(ctx, store); err != nil {
		return nil, err
	}
	return values, nil
}

// Found writes a new cluster into a store that already enforces Policy. It may be repeated.
func (a Authority) Found(ctx context.Context, ca *pki.CA, g Grant, ticket *Ticket) error {
	secret, err := ca.Encode()
	if err != nil {
		return err
	}
	stored, err := registry.CAKey.FetchValue(ctx, a.Store)
	if err != nil || stored == secret {
		return err
	}
	if err := a.placeOnlyMember(ctx, g.Node.Address); err != nil {
		return err
	}
	// Until the policy took effect, anybody could write these.
	stale := []keyspace.Write{keyspace.Map[[]byte](layout.Root).DeleteAll(), keyspace.Map[[]byte](v2store.Directories + layout.Reserved).DeleteAll()}
	for _, path := range []string{"", "/", layout.Reserved[:len(layout.Reserved)-1]} {
		stale = append(stale, keyspace.Key[[]byte](v2store.Directories+path).Delete())
	}
	if err := keyspace.Commit(ctx, a.Store, nil, stale...); err != nil {
		return err
	}
	c := change{ops: []keyspace.Write{registry.FormatKey.Put(layout.Format)}}
	c.putCA(ca)
	c.add(registry.SettingsKey.Put(g.Settings), registry.TrustKey.Put(g.Trust), registry.Nodes.At(g.Node.Name).Put(g.Node))
	if ticket != nil {
		c.add(tokenKeys.At(ticket.ID).Put(ticket))
	}
	if c.err != nil {
		return c.err
	}
	return keyspace.Commit(ctx, a.Store, nil, c.ops...)
}
