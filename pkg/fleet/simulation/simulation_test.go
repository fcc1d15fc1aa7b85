//go:build !client

package simulation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var (
	seeds     = flag.Uint64("seeds", 100, "how many seeds to run")
	isVerbose = flag.Bool("writes", false, "put each write into the trace of a seed that fails")
)

// A story is a few minutes in which everything happens at once.
type story struct {
	ofLabels *rand.Rand // nil if no commit has labels
	*rand.Rand
	hasFaults, hasBadChanges bool
	ofVersions               *rand.Rand // nil if no commit has a version
}

func (s story) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(s.Int64N(int64(most-least)))).Round(time.Millisecond)
}

func (s story) shape() shape {
	const size = 5
	some := func(count int) []int { return s.Perm(size)[:count] }
	return shape{
		size: size, learners: s.IntN(3), manual: some(s.IntN(2)), canaries: min(1, s.IntN(3)), batch: []string{"1", "2", "100%"}[s.IntN(3)],
		hasRacks: s.ofLabels != nil, instances: map[string][]int{base: some(2), site: some(2 + s.IntN(2)), shop: some(1)},
	}
}

func (s story) content() content {
	if !s.hasBadChanges || s.IntN(3) > 0 {
		return content{}
	}
	isBroken := s.IntN(2) == 0
	return content{isBroken: isBroken, failsLate: !isBroken}
}

// change ignores a command that fails, as it may without a quorum.
func (s story) change(f *fleet) {
	var err error
	switch c, n := s.content(), f.nodes[s.IntN(f.size)]; s.IntN(16) {
	case 0, 1:
		c.hasExtra = s.IntN(2) == 0
		c.isInvalid = s.hasBadChanges && s.IntN(5) == 0
		f.commit(base, c)
	case 12:
		f.commit(users, content{locksOut: s.IntN(2) == 0})
	case 13:
		f.commit("", content{})
	case 14:
		err = f.changeByHand()
	case 15:
		err = f.approve()
	case 2, 3, 4:
		err = f.handOver(c)
	case 5:
		err = f.deploy(site, c, false)
	case 6, 7:
		isTransaction, longest := s.IntN(2) == 0, 30*time.Second
		if isTransaction || s.hasBadChanges { // it outlasts the timeout
			longest = 2 * time.Minute
		}
		c.migration = s.between(10*time.Second, longest)
		err = f.deploy(shop, c, isTransaction)
	case 8:
		f.moveTag()
	case 9:
		f.edit(n.reboot)
	case 10:
		until := time.Now().Add(s.between(time.Second, 3*time.Minute))
		f.edit(func() { n.hookUntil = until })
	case 11:
		if s.hasBadChanges {
			err = f.order(upgrades.Request{Verb: upgrades.RollBack})
		}
	}
	if err != nil {
		f.note("the command fails: " + err.Error())
	}
}

func (s story) fault(f *fleet) {
	n, d := f.nodes[s.IntN(f.size)], s.between(2*time.Second, 90*time.Second)
	f.edit(func() {
		switch s.IntN(5) {
		case 0:
			n.losePower(bootTime + d)
		case 1:
			n.partition(d)
		case 2:
			n.slowDown(s.between(100*time.Millisecond, 3*time.Second), d)
		default:
			f.depose([]string{asCoordinator, asDriver, asGitsync}[s.IntN(3)], d/6)
		}
	})
}

// tempt gives the follower a reason to do what it must not. That takes an order of steps which rarely comes by chance.
func (s story) tempt(f *fleet) {
	switch s.IntN(4) {
	case 0:
		f.commit(users, content{locksOut: true})
		synctest.Sleep(30 * time.Second)
		if err := f.changeByHand(); err != nil {
			f.note("the command fails: " + err.Error())
		}
		synctest.Sleep(time.Minute) // in which the commit is tried again
	case 1:
		f.commit(base, content{isBroken: s.hasBadChanges})
		synctest.Sleep(time.Minute)
		f.commit("", content{})
	}
}

func (s story) tell(f *fleet) {
	for range 12 {
		f.changeNode(s.ofLabels)
		if s.hasFaults && s.IntN(5) < 2 {
			s.fault(f)
		} else {
			s.change(f)
		}
		s.changeVersion(f)
		synctest.Sleep(s.between(0, 25*time.Second))
	}
	s.tempt(f)
	if s.hasFaults {
		synctest.Sleep(2 * time.Minute) // in which the last one ends
	}
	f.converge(!s.hasFaults && !s.hasBadChanges)
}

func TestEverythingAtOnce(t *testing.T) {
	first := need.Seed(t)
	before := debug.SetGCPercent(1000) // the heap is tiny
	t.Cleanup(func() { debug.SetGCPercent(before) })
	all := []uint64{91, 376, 508, 627, 1200} // each has found a fault
	if *seeds == 1 {
		all = nil
	}
	for i := range *seeds {
		all = append(all, first+i)
	}
	for _, seed := range all {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			s := story{Rand: rand.New(rand.NewPCG(seed, 0))}
			if seed%3 == 2 {
				s.ofLabels = rand.New(rand.NewPCG(seed, 2))
			}
			s.hasFaults, s.hasBadChanges = s.IntN(3) > 0, s.IntN(2) == 0
			if seed%2 == 1 {
				s.ofVersions = rand.New(rand.NewPCG(seed, 1))
			}
			simulate(t, s.shape(), s.tell)
			if t.Failed() {
				t.Logf("To replay: COREBOX_TEST_SEED=%d go test ./pkg/fleet/simulation -run AtOnce -seeds 1 -writes", seed)
			}
		})
	}
}
