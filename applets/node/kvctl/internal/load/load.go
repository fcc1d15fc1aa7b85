// Package load puts a store under a known load of writes and measures how it bears it. It is
// the check that people run before they trust a cluster, not a benchmark: it writes at a
// fixed rate, and does not look for the highest.
package load

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// A Plan is the load.
type Plan struct {
	Stores  []*clientv3.Client // each writes one key at a time
	Prefix  string             // of the keys, which are random behind it
	KeySize int                // bytes behind the prefix
	Value   string
	Rate    int // writes a second; 0: as fast as they go
	Writes  int // how many; 0: until the context ends
}

// A Report says how it went.
type Report struct {
	Writes  int
	PerSec  float64
	Slowest time.Duration
	StdDev  time.Duration
	Errors  map[string]int // how often each came
}

// Run writes. Writes that have begun when ctx ends are waited for.
func (p Plan) Run(ctx context.Context) Report {
	var took []time.Duration
	failures := map[string]int{}
	var mu sync.Mutex
	var writers sync.WaitGroup
	turns := make(chan struct{}, len(p.Stores))
	for _, store := range p.Stores {
		writers.Go(func() {
			for range turns {
				start := time.Now()
				_, err := store.Put(context.WithoutCancel(ctx), p.Prefix+p.key(), p.Value)
				mu.Lock()
				if err != nil {
					failures[err.Error()]++
				} else {
					took = append(took, time.Since(start))
				}
				mu.Unlock()
			}
		})
	}
	start := time.Now()
	p.pace(ctx, turns)
	close(turns)
	writers.Wait()
	return summarize(took, time.Since(start), failures)
}

// pace gives turns until there were enough, or ctx ends.
func (p Plan) pace(ctx context.Context, turns chan<- struct{}) {
	start := time.Now()
	for i := 0; p.Writes == 0 || i < p.Writes; i++ {
		if p.Rate > 0 {
			due := start.Add(time.Duration(i) * time.Second / time.Duration(p.Rate))
			if !clock.Sleep(ctx, time.Until(due)) {
				return
			}
		}
		select {
		case turns <- struct{}{}:
		case <-ctx.Done():
			return
		}
	}
}

func (p Plan) key() string {
	key := make([]byte, 0, p.KeySize+16)
	for len(key) < p.KeySize {
		key = fmt.Appendf(key, "%016x", rand.Uint64())
	}
	return string(key[:p.KeySize])
}

func summarize(took []time.Duration, elapsed time.Duration, failures map[string]int) Report {
	r := Report{Writes: len(took), Errors: failures}
	if len(took) == 0 {
		return r
	}
	r.PerSec, r.Slowest = float64(len(took))/elapsed.Seconds(), slices.Max(took)
	mean, squares := 0.0, 0.0
	for _, d := range took {
		mean += d.Seconds() / float64(len(took))
	}
	for _, d := range took {
		squares += (d.Seconds() - mean) * (d.Seconds() - mean)
	}
	r.StdDev = time.Duration(math.Sqrt(squares/float64(len(took))) * float64(time.Second))
	return r
}
