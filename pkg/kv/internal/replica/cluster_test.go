package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal/waltest"
)

// A cluster is simulated in one goroutine: time passes when the test says so, and the
// network loses, repeats and reorders as the random numbers have it.
type cluster struct {
	t       *testing.T
	size    uint64
	random  *rand.Rand
	members map[uint64]*member
	network []*raftpb.Message
	cut     map[uint64]bool // members that no message reaches or leaves
	lossy   bool
	chosen  map[uint64]string // entry index -> data: what any member has applied
	last    uint64
}

// A member applies entries to a list. Its list on disk is older than that in memory, as the
// store's file is.
type member struct {
	id         uint64
	disk       *waltest.Disk
	log        *wal.Log
	replica    *Replica
	applied    []string // applied[i] is entry i+2: the first one is the bootstrap
	stored     []string
	term       uint64 // of the last applied entry
	storedTerm uint64
	down       bool
}

func newCluster(t *testing.T, seed, size uint64) *cluster {
	c := &cluster{t: t, size: size, random: rand.New(rand.NewPCG(seed, 9)), members: map[uint64]*member{}, cut: map[uint64]bool{}, chosen: map[uint64]string{}}
	for id := uint64(1); id <= size; id++ {
		m := &member{id: id, disk: waltest.New(c.random), storedTerm: 1}
		c.members[id] = m
		c.start(m)
	}
	return c
}

func (c *cluster) confState() *raftpb.ConfState {
	state := &raftpb.ConfState{}
	for id := range c.size {
		state.Voters = append(state.Voters, id+1)
	}
	return state
}

func (c *cluster) start(m *member) {
	log, state, err := wal.Open(m.disk, 8<<10)
	if err != nil {
		c.t.Fatalf("member %d: %v", m.id, err)
	}
	m.applied, m.term = slices.Clone(m.stored), m.storedTerm
	m.replica, err = New(Config{
		ID: m.id, ElectionTicks: 10, PreVote: true, Index: uint64(len(m.stored)) + 1, Term: m.storedTerm, Members: c.confState(), Logger: quiet{},
	}, log, state)
	if err != nil {
		c.t.Fatalf("member %d: %v", m.id, err)
	}
	m.log, m.down = log, false
}

func (m *member) store() { m.stored, m.storedTerm = slices.Clone(m.applied), m.term }

type owner struct {
	*cluster
	*member
}

func (o owner) Send(messages []*raftpb.Message) {
	for _, message := range messages {
		// Members do not share memory.
		o.network = append(o.network, proto.Clone(message).(*raftpb.Message))
	}
}

// Install takes what the cluster has chosen: that is what the file of a snapshot holds.
func (o owner) Install(s *raftpb.SnapshotMetadata) error {
	o.applied = nil
	for index := uint64(2); index <= s.GetIndex(); index++ {
		o.applied = append(o.applied, o.chosen[index])
	}
	o.term = s.GetTerm()
	o.store()
	return nil
}

// run does all that a member has to do now.
func (c *cluster) run(m *member) {
	for !m.down && m.replica.HasOutput() {
		out, err := m.replica.Next(owner{c, m})
		if err != nil {
			m.down = true // a power cut in the middle of a write
			return
		}
		for _, e := range out.Committed {
			if want := uint64(len(m.applied)) + 2; e.GetIndex() != want {
				c.t.Fatalf("member %d applies entry %d, want %d", m.id, e.GetIndex(), want)
			}
			data := string(e.Data)
			if chosen, ok := c.chosen[e.GetIndex()]; ok && chosen != data {
				c.t.Fatalf("member %d applies %q at %d, others %q", m.id, data, e.GetIndex(), chosen)
			}
			c.chosen[e.GetIndex()], c.last = data, max(c.last, e.GetIndex())
			m.applied = append(m.applied, data)
			m.term = e.GetTerm()
		}
	}
}

// deliver takes one message, any one, from the network.
func (c *cluster) deliver() {
	if len(c.network) == 0 {
		return
	}
	i := 0
	if c.lossy {
		for len(c.network) > 100 { // a full queue loses its oldest
			if m := c.network[0]; m.GetType() == raftpb.MsgSnap && !c.members[m.GetFrom()].down {
				c.members[m.GetFrom()].replica.SnapshotSent(m.GetTo(), false)
			}
			c.network = c.network[1:]
		}
		i = c.random.IntN(len(c.network))
	}
	message := c.network[i]
	if !c.lossy || c.random.IntN(20) > 0 { // sometimes it comes again later
		c.network = slices.Delete(c.network, i, i+1)
	}
	to, from := c.members[message.GetTo()], c.members[message.GetFrom()]
	lost := to.down || c.cut[to.id] != c.cut[from.id] || c.lossy && c.random.IntN(10) == 0
	if message.GetType() == raftpb.MsgSnap && !from.down {
		from.replica.SnapshotSent(to.id, !lost)
	}
	if lost {
		return
	}
	if err := to.replica.Step(message); err != nil {
		c.t.Fatalf("member %d takes %v: %v", to.id, message.GetType(), err)
	}
	c.run(to)
}

func (c *cluster) tick() {
	for id := range c.size {
		if m := c.members[id+1]; !m.down {
			m.replica.Tick()
			c.run(m)
		}
	}
}

// settle heals everything and waits until all members have applied the same.
func (c *cluster) settle() {
	c.lossy = false
	clear(c.cut)
	for id := range c.size {
		m := c.members[id+1]
		m.disk.PowerFails = false
		if m.down {
			m.disk.Crash()
			c.start(m)
		}
	}
	for range 2000 {
		c.tick()
		for range 2000 {
			c.deliver()
		}
		same := len(c.network) == 0
		for _, m := range c.members {
			same = same && uint64(len(m.applied))+1 >= c.last && m.replica.Status().Lead != 0
		}
		if same && c.propose("settled") {
			return
		}
	}
	for _, m := range c.members {
		c.t.Logf("member %d applied %d, down %v, %+v", m.id, len(m.applied)+1, m.down, m.replica.Status())
	}
	c.t.Fatalf("the healed cluster does not agree on %d entries; %d messages are under way", c.last, len(c.network))
}

func (c *cluster) propose(data string) bool {
	for id := range c.size {
		if m := c.members[id+1]; !m.down && m.replica.Status().RaftState == raft.StateLeader {
			err := m.replica.Propose([][]byte{[]byte(data)})
			if err != nil && !errors.Is(err, raft.ErrProposalDropped) {
				c.t.Fatal(err)
			}
			c.run(m)
			return err == nil
		}
	}
	return false
}

// TestChaos proposes while messages are lost, repeated and reordered, members are cut off,
// lose power in the middle of writes, store their state and forget their log. All members
// must apply the same entries in the same order, for ever.
func TestChaos(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, seed, 3+2*(seed%2))
			proposals := 0
			for range 6 {
				c.lossy = true
				for range 1500 {
					m := c.members[1+c.random.Uint64N(c.size)]
					switch n := c.random.IntN(1000); {
					case n < 60:
						c.tick()
					case n < 160:
						proposals++
						c.propose(fmt.Sprint(proposals))
					case n < 165:
						m.disk.PowerFails = true
					case n < 170:
						m.disk.Crash()
						c.start(m)
					case n < 175:
						c.cut[m.id] = !c.cut[m.id]
					case n < 190 && !m.down && len(m.applied) > len(m.stored):
						m.store()
						if err := m.replica.Stored(uint64(len(m.stored))+1, 5, c.confState()); err != nil {
							t.Fatal(err)
						}
					default:
						c.deliver()
					}
				}
				c.settle()
			}
			if c.last < 8 {
				t.Errorf("only %d of %d proposals were chosen", c.last, proposals)
			}
		})
	}
}

// quiet drops raft's log. Its panics stay panics.
type quiet struct{}

func (quiet) Debug(...any)              {}
func (quiet) Debugf(string, ...any)     {}
func (quiet) Info(...any)               {}
func (quiet) Infof(string, ...any)      {}
func (quiet) Warning(...any)            {}
func (quiet) Warningf(string, ...any)   {}
func (quiet) Error(...any)              {}
func (quiet) Errorf(string, ...any)     {}
func (quiet) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (quiet) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (quiet) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (quiet) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
