// Package server runs one member of the store: it owns the goroutine in which the replica
// and the state machine live, the one that writes the applied state to disk, and the clock.
// The APIs above it (packages under kv that speak to clients) use Do, Read and View.
//
// Everything that changes state is done by whoever has the turn: mostly the loop, or a
// request that finds it idle. Reads of the newest state need neither.
package server

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
	"github.com/corebox-os/corebox/pkg/kv/internal/replica"
	"github.com/corebox-os/corebox/pkg/kv/internal/tail"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
	"github.com/corebox-os/corebox/pkg/kv/internal/watch"
)

// A Server is a running member.
type Server struct {
	config   Config
	me       identity
	current  atomic.Pointer[apply.Machine] // nil while a snapshot is loaded
	outgoing atomic.Pointer[outgoing]      // is set meanwhile
	loading  sync.Mutex                    // held meanwhile
	backend  *backend.Backend
	log      *wal.Log
	logDir   *wal.Dir
	overflow *os.File // see replica.Config
	replica  *replica.Replica
	network  *peer.Network

	proposals chan *proposal
	reads     chan *read
	messages  chan *raftpb.Message
	forwarded chan *raftpb.Message // see isForwarded
	calls     chan func()
	stored    chan flush    // the flusher's answer
	wrote     chan struct{} // has a value after a flush

	turn sync.Mutex // of the loop
	loop
	measures       *Measures
	applied        atomic.Uint64 // index
	committed      atomic.Uint64 // index
	raftTerm       atomic.Uint64
	leader         atomic.Uint64 // member id; 0 when there is none
	alone          atomic.Bool   // see onlyVoter
	diskLow        atomic.Bool   // see diskWatch
	diskCritical   atomic.Bool   // half of the disk's reserve is gone too
	storeFull      atomic.Bool   // the last flush has failed for lack of space
	logFull        atomic.Bool   // the loop waits for space
	sole           atomic.Bool   // there is no other member, so its keys are the last copy
	inDoubt        atomic.Bool   // see applyRequest
	behind         atomic.Bool   // it has skipped entries in doubt
	isNeeded       atomic.Bool   // it is damaged, and the others cannot do without it
	ownsAlarm      atomic.Bool   // its CORRUPT alarm in the log is about damage, and ends with that
	claimed        atomic.Bool   // by an earlier founding; see fencedFile
	isExpected     atomic.Bool   // some member has tried to open a stream to this one; see awaitClaim
	lastClaim      atomic.Pointer[time.Time]
	lastLender     atomic.Uint64                 // member id; see borrow
	needsRepair    chan struct{}                 // has a value after foundDamage
	sawDamage      chan struct{}                 // has a value after foundDamage
	resyncFailed   bool                          // before this start
	stopping       atomic.Bool                   // see HandOver
	outgrew        atomic.Bool                   // see endQuotaAlarm
	defragmenting  atomic.Bool                   // at the leader's request
	footprint      atomic.Int64                  // bytes of memory that the index takes
	compactorAt    atomic.Pointer[time.Time]     // see admitCompactor
	changed        atomic.Pointer[chan struct{}] // closed at the next change; nil while nobody waits
	watches        *watch.Hub
	tail           *tail.Tail
	taking         sync.Mutex               // held while a snapshot comes in
	download       *download                // nil unless a snapshot is coming in parts
	unpacker       atomic.Pointer[unpacker] // nil while a part has it, and between transfers
	granting       sync.Mutex               // see submit
	compacting     sync.Mutex               // see compact
	forwardedBytes atomic.Int64             // in the queue forwarded

	ctx        context.Context
	stop       context.CancelFunc
	background tasks.Group
	ready      chan struct{} // closed when the cluster knows the member
	ended      chan struct{} // closed when the loop has ended
	done       chan struct{} // closed when everything has
	err        error         // why; valid after done
}

// Start opens the data directory and runs the member until Stop.
func Start(config Config) (*Server, error) {
	s := &Server{
		config: config.withDefaults(), proposals: make(chan *proposal, 4096), reads: make(chan *read, 4096),
		messages: make(chan *raftpb.Message, 4096), calls: make(chan func()), stored: make(chan flush, 1), wrote: make(chan struct{}, 1),
		forwarded: make(chan *raftpb.Message, 4096), measures: newMeasures(), ready: make(chan struct{}), ended: make(chan struct{}), done: make(chan struct{}),
	}
	s.sawDamage, s.needsRepair = make(chan struct{}, 1), make(chan struct{}, 1)
	s.turn.Lock() // for the loop
	s.waiting = map[uint64]*proposal{}
	s.tail = newTail(s.config)
	if err := s.open(); err != nil {
		return nil, errors.Join(err, s.closeFiles())
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.log.Full = s.awaitSpace
	s.watches = watch.New(s)
	s.background.Go(func() { s.watches.Run(s.ctx) })
	s.connect()
	s.background.Go(s.publish)
	for _, e := range s.errands() {
		s.background.Go(func() { s.repeat(e, nil) })
	}
	s.background.Go(func() { s.repeat(errand{time.Second, false, s.watchDisk()}, s.wrote) })
	watchDamage := s.watchDamage() // BEFORE the log is applied
	s.background.Go(func() { s.repeat(errand{s.config.Election, false, watchDamage}, s.sawDamage) })
	s.background.Go(func() { s.repeat(errand{s.config.Election, false, s.repairDamage()}, s.needsRepair) })
	go func() {
		defer close(s.done)
		s.err = s.run(s.ctx)
		close(s.ended)
		s.stop()
		s.network.Close()
		s.background.Close()
		s.err = errors.Join(s.err, s.close(s.err == nil))
	}()
	return s, nil
}

// Stop ends the member. What was acknowledged is on the disk.
func (s *Server) Stop() error {
	s.HandOver(s.ctx)
	s.stop()
	<-s.done
	return s.err
}

// Done is closed when the member has ended, by itself or by Stop.
func (s *Server) Done() <-chan struct{} { return s.done }

// View returns the newest applied state of this member, which may be behind that of others.
func (s *Server) View() *mvcc.View { return s.machine().Store.View() }

// Do has all members apply a request and returns this member's response. When the context
// ends first, the request may or may not be applied.
func (s *Server) Do(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	if r.Alarm != nil {
		return s.doAlarm(ctx, r)
	}
	if r.Compaction != nil {
		return s.compact(ctx, r)
	}
	return s.submit(ctx, r)
}

func (s *Server) do(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	p := &proposal{request: r, result: make(chan result, 1)}
	// Only a lone request takes the turn: the first of a burst would get a sync to itself.
	if s.measures.Pending.Load() > 1 || !s.take(func() { s.propose(p) }) {
		select {
		case s.proposals <- p:
		case <-ctx.Done():
			return nil, ctxError(ctx)
		case <-s.ended:
			return nil, rpctypes.ErrGRPCStopped
		}
	}
	select {
	case r := <-p.result:
		return r.response, r.err
	case <-ctx.Done():
		return nil, ctxError(ctx)
	case <-s.ended:
		return nil, rpctypes.ErrGRPCStopped
	}
}

// call runs f in the loop.
func (s *Server) call(ctx context.Context, f func()) error {
	done := make(chan struct{})
	select {
	case s.calls <- func() { f(); close(done) }:
	case <-ctx.Done():
		return ctxError(ctx)
	case <-s.ended:
		return rpctypes.ErrGRPCStopped
	}
	<-done
	return nil
}

// until waits for something that comes with an applied entry.
func (s *Server) until(ctx context.Context, true func() bool) error {
	for {
		changed := s.Changed()
		if true() {
			return nil
		}
		if err := s.wait(ctx, changed); err != nil {
			return err
		}
	}
}

func (s *Server) wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctxError(ctx)
	case <-s.ended:
		return rpctypes.ErrGRPCStopped
	}
}

func ctxError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return rpctypes.ErrGRPCTimeout
	}
	return rpctypes.ErrGRPCCanceled
}
