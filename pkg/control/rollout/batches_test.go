package rollout

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A fleet is a world with the one group v, and with what its coordinator measures.
type fleet struct {
	*world
	age     time.Duration            // of the rollout
	sick    map[string]time.Duration // for how long a node has had a new problem, or been down
	granted func(n *Node, turn Turn)
}

func newFleet(t *testing.T, nodes int) *fleet {
	f := &fleet{world: newWorld(t, nodes), sick: map[string]time.Duration{}, granted: func(*Node, Turn) {}}
	f.Pauses = map[string]Pause{}
	return f
}

// revise stores a revision with options such as canary=1. A document that starts with "app" has a db on node e, and a web that needs it.
func (f *fleet) revise(digest string, options ...string) {
	f.set("v", digest, "", 1)
	r := &f.Groups["v"].Revisions[len(f.Groups["v"].Revisions)-1]
	r.Strategy = r.Strategy.With(f.options(options))
	if strings.HasPrefix(digest, "app") {
		r.Services = []project.Placement{{Name: "db", Constraints: selector(f.t, "db")}, {Name: "web", Constraints: selector(f.t, "!db"), After: []string{"db"}}}
		f.node("e").Labels = registry.Labels{"db": "yes"}
	}
}

func (f *fleet) options(options []string) (o project.Options) {
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		require.NoError(f.t, o.Set(name, value))
	}
	return o
}

func (f *fleet) known() stage.Known {
	var harm stage.Harm
	for _, name := range slices.Sorted(maps.Keys(f.sick)) {
		harm.Ailments = append(harm.Ailments, stage.Ailment{Node: name, Problem: "it has failed", IsDown: !f.node(name).Online, Age: f.sick[name]})
	}
	details := map[string][]stage.Details{}
	for _, r := range f.Groups["v"].Revisions {
		for _, s := range r.Services {
			definitionID := r.Digest + s.Name
			if s.Name == "db" { // app1web changes only the web of app1
				definitionID = strings.Replace(definitionID, "web", "", 1)
			}
			details[r.Digest] = append(details[r.Digest], stage.Details{DefinitionID: definitionID})
		}
	}
	return stage.Known{Details: details, Harm: map[string]stage.Harm{"v": harm}, RolloutAges: map[string]time.Duration{"v": f.age}}
}

// coordinate makes the writes that are due. A rollout passes through JSON, as it does when another replica takes over.
func (f *fleet) coordinate() {
	for range 1000 {
		step, _, due := f.NextKnowing(f.known())
		if !due {
			return
		}
		if step.Node == "" {
			var stored Rollout
			text, err := json.Marshal(step.Rollout)
			require.NoError(f.t, err)
			require.NoError(f.t, json.Unmarshal(text, &stored))
			f.Rollouts["v"], f.age = stored, 0
			continue
		}
		n := f.node(step.Node)
		if n.Progress.Turn == nil {
			f.granted(n, *step.Progress.Turn)
		}
		n.Progress, n.Age = &step.Progress, 0
	}
	f.t.Fatal("the coordinator never rests")
}

func (f *fleet) do(command string) {
	switch words := strings.Fields(command); words[0] {
	case "set":
		f.revise(words[1], words[2:]...)
	case "ok", "fail":
		for _, name := range words[1:] {
			f.end(f.node(name), map[string]string{"fail": "broken"}[words[0]])
			f.coordinate()
		}
	case "off":
		f.node(words[1]).Online, f.sick[words[1]] = false, 0
	case "sick":
		f.sick[words[1]] = 0
	case "on", "heal":
		f.node(words[1]).Online = true
		delete(f.sick, words[1])
	case "zones":
		for i, zone := range words[1:] {
			f.Nodes[i].Labels = registry.Labels{"zone": strings.Trim(zone, "-")}
		}
	case "pause":
		f.Pauses["v"] = Pause{Digest: f.Rollouts["v"].Target.Digest}
	case "except":
		f.Pauses["v"] = Pause{Digest: f.Pauses["v"].Digest, Except: f.Groups["v"].Latest().Number}
	case "options":
		revisions := f.Groups["v"].Revisions
		revisions[len(revisions)-1].Strategy = revisions[len(revisions)-1].Strategy.With(f.options(words[1:]))
	case "promote":
		promoted, err := f.Rollouts["v"].Promoted()
		require.NoError(f.t, err)
		f.Rollouts["v"] = promoted
	case "join":
		f.Nodes = append(f.Nodes, Node{Name: words[1], Online: true, Progress: &Progress{}})
	case "resume":
		delete(f.Pauses, "v")
	case "pass":
		d, err := time.ParseDuration(words[1])
		require.NoError(f.t, err)
		f.pass(d)
		f.age += d
		for name := range f.sick {
			f.sick[name] += d
		}
	default:
		f.t.Fatalf("no command %q", command)
	}
	f.coordinate()
}

// describe gives the phase, the nodes that have the latest revision, and after ">" those in a turn.
func (f *fleet) describe() string {
	var have, turns string
	for _, n := range f.Nodes {
		if n.Progress.Held["v"].Document == f.Rollouts["v"].Target.Digest {
			have += n.Name
		}
		if n.Progress.Turn != nil {
			turns += n.Name
		}
	}
	return fmt.Sprintf("%s %s>%s", f.Rollouts["v"].Phase, have, turns)
}

func TestStrategies(t *testing.T) {
	for name, script := range map[string]string{
		"canaries soak, and batches wait for each other": `set v2 canary=1 soak=10m batch=40% = rolling >a
			ok a; pass 9m = rolling a>
			pass 1m = rolling a>bc
			ok c = rolling ac>b
			ok b = rolling abc>de
			ok d e = done abcde>`,
		"the last nodes soak too": `set v2 canary=100% soak=1m parallel=5; ok a b c d e = rolling abcde>
			pass 1m = done abcde>`,
		"a canary that fails in its soak is the only victim": `set v2 canary=1 soak=10m max-failures=2; ok a; pass 5m; sick a; pass 19s = rolling a>
			pass 1s = reverting a>a`,
		"a canary that has recovered soaks again": `set v2 canary=1 soak=10m; ok a; pass 9m; sick a; heal a; pass 9m = rolling a>
			pass 1m = rolling a>b`,
		"a canary must stay up": `set v2 canary=1 soak=10s; ok a; off a; pass 59s = rolling a>
			pass 1s = reverted a>`,
		"no budget covers a canary":              `set v2 canary=1 max-failures=2; fail a = reverted >`,
		"a canary that is down is left out":      `set v2 canary=2; off b; ok a; pass 1s = rolling a>c`,
		"a node that has failed is no canary":    `set v2 max-failures=1; fail a; ok b c d e; set v3 canary=1 = rolling >b`,
		"a retry of an odd node needs no canary": `set v2 max-failures=1; fail a; ok b c d e; set v2 canary=1 max-failures=1; fail a = done bcde>`,
		"one zone after the other": `zones y x - y x; set v2 by-label=zone parallel=5 = rolling >be
			ok b = rolling b>e
			ok e = rolling be>ad
			ok a d = rolling abde>c`,
		"a revert keeps to one zone": `zones y x y y x; set v1 by-label=zone parallel=5; set v2 parallel=5; ok a b c d; fail e = reverting abcd>acd`,
		"a budget lets the others go on": `set v2 max-failures=20%; ok a; fail b; pass 1m = rolling a>c
			ok c d e = done acde>b`,
		"a budget has an end":                 `set v2 max-failures=1; fail a; ok b; fail c = reverting b>b`,
		"a budget covers no failure of all":   `set v2 max-failures=100%; fail a b c d e = reverted >`,
		"a budget covers a later failure":     `set v2 max-failures=1; ok a; sick a; pass 30s; ok b = rolling ab>c`,
		"both kinds of failure share it":      `set v2 max-failures=1; ok a; sick a; pass 30s; fail b = reverting a>a`,
		"a node that waits is not watched":    `set v2; sick e; pass 30s; ok a = rolling a>b`,
		"one node that goes down is no cause": `set v2; ok a; off a; ok b = rolling ab>c`,
		"two nodes that go down are": `set v2; ok a b; off a; off b; ok c = rolling abc>
			pass 1m = reverting abc>c`,
		"every rollout watches": `set v2; ok a; sick a; ok b = rolling ab>
			heal a = rolling ab>c
			ok c d; sick b; ok e = rolling abcde>
			pass 20s = reverting abcde>a`,
		"a pause ends after the running turn": `set v2; pause; ok a; pass 1h = rolling a>
			set v2 hold=b = rolling a>
			resume; ok c d e = done acde>
			set v2 = rolling acde>b`,
		"a pause stops no revert and stops the next revision": `set v2; ok a; pause; fail b = reverting a>a
			ok a; set v3 = rolling >
			resume = rolling >a`,
		"a pause stops no way back": `set v2; pause; ok a; set v1 = rolling bcde>a
			ok a; set v3 = rolling >
			except = rolling >a`,
		"a soak can be ended": `set v2 canary=1 soak=24h; ok a; promote = rolling a>b`,
		"other options keep the soak": `set v2 canary=1 soak=24h; ok a; pass 9m; options soak=10m hold=b = rolling a>
			pass 1m = rolling a>c
			ok c d e = done acde>
			options hold= = done acde>b`,
		"no canaries end the soak": `set v2 canary=1 soak=24h; ok a; options canary=0 = rolling a>b`,
		"a node that joins gets the stable revision first": `set v2 canary=1 soak=10m parallel=5; ok a; join f = rolling a>f
			ok f; pass 9m = rolling a>
			pass 1m = rolling a>bcdef`,
		"also during a pause": `set v2; pause; ok a; join f = rolling a>f
			ok f = rolling a>`,
		"its failure halts nothing": `set v2 canary=1 soak=10m; ok a; join f; fail f = rolling a>
			pass 1m = rolling a>f`,
		"it waits for no slot": `set v2 canary=1 soak=10m; join f = rolling >af`,
		"also for an application": `set app1 parallel=5; ok e a b c d; set app2 canary=1 soak=1m; ok e; join f = rolling e>f
			ok f = rolling e>`,
		"a hold keeps the batch": `set v2 canary=1 soak=1m; ok a; pass 1m; ok b; set v2 canary=1 soak=1m hold=d; ok c = rolling abc>e`,
		"services keep their order": `set app1 canary=1 soak=1m batch=2 = rolling >e
			ok e; pass 1m = rolling e>ab
			ok a b c d = done abcde>`,
		"a node without a change waits for no batch":  `set app1 parallel=5; ok e a b c d; set app1web canary=1 parallel=5; ok e = rolling e>a`,
		"no budget covers the only node of a service": `set app1 max-failures=2; fail e = reverted >`,
		"a budget covers one of several":              `set app1 max-failures=2; ok e; fail a; ok b c d = done bcde>`,
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 5)
			f.do("set v1")
			f.do("ok a b c d e")
			for line := range strings.Lines(script) {
				commands, want, _ := strings.Cut(strings.TrimSpace(line), " = ")
				for command := range strings.SplitSeq(commands, ";") {
					f.do(command)
				}
				require.Equal(t, want, f.describe(), "after %q", commands)
			}
		})
	}
}

func TestAServiceThatRunsNowhereNeedsNoNode(t *testing.T) {
	r := Revision{Digest: "app1", Services: []project.Placement{{Name: "db", Constraints: selector(t, "db")}}}
	_, isNeeded := r.Needs([]Node{{Name: "a"}, {Name: "b"}}, []string{"a"})
	require.False(t, isNeeded)
}

func TestTheRemovalOfAnApplicationDoesNotSoak(t *testing.T) {
	f := newFleet(t, 5)
	f.do("set app1 parallel=5")
	f.do("ok e a b c d")
	f.revise("", "canary=1", "soak=1h", "parallel=5")
	f.coordinate()
	require.Equal(t, "rolling >abcde", f.describe())
}

// An auditor checks each turn of a revision on trial against its options. It keeps its own books, and reads no Batch.
type auditor struct {
	*fleet
	strategy Strategy
	started  []string      // the nodes that have got a turn for the revision
	healthy  time.Duration // since a canary has last ended its turn or been sick
	isSoaked bool
	wave     []string // the nodes that have got a turn since none was running
}

func (a *auditor) check(n *Node, _ Turn) {
	r, s, size := a.Rollouts["v"], a.strategy, len(a.Nodes)
	require.NotContains(a.t, s.Hold, n.Name)
	if r.Phase != Rolling {
		return
	}
	require.Empty(a.t, a.Pauses)
	require.True(a.t, n.Online)
	running, troubled := 0, 0
	for _, other := range a.Nodes {
		_, isSick := a.sick[other.Name]
		hasFailed := other.Progress.Failures["v"].Revision == r.Target.Number
		if hasFailed || isSick && other.Online && other.Progress.Held["v"].Document == r.Target.Digest {
			troubled++
		}
		if other.Progress.Turn != nil {
			running++
			require.Equal(a.t, n.Labels[s.ByLabel], other.Labels[s.ByLabel], "two values change at once")
		}
	}
	require.LessOrEqual(a.t, troubled, s.MaxFailures.RoundedDown(size), "the budget is spent")
	if running == 0 {
		a.wave = nil
	}
	a.wave = append(a.wave, n.Name)
	if s.Batch.Number > 0 {
		require.LessOrEqual(a.t, len(a.wave), max(s.Batch.RoundedUp(size), s.Canary.RoundedUp(size)), "a batch has begun before the last has ended")
		require.Less(a.t, running, s.Batch.RoundedUp(size))
	} else {
		require.Less(a.t, running, s.Parallel)
	}
	a.started = append(a.started, n.Name)
	if s.Canary.Number > 0 && len(a.started) > s.Canary.RoundedUp(size) {
		require.True(a.t, a.isSoaked, "%s changes before the canaries have soaked", n.Name)
	}
}

// step lets one thing happen. Nodes go down only while they have no turn, and canaries not at all: TestStrategies has those cases.
func (a *auditor) step(random *rand.Rand, odd []string) {
	n := &a.Nodes[random.IntN(len(a.Nodes))]
	switch dice := random.IntN(100); {
	case dice < 65 && n.Progress.Turn != nil:
		a.healthy = 0
		if slices.Contains(odd, n.Name) && !n.Progress.Turn.Restore {
			a.do("fail " + n.Name)
		} else {
			a.isSoaked = a.isSoaked || a.strategy.Soak == 0
			a.do("ok " + n.Name)
		}
	case dice < 65:
	case dice < 67 && n.Progress.Turn == nil && !slices.Contains(a.started, n.Name):
		a.do("off " + n.Name)
	case dice < 68 && n.Online:
		a.do("sick " + n.Name)
	case dice < 78:
		a.do("heal " + n.Name)
	case dice < 80 && a.Rollouts["v"].Phase == Rolling:
		a.do("pause")
	case dice < 88:
		a.do("resume")
	case !slices.ContainsFunc(a.Nodes, func(n Node) bool { return n.Progress.Turn != nil }):
		a.healthy += 15 * time.Second
		a.isSoaked = a.isSoaked || len(a.started) > 0 && a.healthy >= a.strategy.Soak
		a.do("pass 15s")
	}
}

// TestRandomStrategies rolls a revision out with random options, odd nodes and accidents. Each turn obeys the options, and each rollout ends.
func TestRandomStrategies(t *testing.T) {
	first, ends := need.Seed(t), map[Phase]int{}
	for seed := first; seed < first+200; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
			a := &auditor{fleet: newFleet(t, 3+random.IntN(15))}
			a.do("set v1 parallel=20")
			var odd []string
			for i := range a.Nodes {
				a.Nodes[i].Labels = registry.Labels{"zone": pick("x", "y", "z", "")}
				a.do("ok " + a.Nodes[i].Name)
				if random.IntN(12) == 0 {
					odd = append(odd, a.Nodes[i].Name)
				}
			}
			options := strings.Fields(pick("", "canary=1", "canary=2 soak=1m", "canary=20% soak=30s") + pick("", " parallel=3", " batch=2", " batch=30%") +
				pick("", " by-label=zone") + pick("", " max-failures=1", " max-failures=25%") + pick("", "", " hold=a", " hold=b,c"))
			a.revise("v2", options...)
			a.strategy, a.granted = a.Groups["v"].Latest().Strategy, a.check
			a.coordinate()
			for range 200 {
				a.step(random, odd)
			}
			a.granted = func(*Node, Turn) {}
			a.do("resume")
			for _, n := range a.Nodes {
				a.do("on " + n.Name)
			}
			for range 2 * len(a.Nodes) {
				for _, n := range a.Nodes {
					if n.Progress.Turn != nil {
						a.do("ok " + n.Name)
					}
				}
				a.do("pass 1h") // the longest pause before a retry
			}
			status := a.Status("v")
			require.True(t, status.Settled(), "%v ends as %+v", options, status)
			for _, n := range a.Nodes {
				want := status.Goal().Digest
				if slices.Contains(a.strategy.Hold, n.Name) {
					want = "v1"
				}
				require.Equal(t, want, n.Progress.Held["v"].String(), "%s, with %v", n.Name, options)
			}
			ends[status.Phase]++
		})
	}
	require.Len(t, ends, 2, "some are done and some reverted: %v", ends)
}
