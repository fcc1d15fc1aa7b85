package rollout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A releaseRun gives a Release random nodes and accidents, and checks each turn that it grants.
type releaseRun struct {
	Release
	t      *testing.T
	seed   uint64
	random *rand.Rand
	now    time.Duration

	pools        []pool
	canaries     []string      // those of the present canary batch
	healthySince time.Duration // since when they all have arrived, without an ailment
	hasSoaked    bool
}

type pool struct {
	Name    string
	Members []string
	Needed  int
}

func newReleaseRun(t *testing.T, seed uint64) *releaseRun {
	r := &releaseRun{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 133))}
	pick := r.random.IntN
	r.Strategy = Strategy{Canary: project.Amount{Number: pick(3)}, Batch: project.Amount{Number: pick(5)}, MaxFailures: project.Amount{Number: pick(3)}}
	if r.Strategy.Canary.Number > 0 {
		r.Strategy.Soak = time.Duration(pick(4)) * time.Minute
	}
	if pick(3) == 0 {
		r.Strategy.ByLabel = "zone"
	}
	if pick(3) == 0 {
		r.Strategy.Hold = []string{"n4"}
	}
	for range 5 + pick(5) {
		r.join()
	}
	r.pools = []pool{{"quorum", []string{"n0", "n1", "n2"}, 2}, {"web", []string{"n2", "n3"}, 1}}
	return r
}

func (r *releaseRun) join() {
	r.Hosts = append(r.Hosts, Host{Name: fmt.Sprint("n", len(r.Hosts)), Online: true, Labels: registry.Labels{"zone": fmt.Sprint(r.random.IntN(2))}})
}

func (r *releaseRun) host(name string) *Host {
	return &r.Hosts[slices.IndexFunc(r.Hosts, func(h Host) bool { return h.Name == name })]
}

func (r *releaseRun) with(c Condition) (names []string) {
	for _, h := range r.Hosts {
		if h.Condition == c {
			names = append(names, h.Name)
		}
	}
	return names
}

func (r *releaseRun) working(p pool) []string {
	return slices.DeleteFunc(slices.Clone(p.Members), func(name string) bool { return !r.host(name).Online || r.host(name).Condition == Changing })
}

func (r *releaseRun) check(holds bool, promise string) {
	if !holds {
		r.t.Fatalf("seed %d: not true: %s\n%+v", r.seed, promise, r.Release)
	}
}

func (r *releaseRun) accident() {
	h := &r.Hosts[r.random.IntN(len(r.Hosts))]
	switch roll := r.random.IntN(12); {
	case h.Condition == Changing && roll == 0:
		h.Condition = Broken
	case h.Condition == Changing:
		h.Condition = Arrived
	case roll < 3:
		h.Online = !h.Online
	case roll < 6 && h.Condition == Ready:
		h.Condition = []Condition{Later, Unable}[roll%2]
	case roll < 9 && (h.Condition == Later || h.Condition == Unable):
		h.Condition = Ready
	case roll == 9:
		r.IsPaused = r.random.IntN(3) == 0
	case roll == 10 && len(r.Hosts) < 12:
		r.join()
	case roll == 11:
		r.Age = 0 // another driver takes over
	}
}

// step lets ten seconds pass. A canary that is down has an ailment.
func (r *releaseRun) step() {
	const tick = 10 * time.Second
	r.now, r.Age = r.now+tick, r.Age+tick
	var ailments []stage.Ailment
	for _, name := range r.canaries {
		if h := r.host(name); !h.Online && h.Condition == Arrived && r.Batch.IsCanary {
			a := stage.Ailment{Node: name, Problem: "down"}
			if at := slices.IndexFunc(r.Ailments, func(old stage.Ailment) bool { return old.Node == name }); at >= 0 {
				a.Age = r.Ailments[at].Age + tick
			}
			ailments = append(ailments, a)
		}
	}
	r.Ailments = ailments
	hasArrived := func(name string) bool { return r.host(name).Condition == Arrived }
	isChanging := func(name string) bool { return r.host(name).Condition == Changing }
	if len(ailments) > 0 || !slices.ContainsFunc(r.canaries, hasArrived) || slices.ContainsFunc(r.canaries, isChanging) {
		r.healthySince = r.now + tick
	}
	r.hasSoaked = r.hasSoaked || r.now-r.healthySince >= r.Strategy.Soak
	r.Permit.Pools = nil
	for _, p := range r.pools {
		members := map[string]permit.Health{}
		for _, name := range p.Members {
			members[name] = permit.Broken
		}
		for _, name := range r.working(p) {
			members[name] = permit.Working
		}
		r.Permit.Pools = append(r.Permit.Pools, permit.Pool{Name: p.Name, IsQuorum: p.Needed > 1, Members: members})
	}
	next, wasHalted := r.Advance(), r.Phase == Paused
	if fmt.Sprint(next.Course) != fmt.Sprint(r.Course) {
		r.Course, r.Age = next.Course, 0
	}
	if r.Batch.IsCanary {
		r.canaries = r.Batch.Nodes
	}
	r.check(!wasHalted || r.Phase == Paused, "a halt stays")
	for _, name := range next.Granted {
		r.grant(r.host(name))
	}
}

func (r *releaseRun) grant(h *Host) {
	s := r.Strategy
	r.check(h.Online && h.Condition == Ready && !slices.Contains(s.Hold, h.Name), "only a node that can take the release gets it")
	r.check(!r.IsPaused && r.Phase == Rolling, "no turn begins in a pause, or after a halt")
	r.check(len(r.with(Broken)) <= s.MaxFailures.Number, "no turn begins beyond the budget")
	r.check(!slices.ContainsFunc(r.canaries, func(name string) bool { return r.host(name).Condition == Broken && r.Batch.IsCanary }), "a canary's failure reaches no other node")
	r.check(s.Canary.Number == 0 || r.Batch.HasCanary(h.Name) || r.hasSoaked, "only canaries go before the soak has ended")
	h.Condition = Changing
	changing := r.with(Changing)
	r.check(len(changing) <= max(s.Batch.Number, 1), "no more nodes than a batch reboot at once")
	for _, other := range changing {
		r.check(r.host(other).Labels[s.ByLabel] == h.Labels[s.ByLabel], "nodes with different values of the label never reboot together")
	}
	for _, p := range r.pools {
		r.check(!slices.Contains(p.Members, h.Name) || len(r.working(p)) >= p.Needed, "a reboot leaves enough of "+p.Name)
	}
}

func TestAnyReleaseKeepsItsPromises(t *testing.T) {
	finished := 0
	for seed := range uint64(200) {
		r := newReleaseRun(t, seed)
		for range 40 {
			r.accident()
			r.step()
		}
		r.IsPaused = false
		for range 50 { // without accidents
			for i, h := range r.Hosts {
				r.Hosts[i].Online = true
				switch h.Condition {
				case Changing:
					r.Hosts[i].Condition = Arrived
				case Later, Unable:
					r.Hosts[i].Condition = Ready
				}
			}
			r.step()
		}
		if r.Phase == Paused {
			r.check(r.FailedOn != "", "a halt names its node")
			continue
		}
		finished++
		r.check(r.Phase == Done && slices.Equal(r.with(Ready), r.Strategy.Hold), "once the accidents stop, every node that is not held gets the release")
	}
	require.Greater(t, finished, 100, "most runs must not halt")
}
