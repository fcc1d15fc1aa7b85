package replica_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var seeds = flag.Uint64("seeds", 500, "number of seeds for TestSimulation")

// simulate runs one seed. Power also fails at sync point crashAt, unless that is 0.
func simulate(t *testing.T, seed uint64, crashAt int, seen map[string]int) *world {
	cryptotest.SetGlobalRandom(t, seed) // raft's election timeouts
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 1)), crashAt: crashAt, leaders: map[uint64]uint64{}, seen: seen}
	w.found()
	flushes := []int{2, 15, 40}[w.random.IntN(3)]
	for range 50 + w.random.IntN(400) {
		w.step(flushes)
	}
	w.heal()
	return w
}

// TestSimulation checks one leader per term, equal committed logs, fresh reads and convergence
// through membership changes, wipes, snapshots, partitions and crashes. To repeat seed N:
//
//	COREBOX_TEST_SEED=N go test ./pkg/kv/internal/replica -run TestSimulation -seeds 1
func TestSimulation(t *testing.T) {
	need.Long(t)
	seen, ran := map[string]int{}, 0
	first, end := need.Seed(t), time.Now().Add(need.Time(t))
	for seed := first; seed < first+*seeds || time.Now().Before(end); seed++ {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { ran++; simulate(t, seed, 0, seen) }) {
			return
		}
	}
	t.Log(seen)
	for _, event := range []string{"add", "promote", "demote", "remove", "joint configuration", "wipe", "snapshot", "read", "proposal"} {
		if seen[event] < ran/20 {
			t.Errorf("%s happened only %d times in %d seeds", event, seen[event], ran)
		}
	}
	if seen["converged"] < ran*3/4 {
		t.Errorf("only %d of %d clusters kept a quorum", seen["converged"], ran)
	}
}

// TestCrashAtEverySyncPoint repeats a run once for each of its sync points.
func TestCrashAtEverySyncPoint(t *testing.T) {
	need.Long(t)
	from := need.Seed(t)
	for seed := from; seed < from+2+*seeds/5000; seed++ {
		first, again := simulate(t, seed, 0, map[string]int{}), simulate(t, seed, 0, map[string]int{})
		if first.syncs != again.syncs || first.newest().digest != again.newest().digest {
			t.Fatalf("seed %d is not deterministic", seed)
		}
		for at := 1; at <= first.syncs; at++ {
			t.Run(fmt.Sprint(seed, "/", at), func(t *testing.T) { simulate(t, seed, at, map[string]int{}) })
		}
	}
}
