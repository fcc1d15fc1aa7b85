package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/base/metrics"
)

// Measures are what a member counts and times while it runs.
type Measures struct {
	LogSync, Commit *metrics.Histogram // until the log, and the applied state, were on the disk
	LogBytes        atomic.Uint64      // written to the log
	Failed          atomic.Uint64      // proposals that timed out or were abandoned
	Leaders         atomic.Uint64      // that this member has seen
	Expired         atomic.Uint64      // leases that this member has ended because their time was over
	LeaderSince     atomic.Int64       // when the last of them came, in nanoseconds since 1970

	AppendsIn, AppendsOut atomic.Uint64 // messages with entries of the log

	Defragment    *metrics.Histogram // how long it took
	Defragmenting atomic.Int64       // how many are under way
	trips         sync.Map           // from a member's id to its *metrics.Histogram

	Activity
	Pending                     atomic.Int64  // proposals that wait for their result
	SlowReads, FailedReads      atomic.Uint64 // read index requests that were repeated; reads that timed out
	LateHeartbeats              atomic.Uint64
	Promotions                  atomic.Uint64 // of learners, while this member led
	Installing                  atomic.Int64  // snapshots from the leader
	SnapshotSave                *metrics.Histogram
	Hash, HashKV                *metrics.Histogram
	Rebalance, Spill, PageWrite *metrics.Histogram // the phases of Commit
	lastTick                    time.Time          // owned by the loop
}

// RoundTrip returns how long another member took to answer.
func (m *Measures) RoundTrip(id uint64) *metrics.Histogram {
	trip, _ := m.trips.LoadOrStore(id, metrics.NewHistogram(time.Millisecond/8, 15))
	return trip.(*metrics.Histogram)
}

func newMeasures() *Measures {
	latency := func() *metrics.Histogram { return metrics.NewHistogram(time.Millisecond/8, 17) } // up to 8 s
	long := func() *metrics.Histogram { return metrics.NewHistogram(10*time.Millisecond, 15) }
	return &Measures{
		LogSync: latency(), Commit: latency(), Rebalance: latency(), Spill: latency(), PageWrite: latency(),
		Defragment: metrics.NewHistogram(100*time.Millisecond, 13), SnapshotSave: long(), Hash: long(), HashKV: long(),
		Activity: Activity{
			LeaseTTL: metrics.NewHistogram(time.Second, 24), Compaction: latency(),
			WatchSend: latency(), WatchEvent: latency(), WatchControl: latency(), WatchProgress: latency(),
		},
	}
}

// Measures returns what was measured so far.
func (s *Server) Measures() *Measures { return s.measures }

// wrote is for the log.
func (m *Measures) wrote(size int, took time.Duration) {
	m.LogBytes.Add(uint64(size))
	m.LogSync.Observe(took)
}
