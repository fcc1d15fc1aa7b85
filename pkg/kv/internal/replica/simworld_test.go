package replica_test

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal/waltest"
)

const electionTicks = 4

// A world is a cluster, its network and its disks in one goroutine. The seed decides everything.
type world struct {
	t       *testing.T
	random  *rand.Rand
	policy  cluster.Policy
	nodes   []*node // by ID, from 1; a wiped one has no disk
	network []packet
	healing bool // no more faults
	// stuck says that an operation was made after which raft does not promise progress.
	stuck bool

	syncs, crashAt int // sync points passed, and the one at which power fails

	history []state           // by index: what the first member to get there had
	leaders map[uint64]uint64 // by term
	reads   []uint64          // by request: the last applied index when it was made
	seen    map[string]int    // how often each kind of event happened
}

type packet struct {
	from *node
	*raftpb.Message
}

func (w *world) checkLeader(n *node) {
	term := n.replica.Status().GetTerm()
	if other := w.leaders[term]; other != 0 && other != n.id {
		w.t.Fatalf("split brain: members %d and %d both lead in term %d", other, n.id, term)
	}
	w.leaders[term] = n.id
}

func (w *world) checkApplied(n *node) {
	got := n.applied
	if got.index == uint64(len(w.history)) {
		w.history = append(w.history, got)
	}
	if want := w.history[got.index]; got.term != want.term || got.digest != want.digest {
		w.t.Fatalf("split brain: member %d commits another entry at index %d (term %d, others %d)", n.id, got.index, got.term, want.term)
	}
}

func (w *world) checkRead(r raft.ReadState) {
	w.seen["read"]++
	if want := w.reads[binary.BigEndian.Uint64(r.RequestCtx)]; r.Index < want {
		w.t.Fatalf("stale read: index %d after entry %d was applied", r.Index, want)
	}
}

func (w *world) newest() state { return w.history[len(w.history)-1] }

// found starts one, three or five voters and some learners.
func (w *world) found() {
	voters := []int{1, 1, 3, 3, 5}[w.random.IntN(5)]
	w.policy = cluster.Policy{Voters: []int{0, 3, 3, 3, 5}[w.random.IntN(5)], Away: time.Minute}
	var members []cluster.Member
	for i := range min(5, voters+w.random.IntN(4)) {
		members = append(members, cluster.Member{ID: w.add().id, IsLearner: i >= voters})
	}
	first := cluster.New(members)
	w.history = []state{{}, {index: 1, term: 1, cluster: first, conf: first.ConfState()}}
	for _, n := range w.nodes {
		n.stored = w.history[1]
		n.start()
	}
}

// add makes a node without data.
func (w *world) add() *node {
	n := &node{world: w, id: uint64(len(w.nodes) + 1), disk: waltest.New(w.random), stored: state{cluster: cluster.New(nil), conf: &raftpb.ConfState{}}}
	w.nodes = append(w.nodes, n)
	return n
}

// pick returns a current member.
func (w *world) pick() *node {
	members := w.newest().cluster.Members
	return w.nodes[members[w.random.IntN(len(members))].ID-1]
}

// deliver passes on what is in the network now, which loses, repeats and delays messages.
// Like the server, a node takes several before it works.
func (w *world) deliver() {
	packets := w.network
	w.network = nil
	for _, p := range packets {
		fate := w.random.IntN(40)
		if w.healing {
			fate = 39
		}
		if fate < 3 {
			w.network = append(w.network, p)
			if fate > 0 {
				continue
			}
		}
		to := w.nodes[p.GetTo()-1]
		arrives := fate != 3 && to.replica != nil && to.side == p.from.side
		if p.GetType() == raftpb.MsgSnap && p.from.replica != nil {
			p.from.replica.SnapshotSent(to.id, arrives)
		}
		if arrives {
			to.proposed(to.replica.Step(proto.CloneOf(p.Message)))
		}
	}
	for _, n := range w.nodes {
		n.work()
	}
}

func (w *world) tick() {
	for _, n := range w.nodes {
		if n.replica != nil {
			n.replica.Tick()
			n.work()
		}
	}
	for range 3 {
		w.deliver()
	}
}

// step makes one thing happen. Some seeds flush often and some hardly ever.
func (w *world) step(flushes int) {
	n := w.pick()
	switch dice := w.random.IntN(100 + flushes); {
	case dice < 25:
		w.tick()
	case dice < 40:
		w.deliver()
	case dice < 43:
		w.seen["partition"]++
		n.side = 1 - n.side
	case dice < 45:
		for _, n := range w.nodes {
			n.side = 0
		}
	case n.disk == nil:
		if other := w.pick(); other.replica != nil {
			other.change(on(cluster.Remove, n), cluster.Step{Verb: cluster.Add, Member: cluster.Member{ID: w.add().id, IsLearner: true, Returning: true}})
		}
	case n.replica == nil:
		w.seen["start"]++
		n.start()
	case dice < 48:
		w.seen["crash"]++
		n.crash()
	case dice < 53:
		w.seen["power cut"]++
		n.fuse = 1 + w.random.IntN(6)
	case dice < 73:
		for range 1 + w.random.IntN(3) {
			n.write()
		}
	case dice < 78:
		n.read()
	case dice < 81:
		w.seen["transfer"]++
		n.replica.Transfer(w.pick().id)
	case dice < 95:
		if n.replica.Leads() {
			n.steer()
		}
	case dice < 100:
		w.operate(n)
	default:
		n.flush()
	}
	n.work()
}

func on(verb cluster.Verb, n *node) cluster.Step {
	return cluster.Step{Verb: verb, Member: cluster.Member{ID: n.id}}
}

// operate does what an operator might, wisely or not.
func (w *world) operate(n *node) {
	switch w.random.IntN(8) {
	case 0, 1:
		n.change(cluster.Step{Verb: cluster.Add, Member: cluster.Member{ID: w.add().id, IsLearner: w.random.IntN(4) > 0}})
	case 2:
		n.change(on(cluster.Promote, w.pick()))
	case 3:
		n.change(on(cluster.Remove, w.pick()))
	case 4:
		if len(w.newest().conf.Voters) >= 3 {
			w.seen["wipe"]++
			n.replica, n.disk, w.stuck = nil, nil, true // its successor gets a new ID
		}
	default:
		n.change(on(cluster.Promote, w.pick()), on(cluster.Demote, n))
	}
}

// heal ends all faults. Without any further request the members have to converge, outside a
// joint configuration.
func (w *world) heal() {
	w.healing = true
	for _, n := range w.nodes {
		n.side = 0
		if n.replica == nil && n.disk != nil {
			n.start()
		}
	}
	for range 100 * electionTicks {
		w.tick()
		if w.converged() && len(w.newest().conf.VotersOutgoing) == 0 {
			w.seen["converged"]++
			return
		}
	}
	defer w.dump()
	switch {
	case w.converged():
		w.t.Fatalf("idle in a joint configuration: %v", w.newest().conf)
	case !w.stuck && !w.needsFormerVoter():
		w.t.Fatalf("no progress after entry %d: %v", w.newest().index, w.newest().conf)
	}
}

// needsFormerVoter recognises a limit of raft: when one of at most two voters gives up its vote
// and the news is lost, the rest need that vote, and are refused it if their logs are shorter.
func (w *world) needsFormerVoter() bool {
	voters := w.newest().conf.Voters
	for _, id := range voters {
		conf := w.nodes[id-1].applied.conf
		for _, believed := range [][]uint64{conf.Voters, conf.VotersOutgoing} {
			former := slices.DeleteFunc(slices.Clone(believed), func(id uint64) bool { return slices.Contains(voters, id) })
			if len(former) > 0 && 2*len(former) >= len(believed) {
				return true
			}
		}
	}
	return false
}

// converged reports whether all members have applied the whole log of a leader.
func (w *world) converged() bool {
	led, newest := false, w.newest()
	for _, m := range newest.cluster.Members {
		n := w.nodes[m.ID-1]
		if n.disk == nil {
			continue
		}
		if n.applied.index != newest.index {
			return false
		}
		led = led || n.replica.Leads() && n.replica.Status().Progress[n.id].Match == newest.index
	}
	return led
}

func (w *world) dump() {
	for _, n := range w.nodes {
		if w.t.Failed() && n.replica != nil {
			w.t.Log(n.replica.Status(), n.applied.conf)
		}
	}
}
