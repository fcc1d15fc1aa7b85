// Package kvtest is a store in memory, for tests and simulations that have to be quick and deterministic. It responds as kvd
// does, without access control, and works inside a bubble of testing/synctest: it has no transport, no files and no goroutine.
//
// New returns a Store. Store.Dial returns a Conn, which has a real clientv3.Client; storetest.Connect dials with the
// interceptors of a cluster's clients. Store.Client is enough for a test without watches or faults.
//
// The faults of one client are Conn.Cut, Conn.Delay and Conn.Freeze. Those of the store are Store.SetQuorum and Store.Expire.
//
// An oracle reads with Store.Get and Store.List, and sees each write in Store.OnCommit. Store.Put and Store.Delete write without
// a client. Conn.Traffic counts requests and bytes. All readers share the keys and values that they get, and must not change them.
package kvtest

import (
	"errors"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// ErrDown is the response to every request while a store is down.
var ErrDown = errors.New("the store is down")

// A Store's methods are safe for goroutines. Its fields are for times when no client is active.
type Store struct {
	Data
	Down        bool
	Term        uint64                     // in the responses
	TTLs        map[clientv3.LeaseID]int64 // of the leases, in seconds
	History     int64                      // how many earlier revisions can be read and watched
	CountsBytes bool                       // see Traffic
	// OnCommit, if set, is called after each write, under the store's lock. So it must call no method of the Store or of a Conn.
	OnCommit func(Commit)

	mu        sync.Mutex
	members   []*pb.Member
	noQuorum  bool
	repaired  chan struct{}   // closed and replaced at the end of each fault
	log       []*mvccpb.Event // of the revisions in History, each with its PrevKv
	pending   []*mvccpb.Event // of the transaction that is under way
	leases    map[clientv3.LeaseID]*lease
	lastLease clientv3.LeaseID
	streams   []*stream
}

// A Commit is a transaction that has changed the store.
type Commit struct {
	Client string          // empty for the test's direct writes, and for the expiry of a lease
	Events []*mvccpb.Event // each with its PrevKv
	*Data                  // with the transaction's writes and revision; valid only during the call
}

// Data are the keys of a store.
type Data struct {
	Revision int64
	Keys     map[string]*mvccpb.KeyValue // read-only

	sorted []*mvccpb.KeyValue
}

// Get returns nil for a key that does not exist.
func (d *Data) Get(key string) *mvccpb.KeyValue { return d.Keys[key] }

// List returns the keys with a prefix, in their order.
func (d *Data) List(prefix string) []*mvccpb.KeyValue {
	return slices.Clone(d.find(span{prefix, clientv3.GetPrefixRangeEnd(prefix)}))
}

// New returns an empty store.
func New() *Store {
	return &Store{
		Data: Data{Revision: 1, Keys: map[string]*mvccpb.KeyValue{}},
		TTLs: map[clientv3.LeaseID]int64{}, History: 1000,
		repaired: make(chan struct{}), leases: map[clientv3.LeaseID]*lease{},
	}
}

// Get is Data.Get under the lock.
func (s *Store) Get(key string) *mvccpb.KeyValue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Data.Get(key)
}

// List is Data.List under the lock.
func (s *Store) List(prefix string) []*mvccpb.KeyValue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Data.List(prefix)
}

// Put writes a key, whatever the faults. The lease may be 0, or one that was never granted and so only ends with Expire.
func (s *Store) Put(key, value string, lease int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(&pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease})
	s.commit("")
}

// Delete deletes a key, whatever the faults.
func (s *Store) Delete(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleteRange(&pb.DeleteRangeRequest{Key: []byte(key)})
	s.commit("")
}

// SetMembers sets the response to MemberList.
func (s *Store) SetMembers(members ...*pb.Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = members
}

// SetQuorum takes the quorum away, or brings it back. Without it, writes and linearizable reads block, serializable reads work,
// leases do not expire, and watches that require a leader end. When it is back, each lease has its whole TTL again.
func (s *Store) SetQuorum(has bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.noQuorum == !has {
		return
	}
	s.noQuorum = !has
	if !has {
		s.endStreamsThatRequireLeader()
		return
	}
	s.Term++
	for id := range s.leases {
		s.renew(id)
	}
	s.wake()
}

// wake lets all blocked requests look again.
func (s *Store) wake() {
	close(s.repaired)
	s.repaired = make(chan struct{})
}

func (s *Store) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 1, MemberId: 1, Revision: s.Revision, RaftTerm: s.Term}
}

// commit gives the pending writes their revision, and tells the watches and the test.
func (s *Store) commit(client string) {
	events := s.pending
	if len(events) == 0 {
		return
	}
	s.pending = nil
	s.Revision++
	s.log = append(s.log, events...)
	for s.log[0].Kv.ModRevision < s.compacted() {
		s.log[0] = nil
		s.log = s.log[1:]
	}
	for _, st := range s.streams {
		for _, w := range st.watches {
			st.notify(w, events)
		}
	}
	if s.OnCommit != nil {
		s.OnCommit(Commit{client, events, &s.Data})
	}
}

// compacted returns the earliest revision that can be read and watched.
func (s *Store) compacted() int64 { return s.Revision - s.History }
