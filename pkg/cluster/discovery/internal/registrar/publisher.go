package registrar

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	retryEvery   = 2 * time.Second
	writeTimeout = 6 * time.Second
	maxOps       = 100 // in a transaction; kvd takes 128
)

// ErrNoLease is what Run reports while the node has no session.
var ErrNoLease = errors.New("cannot register services: this node is not connected; see 'nodectl cluster'")

// A Session waits until the node has a lease. done is closed when that may have changed.
type Session func(context.Context) (lease clientv3.LeaseID, done <-chan struct{}, err error)

// A Publisher makes the store hold a set of instances, under the node's lease. It writes only
// what changes.
//
// It leaves its keys behind when it stops. Its successor moves the healthy ones to a new lease
// and the others expire, so a restart of noded removes nothing from DNS.
type Publisher struct {
	client *clientv3.Client
	wake   chan struct{}

	mu     sync.Mutex
	wanted map[string]string
	dirty  map[string]bool // keys that may differ in the store
	lease  clientv3.LeaseID
	// deleted is when the store acknowledged the deletion of a key, or zero until it has.
	deleted map[string]time.Time
}

// NewPublisher returns a publisher with no instances.
func NewPublisher(client *clientv3.Client) *Publisher {
	return &Publisher{client: client, wake: make(chan struct{}, 1), wanted: map[string]string{}, dirty: map[string]bool{}, deleted: map[string]time.Time{}}
}

// Add registers an instance.
func (p *Publisher) Add(i service.Instance) { p.set(i.Key(), i.Encode()) }

// Remove deregisters an instance.
func (p *Publisher) Remove(i service.Instance) { p.set(i.Key(), "") }

// Update replaces an instance, if it is registered.
func (p *Publisher) Update(i service.Instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, registered := p.wanted[i.Key()]; registered {
		p.setLocked(i.Key(), i.Encode())
	}
}

func (p *Publisher) set(key, value string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLocked(key, value)
}

func (p *Publisher) setLocked(key, value string) {
	if p.wanted[key] == value {
		return
	}
	p.dirty[key] = true
	if value == "" {
		delete(p.wanted, key)
		p.deleted[key] = time.Time{}
	} else {
		p.wanted[key] = value
		delete(p.deleted, key)
	}
	tasks.Wake(p.wake)
}

// Observe takes a key as the store has it, with no value if it was deleted. A difference is
// repaired within retryEvery: somebody edited the key, or a write that timed out came late.
func (p *Publisher) Observe(kv *mvccpb.KeyValue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ours := kv.Lease != 0 && kv.Lease == int64(p.lease)
	value, wanted := p.wanted[string(kv.Key)]
	asWanted := ours && value == string(kv.Value)
	wrong := wanted && !asWanted
	leftOver := !wanted && ours
	if wrong || leftOver {
		p.dirty[string(kv.Key)] = true
	}
}

// ObserveMissing is Observe for the keys that a complete read did not find.
func (p *Publisher) ObserveMissing(found func(key string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.wanted {
		if !found(key) {
			p.dirty[key] = true
		}
	}
}

// Run publishes until ctx ends, and reports the outcome of each attempt.
func (p *Publisher) Run(ctx context.Context, session Session, report func(error)) {
	for ctx.Err() == nil {
		done, err := p.attach(ctx, session)
		if err == nil {
			err = p.flush(ctx)
		}
		if ctx.Err() == nil {
			report(err)
		}
		select {
		case <-ctx.Done():
		case <-done:
		case <-p.wake:
		case <-cadence.Next(retryEvery):
		}
	}
}

// attach takes the node's lease. All instances have to move if that is a new one.
func (p *Publisher) attach(ctx context.Context, session Session) (<-chan struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	lease, done, err := session(ctx)
	if err != nil {
		return nil, ErrNoLease
	}
	p.use(lease)
	return done, nil
}

func (p *Publisher) use(lease clientv3.LeaseID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if lease == p.lease {
		return
	}
	p.lease = lease
	for key := range p.wanted {
		p.dirty[key] = true
	}
}

func (p *Publisher) flush(ctx context.Context) error {
	for {
		ops := p.take()
		if len(ops) == 0 {
			return nil
		}
		limited, cancel := context.WithTimeout(ctx, writeTimeout)
		err := keyspace.Commit(limited, p.client, nil, ops...)
		cancel()
		if err != nil {
			p.mu.Lock()
			for _, op := range ops {
				p.dirty[string(op.KeyBytes())] = true
			}
			p.mu.Unlock()
			return fmt.Errorf("cannot register services: %w", err)
		}
		p.noteDeletions(ops)
	}
}

// noteDeletions takes acknowledged writes, and forgets the deletions that no drain waits for any more.
func (p *Publisher) noteDeletions(ops []clientv3.Op) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.deleted, func(_ string, at time.Time) bool { return !at.IsZero() && time.Since(at) > service.MaxDrain })
	for _, op := range ops {
		key := string(op.KeyBytes())
		if _, wanted := p.wanted[key]; op.IsDelete() && !wanted {
			p.deleted[key] = time.Now()
		}
	}
}

// lastListed returns the latest time at which clients may have found a removed instance in the
// store. It is zero if that was long ago, or never.
func (p *Publisher) lastListed(i service.Instance) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, removed := p.deleted[i.Key()]
	if removed && at.IsZero() {
		return time.Now()
	}
	return at
}

// take returns the next writes and marks their keys clean.
func (p *Publisher) take() (ops []clientv3.Op) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.dirty {
		if len(ops) == maxOps {
			break
		}
		if value, wanted := p.wanted[key]; wanted {
			ops = append(ops, keyspace.Key[string](key).PutUnder(p.lease, value))
		} else {
			ops = append(ops, keyspace.Key[string](key).Delete())
		}
		delete(p.dirty, key)
	}
	return ops
}

// Withdraw removes all instances at once, by revoking the node's lease. Call it AFTER Run has returned.
func (p *Publisher) Withdraw(ctx context.Context, store clientv3.Lease) error {
	p.mu.Lock()
	lease := p.lease
	p.mu.Unlock()
	if lease == 0 {
		return nil
	}
	_, err := store.Revoke(ctx, lease)
	return err
}
