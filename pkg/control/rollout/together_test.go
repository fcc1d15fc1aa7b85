package rollout

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A pair is a world with the groups v and w, whose second revisions are one change.
type pair struct {
	*world
	ages map[string]time.Duration
}

func newPair(t *testing.T, random *rand.Rand) pair {
	p := pair{newWorld(t, 6), map[string]time.Duration{}}
	for i := range p.Nodes {
		p.Nodes[i].Labels = []registry.Labels{{"v": "y"}, {"w": "y"}, {"v": "y", "w": "y"}}[max(random.IntN(3), 2-i)]
	}
	p.set("v", "v1", "v", 6)
	p.set("w", "w1", "w", 6)
	p.run(random, "")
	for group, other := range map[string]string{"v": "w", "w": "v"} {
		p.set(group, group+"2", group, 1+random.IntN(2))
		r := &p.Groups[group].Revisions[1]
		r.Together = []string{other}
		r.Strategy.Canary, r.Strategy.Batch = project.Amount{Number: random.IntN(2)}, project.Amount{Number: random.IntN(3)}
		r.Strategy.Soak = time.Duration(r.Strategy.Canary.Number*random.IntN(3)) * time.Minute
	}
	return p
}

// run ends turns in any order, and fails those of one node that lead to a second revision.
func (p pair) run(random *rand.Rand, odd string) {
	for range 400 {
		step, _, due := p.NextKnowing(stage.Known{RolloutAges: p.ages})
		n := &p.Nodes[random.IntN(len(p.Nodes))]
		switch {
		case due && step.Node == "":
			p.Rollouts[step.Group], p.ages[step.Group] = step.Rollout, 0
		case due:
			p.node(step.Node).Progress = &step.Progress
		case n.Progress.Turn == nil:
			p.ages["v"] += 10 * time.Second
			p.ages["w"] += 10 * time.Second
		case n.Name == odd && !n.Progress.Turn.Restore:
			p.end(n, "broken")
		default:
			p.end(n, "")
		}
		held := []string{n.Progress.Held["v"].Document, n.Progress.Held["w"].Document}
		isMixed := slices.Equal(held, []string{"v1", "w2"}) || slices.Equal(held, []string{"v2", "w1"})
		require.False(p.t, isMixed, "%s has %v", n.Name, held)
	}
}

func TestRevisionsOfOneChangeEndTogetherAndNeverMix(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 1))
		p := newPair(t, random)
		odd, want := "", Done
		if seed%2 == 1 {
			odd, want = p.Nodes[random.IntN(len(p.Nodes))].Name, Reverted
		}
		p.run(random, odd)
		for _, group := range []string{"v", "w"} {
			require.Equal(t, want, p.Rollouts[group].Phase, "seed %d: %s", seed, p.describe())
			require.False(t, p.Status(group).Busy(), "seed %d: %s", seed, p.describe())
		}
	}
}

func TestAHoldInOneGroupKeepsANodeFromTheWholeChange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	p := newPair(t, random)
	p.Groups["w"].Revisions[1].Strategy.Hold = []string{"a"}
	p.run(random, "")
	status := p.Status("v")
	require.Equal(t, Done, status.Phase)
	require.Equal(t, Member{Node: "a", Standing: HeldBack, Selected: true, Revision: 1}, status.Members[0])
}

func TestAGroupCannotTieItselfToAnother(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	p := newPair(t, random)
	p.Groups["w"].Revisions[1].Together = nil
	p.Groups["v"].Revisions[1].Strategy.Hold = []string{"a"}
	p.Rollouts["v"], p.Rollouts["w"] = p.Rollouts["v"].begin(p.Groups["v"]), p.Rollouts["w"].begin(p.Groups["w"])
	require.Empty(t, p.Status("w").With(HeldBack))
}
