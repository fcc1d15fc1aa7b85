// Package lease knows which keys live only as long as somebody keeps their lease alive.
// Which leases there are, and their keys, is replicated; when they end is not: only the
// leader counts the time, and a new leader gives every lease its time again, so that no lease
// ends early (see Note). The clock comes in as a value.
package lease

import (
	"cmp"
	"container/heap"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

var (
	// ErrExists says that the lease's id is taken.
	ErrExists = errors.New("lease: lease already exists")
	// ErrNotFound says that there is no such lease (any more).
	ErrNotFound = errors.New("lease: lease not found")
	// ErrTTL says that the time to live is larger than MaxTTL.
	ErrTTL = errors.New("lease: too large lease TTL")
	// ErrNotPrimary says that this member is not the one that counts the time.
	ErrNotPrimary = errors.New("lease: not the leader")
)

// MaxTTL is the longest time to live, in seconds; etcd's.
const MaxTTL = 9_000_000_000

// A Lease is one lease as it is to others.
type Lease struct {
	ID  int64
	TTL int64 // seconds
}

type lease struct {
	Lease
	keys   map[string]struct{}
	left   int64     // seconds that a new leader gives it; 0 for all of TTL
	expiry time.Time // zero on a member that does not count the time
	at     int       // in the heap; -1 when not there
}

// Leases holds all leases of the store. Its methods may be called from several goroutines.
type Leases struct {
	mu      sync.Mutex
	byID    map[int64]*lease
	byKey   map[string]int64
	queue   queue // by expiry, when primary
	primary bool
}

// New returns no leases.
func New() *Leases {
	return &Leases{byID: map[int64]*lease{}, byKey: map[string]int64{}}
}

// Grant adds a lease.
func (l *Leases) Grant(id, ttl int64, now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ttl > MaxTTL {
		return ErrTTL
	}
	if _, ok := l.byID[id]; ok {
		return ErrExists
	}
	granted := &lease{Lease: Lease{id, ttl}, keys: map[string]struct{}{}, at: -1}
	l.byID[id] = granted
	if l.primary {
		l.extend(granted, now, granted.full())
	}
	return nil
}

func (l *Leases) extend(x *lease, now time.Time, by time.Duration) {
	x.expiry = now.Add(by)
	if deadline, ok := Deadline(x.ID); ok {
		x.expiry = deadline
	}
	if x.at < 0 {
		heap.Push(&l.queue, x)
	} else {
		heap.Fix(&l.queue, x.at)
	}
}

// Release removes a lease if no key lives with it any more, and says whether it did.
func (l *Leases) Release(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	released := l.byID[id]
	if released == nil || len(released.keys) > 0 {
		return false
	}
	l.remove(released)
	return true
}

func (l *Leases) remove(x *lease) {
	delete(l.byID, x.ID)
	if x.at >= 0 {
		heap.Remove(&l.queue, x.at)
	}
}

// Revoke removes a lease and returns its keys, sorted, which are to be deleted.
func (l *Leases) Revoke(id int64) ([]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	revoked, ok := l.byID[id]
	if !ok {
		return nil, ErrNotFound
	}
	l.remove(revoked)
	keys := sorted(revoked.keys)
	for _, key := range keys {
		delete(l.byKey, key)
	}
	return keys, nil
}

func sorted(keys map[string]struct{}) []string {
	list := slices.AppendSeq(make([]string, 0, len(keys)), maps.Keys(keys))
	slices.Sort(list)
	return list
}

// Attach says that key now lives with the lease id, and no longer with the one it had. An
// id of 0 means that it lives by itself.
func (l *Leases) Attach(key string, id int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	old, had := l.byKey[key]
	if !had && id == 0 || had && old == id {
		return nil
	}
	if id != 0 && l.byID[id] == nil {
		return ErrNotFound
	}
	if had {
		delete(l.byID[old].keys, key)
		delete(l.byKey, key)
	}
	if id != 0 {
		l.byID[id].keys[key], l.byKey[key] = struct{}{}, id
	}
	return nil
}

// Exists says whether there is a lease with the id.
func (l *Leases) Exists(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byID[id] != nil
}

// Len returns the number of leases.
func (l *Leases) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.byID)
}

// Holds returns how many keys a lease has, and whether key is one of them.
func (l *Leases) Holds(id int64, key []byte) (keys int, has bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.byID[id]; x != nil {
		return len(x.keys), l.byKey[string(key)] == id
	}
	return 0, false
}

// Lead begins to count the time of every lease, from the start or from what was noted.
func (l *Leases) Lead(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.primary = true
	for _, x := range l.byID {
		l.extend(x, now, x.full())
	}
}

// Follow stops counting: another member leads.
func (l *Leases) Follow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.primary, l.queue = false, nil
	for _, x := range l.byID {
		x.expiry, x.at = time.Time{}, -1
	}
}

// Renew gives a lease its full time again and returns it in seconds.
func (l *Leases) Renew(id int64, now time.Time) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.primary {
		return 0, ErrNotPrimary
	}
	x := l.byID[id]
	if x == nil || !x.expiry.After(now) { // it has ended; its revocation is under way
		return 0, ErrNotFound
	}
	l.extend(x, now, time.Duration(x.TTL)*time.Second)
	return x.TTL, nil
}

// Expired returns up to limit leases whose time is over, sorted by id. They stay until they
// are revoked.
func (l *Leases) Expired(now time.Time, limit int) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var ids []int64
	// The heap's order: children come after their parent, so whole branches are passed by.
	var visit func(i int)
	visit = func(i int) {
		if i >= len(l.queue) || len(ids) == limit || l.queue[i].expiry.After(now) {
			return
		}
		ids = append(ids, l.queue[i].ID)
		visit(2*i + 1)
		visit(2*i + 2)
	}
	visit(0)
	slices.Sort(ids)
	return ids
}

// Left returns a lease and the seconds it has left, -1 when its time is over.
func (l *Leases) Left(id int64, now time.Time) (Lease, int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.byID[id]
	switch {
	case x == nil:
		return Lease{}, 0, ErrNotFound
	case !l.primary:
		return x.Lease, 0, ErrNotPrimary
	case !x.expiry.After(now):
		return x.Lease, -1, nil
	}
	return x.Lease, int64(x.expiry.Sub(now).Seconds()), nil
}

// Keys returns the keys of a lease, sorted.
func (l *Leases) Keys(id int64) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.byID[id]; x != nil {
		return sorted(x.keys)
	}
	return nil
}

// All returns the leases, sorted by id.
func (l *Leases) All() []Lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]Lease, 0, len(l.byID))
	for _, x := range l.byID {
		all = append(all, x.Lease)
	}
	slices.SortFunc(all, byID)
	return all
}

func byID(a, b Lease) int { return cmp.Compare(a.ID, b.ID) }

// queue is a heap of the leases, the next one to end on top.
type queue []*lease

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].expiry.Before(q[j].expiry) }
func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].at, q[j].at = i, j
}

func (q *queue) Push(x any) {
	added := x.(*lease)
	added.at = len(*q)
	*q = append(*q, added)
}

func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	(*q)[len(*q)-1] = nil
	*q = (*q)[:len(*q)-1]
	last.at = -1
	return last
}
