package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A Loss says what a recovery has kept, and what it may have cost.
type Loss struct {
	// Index and Term are those of the last entry that this member has. What others had
	// acknowledged after it is lost: recover from the member that has the highest term and,
	// with the same term, the highest index.
	Index, Term uint64
	// Open is how many of the last entries were not known to be acknowledged. They are kept.
	Open uint64
	// Gone are the members that are left out. They must not run again with their old data:
	// enough of them would go on as the old cluster.
	Gone []*etcdserverpb.Member
}

// Recover makes the stopped member in config.Dir a cluster of its own, when so many others
// are lost for good that no leader can be elected. All others can then be added anew. It does
// nothing to a member that is alone. The member keeps its name and URLs unless config has others.
func Recover(config Config) (loss Loss, err error) { return RecoverAhead(config, 0) }

// RecoverAhead is Recover that also raises the revision by bump, and compacts the history, if bump
// is positive. Clients may have seen revisions that only the lost members had. Their watches then
// fail as compacted, where they would otherwise miss the writes that take those revisions again.
func RecoverAhead(config Config, bump int64) (loss Loss, err error) {
	s := &Server{config: config.withDefaults(), measures: newMeasures()}
	me, err := readIdentity(config.Dir)
	if err == nil && me == nil {
		err = errors.New("the directory has no member data")
	}
	if err != nil {
		return loss, fmt.Errorf("cannot recover from %s: %w", config.Dir, err)
	}
	if len(config.PeerURLs) > 0 {
		if err := checkURLs(config.PeerURLs); err != nil {
			return loss, fmt.Errorf("cannot use the peer URLs %q: %w", config.PeerURLs, err)
		}
	}
	if err := s.checkWhole(me); err != nil {
		return loss, err
	}
	defer func() { err = errors.Join(err, s.closeFiles()) }()
	if err := s.openStore(false); err != nil {
		return loss, err
	}
	machine, err := apply.Load(s.backend)
	if err != nil {
		return loss, err
	}
	state, err := s.openLog()
	if err != nil {
		return loss, err
	}
	index, term := s.backend.Index()
	loss.Index, loss.Term = index, term
	if n := len(state.Entries); n > 0 && state.Entries[n-1].GetIndex() > index {
		loss.Index, loss.Term = state.Entries[n-1].GetIndex(), state.Entries[n-1].GetTerm()
		loss.Open = loss.Index - max(index, min(loss.Index, state.Hard.GetCommit()))
	}
	old, err := afterChanges(machine.Cluster(), state.Entries, index)
	if err != nil {
		return loss, err
	}
	loss.Gone = slices.DeleteFunc(slices.Clone(old.Members), func(m *etcdserverpb.Member) bool { return m.ID == me.Member })
	for _, m := range machine.Cluster().Members {
		if m.ID != me.Member && old.Member(m.ID) == nil { // its removal may not be committed
			loss.Gone = append(loss.Gone, m)
		}
	}
	if len(loss.Gone) == 0 && len(s.members.VotersOutgoing) == 0 {
		return loss, nil
	}
	was := cmp.Or(old.Member(me.Member), machine.Cluster().Member(me.Member))
	self := cluster.Member{ID: me.Member, Name: cmp.Or(config.Name, was.GetName()), PeerURLs: config.PeerURLs, ClientURLs: config.ClientURLs}
	if len(self.PeerURLs) == 0 {
		self.PeerURLs = was.GetPeerURLs()
	}
	if len(self.ClientURLs) == 0 {
		self.ClientURLs = was.GetClientURLs()
	}
	if len(self.PeerURLs) == 0 {
		return loss, errors.New("the peer URLs of a removed member are unknown: pass --initial-advertise-peer-urls")
	}
	next := cluster.New([]cluster.Member{self})
	next.Version, next.Agreement = old.Version, old.Agreement
	next.Removed = slices.Clone(machine.Cluster().Removed)
	for _, m := range loss.Gone {
		next.Removed = append(next.Removed, m.ID)
	}
	slices.Sort(next.Removed)
	next.Changed = loss.Index // so that no older change in the log counts any more
	if err := machine.SetCluster(next); err != nil {
		return loss, err
	}
	if bump > 0 { // the log's transactions compare revisions from before the bump
		if err := replay(machine, state.Entries, index); err != nil {
			return loss, err
		}
		index, term = loss.Index, loss.Term
	}
	if err := os.RemoveAll(s.file(askedFile)); err != nil {
		return loss, err
	}
	// Another name for the cluster keeps the old members from speaking to it.
	me.Cluster, me.Known, me.Peers = cluster.ID([]uint64{me.Cluster, uint64(time.Now().UnixNano())}), true, nil
	if err := me.write(s.config.Dir); err != nil {
		return loss, err
	}
	batch := machine.TakeBatch()
	if bump > 0 {
		if err := machine.Bump(s.backend, batch, bump); err != nil {
			return loss, err
		}
	}
	batch.Delete(backend.Removed, []byte(peer.Hex(me.Member)))
	if err := putConfState(batch, next.ConfState()); err != nil {
		return loss, err
	}
	return loss, s.backend.Commit(batch, index, term)
}

// replay applies the requests in the entries behind index.
func replay(machine *apply.Machine, entries []*raftpb.Entry, index uint64) error {
	for _, e := range entries {
		if e.GetIndex() <= index || e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 {
			continue
		}
		r, err := decodeRequest(e.Data)
		if err != nil {
			return unknownEntry(e, err)
		}
		_, err = machine.ApplyUnanswered(r, time.Now())
		if errors.Is(err, apply.ErrUnknown) { // any other error is what the client got
			return unknownEntry(e, err)
		}
	}
	return nil
}

// afterChanges returns the cluster after the membership changes in the entries behind index.
func afterChanges(c *cluster.Cluster, entries []*raftpb.Entry, index uint64) (*cluster.Cluster, error) {
	for _, e := range entries {
		if e.GetIndex() <= index || e.GetType() == raftpb.EntryNormal {
			continue
		}
		change, _, err := cluster.Decode(e)
		if err != nil {
			return nil, unknownEntry(e, err)
		}
		if next, err := c.Apply(change, e.GetIndex()); err == nil && len(change.Steps) > 0 {
			c = next
		}
	}
	return c, nil
}
