// Package lockqueue reads the queues of the nodes that want a lock, and decides what a node in
// one has to do. The node whose key is the oldest holds the lock, as in etcd's mutex.
package lockqueue

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Candidacy is what a node says of itself in a queue.
type Candidacy struct {
	// Active says that the node has started the units.
	Active bool `json:"active,omitempty"`
	// Unfit is why the node would rather not hold the lock.
	Unfit     string       `json:"unfit,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// CannotCarry is the Candidacy.Unfit of a node that refuses an address, such as that of its router.
const CannotCarry = "cannot carry the address"

// An Entry is one node's place in a queue.
type Entry struct {
	Lock string
	Node string
	Candidacy

	Key      string
	Value    string
	Lease    clientv3.LeaseID
	Created  int64 // a revision
	Modified int64 // a revision
}

// Prefix begins the keys of a lock.
func Prefix(lock string) string { return layout.Locks + lock + "/" }

// Key is that of one boot of a node. A node that has rebooted waits behind its former self.
func Key(lock, node, bootID string) string { return Prefix(lock) + node + "/" + bootID }

// A Queue has the holder first.
type Queue []Entry

// Read returns the entries below a prefix, by lock and then from the oldest.
func Read(ctx context.Context, store clientv3.KV, prefix string, options ...clientv3.OpOption) (Queue, error) {
	reply, err := store.Get(ctx, prefix, append(options, clientv3.WithPrefix())...)
	if err != nil {
		return nil, fmt.Errorf("cannot read the locks: %w", err)
	}
	return Sorted(lists.Map(reply.Kvs, EntryOf)), nil
}

// EntryOf decodes a key below layout.Locks.
func EntryOf(kv *mvccpb.KeyValue) Entry {
	e := Entry{Key: string(kv.Key), Value: string(kv.Value), Lease: clientv3.LeaseID(kv.Lease), Created: kv.CreateRevision, Modified: kv.ModRevision}
	lock, rest, _ := strings.Cut(strings.TrimPrefix(e.Key, layout.Locks), "/")
	e.Lock = lock
	e.Node, _, _ = strings.Cut(rest, "/")
	if json.Unmarshal(kv.Value, &e.Candidacy) != nil {
		e.Candidacy = Candidacy{Unfit: "unreadable"} // it keeps its place, because it may be the holder
	}
	return e
}

// Sorted sorts entries in place, by lock and then from the oldest.
func Sorted(entries []Entry) Queue {
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Lock, b.Lock), cmp.Compare(a.Created, b.Created)) })
	return entries
}

// Find returns the entry with a key.
func (q Queue) Find(key string) (Entry, bool) {
	return lists.Find(q, func(e Entry) bool { return e.Key == key })
}

// OwnerOf returns the lock that has claimed a floating address first, or "".
func (q Queue) OwnerOf(address netip.Addr) string {
	claims := slices.DeleteFunc(slices.Clone(q), func(e Entry) bool { return !slices.Contains(e.Addresses, address) })
	if len(claims) == 0 {
		return ""
	}
	return slices.MinFunc(claims, func(a, b Entry) int { return cmp.Compare(a.Created, b.Created) }).Lock
}

// Floating returns the node that holds each floating address, given the queues of all locks.
func (q Queue) Floating() map[netip.Addr]string {
	holders := map[netip.Addr]string{}
	for i, e := range q {
		isHolder := i == 0 || q[i-1].Lock != e.Lock
		if !isHolder || e.Unfit == CannotCarry {
			continue
		}
		for _, address := range e.Addresses {
			if q.OwnerOf(address) == e.Lock {
				holders[address] = e.Node
			}
		}
	}
	return holders
}

// A Role is what a node has to do.
type Role int

// The roles.
const (
	Wait  Role = iota // run nothing
	Hold              // run the units
	Yield             // stop the units, and THEN go to the end of the queue
)

// Role decides for the node with a key. An unfit holder stays if no other node is fit: a service
// on a drained node is better than none.
func (q Queue) Role(key string) Role {
	if len(q) == 0 || q[0].Key != key {
		return Wait
	}
	hasSuccessor := slices.ContainsFunc(q[1:], func(e Entry) bool { return e.Unfit == "" })
	if q[0].Unfit != "" && hasSuccessor {
		return Yield
	}
	return Hold
}
