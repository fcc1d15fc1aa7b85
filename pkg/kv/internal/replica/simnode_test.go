package replica_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"log"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/replica"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal/waltest"
)

// state is what the store's file holds: everything up to one entry.
type state struct {
	index, term uint64
	digest      uint32 // of all entries so far
	cluster     *cluster.Cluster
	conf        *raftpb.ConfState
}

// A node drives a replica in the order of package server: it applies entries in memory, and
// flushes later, beside the loop.
type node struct {
	*world
	id      uint64
	disk    *waltest.Disk
	replica *replica.Replica // nil while the node is down
	side    int              // of a network partition
	fuse    int              // power fails at this sync point from now; 0 for never

	applied, stored state
	flushing        *state
}

var errPower = errors.New("power failed")

// syncPoint is passed before and after everything that makes data durable.
func (n *node) syncPoint() error {
	n.syncs++
	n.fuse--
	if !n.healing && (n.fuse == 0 || n.syncs == n.crashAt) {
		return errPower
	}
	return nil
}

func (n *node) durably(write func() error) error {
	if err := n.syncPoint(); err != nil {
		return err
	}
	return errors.Join(write(), n.syncPoint())
}

// failingDisk puts sync points around the log's operations.
type failingDisk struct {
	*waltest.Disk
	node *node
}

type failingFile struct {
	wal.File
	node *node
}

func (d failingDisk) Open(name string) (wal.File, error) {
	f, err := d.Disk.Open(name)
	return failingFile{f, d.node}, err
}

func (d failingDisk) Create(name string, size int, head []byte) (wal.File, error) {
	f := failingFile{node: d.node}
	err := d.node.durably(func() (err error) {
		f.File, err = d.Disk.Create(name, size, head)
		return err
	})
	return f, err
}

func (d failingDisk) Recycle(name string) error {
	return d.node.durably(func() error { return d.Disk.Recycle(name) })
}

func (f failingFile) Sync() error { return f.node.durably(f.File.Sync) }

// survives crashes the node if power failed. Any other error is a fault.
func (n *node) survives(err error) bool {
	if errors.Is(err, errPower) {
		n.crash()
	} else if err != nil {
		n.t.Fatalf("member %d: %v", n.id, err)
	}
	return err == nil
}

// crash is a power cut or, sometimes, a kill that leaves unsynced writes in the page cache.
func (n *node) crash() {
	n.replica, n.flushing = nil, nil
	if n.random.IntN(4) > 0 {
		n.disk.Crash()
	}
}

func (n *node) start() {
	file, content, err := wal.Open(failingDisk{n.disk, n}, 4<<10)
	if !n.survives(err) {
		return
	}
	n.applied = n.stored
	n.replica, err = replica.New(replica.Config{
		ID: n.id, ElectionTicks: electionTicks, PreVote: true, Index: n.stored.index, Term: n.stored.term,
		Members: proto.CloneOf(n.stored.conf), Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		Overflow: &scratch{},
	}, file, content)
	if err == nil {
		n.replica.LimitOverflow([]int64{0, 200, 1 << 20}[n.id%3])
	}
	if n.survives(err) && slices.Equal(n.stored.conf.Voters, []uint64{n.id}) {
		n.survives(n.replica.Campaign())
	}
	n.work()
}

func (n *node) Send(messages []*raftpb.Message) {
	for _, m := range messages {
		if m.GetType() == raftpb.MsgSnap { // the server flushes first, and sends that state
			at := n.applied
			m = proto.CloneOf(m)
			m.Snapshot.Metadata = &raftpb.SnapshotMetadata{Index: &at.index, Term: &at.term, ConfState: at.conf}
		}
		n.network = append(n.network, packet{n, m})
	}
}

func (n *node) Install(snapshot *raftpb.SnapshotMetadata) error {
	n.seen["snapshot"]++
	return n.durably(func() error {
		n.stored = n.history[snapshot.GetIndex()]
		n.applied, n.flushing = n.stored, nil
		return nil
	})
}

func (n *node) work() {
	for n.replica != nil && n.replica.HasOutput() {
		out, err := n.replica.Next(n)
		if !n.survives(err) {
			return
		}
		if out.Soft != nil && out.Soft.RaftState == raft.StateLeader {
			n.checkLeader(n)
			n.read() // as the server does for readers that waited for a leader
		}
		for _, e := range out.Committed {
			n.apply(e)
		}
		for _, r := range out.Reads {
			n.checkRead(r)
		}
	}
}

func (n *node) apply(e *raftpb.Entry) {
	s := &n.applied
	if e.GetIndex() != s.index+1 || e.GetTerm() < s.term {
		n.t.Fatalf("member %d applies %v after entry %d of term %d", n.id, e, s.index, s.term)
	}
	s.index, s.term, s.digest = e.GetIndex(), e.GetTerm(), crc32.Update(s.digest, crc32.IEEETable, e.Data)
	if e.GetType() != raftpb.EntryNormal {
		change, v2, err := cluster.Decode(e)
		n.survives(err)
		if len(change.Steps) == 0 {
			n.seen["joint configuration"]++
			if len(s.conf.VotersOutgoing) == 0 {
				v2 = cluster.Refusal() // the server ignores a second end of one
			}
		} else if next, err := s.cluster.Apply(change, s.index); err != nil {
			v2 = cluster.Refusal()
		} else {
			s.cluster = next
			n.seen[string(change.Steps[0].Verb)]++
		}
		s.conf = n.replica.ApplyMembers(v2)
	}
	n.checkApplied(n)
}

// flush takes the next of its two steps: take the batch, or write it and release the log.
func (n *node) flush() {
	batch := n.flushing
	if batch == nil {
		if n.applied.index > n.stored.index {
			n.flushing = new(n.applied)
		}
		return
	}
	n.flushing = nil
	if n.survives(n.durably(func() error { n.stored = *batch; return nil })) {
		n.survives(n.replica.Stored(batch.index, n.random.Uint64N(4), batch.conf))
	}
}

// read asks for a read index, which has to cover everything that was applied anywhere.
func (n *node) read() {
	n.reads = append(n.reads, uint64(len(n.history)-1))
	n.replica.ReadIndex(binary.BigEndian.AppendUint64(nil, uint64(len(n.reads)-1)))
}

// proposed accepts that raft drops proposals.
func (n *node) proposed(err error) {
	if errors.Is(err, raft.ErrProposalDropped) {
		n.seen["refused proposal"]++
		return
	}
	n.seen["proposal"]++
	n.survives(err)
}

func (n *node) write() {
	n.proposed(n.replica.Propose([][]byte{binary.BigEndian.AppendUint64(nil, n.random.Uint64())}))
}

func (n *node) change(steps ...cluster.Step) {
	if len(steps) == 0 {
		return
	}
	v2, err := cluster.Change{After: n.applied.cluster.Changed, Steps: steps}.Raft()
	n.survives(err)
	n.proposed(n.replica.ProposeMembers(v2))
}

// steer promotes and demotes as the leader's policy has it.
func (n *node) steer() {
	health := map[uint64]cluster.Health{}
	for id, progress := range n.replica.Status().Progress {
		h := cluster.Health{Current: progress.Match > 0, Leads: id == n.id}
		if other := n.nodes[id-1]; other.replica == nil || other.side != n.side {
			h.Away = time.Hour
		}
		health[id] = h
	}
	n.change(n.applied.cluster.Plan(n.policy, health)...)
}
