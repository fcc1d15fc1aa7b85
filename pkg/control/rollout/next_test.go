package rollout

import (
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
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A world is a State that applies its own steps, and checks each against the invariants.
type world struct {
	State
	t      *testing.T
	writes int
}

// newWorld has nodes a, b, c and so on.
func newWorld(t *testing.T, nodes int) *world {
	w := &world{t: t, State: State{Groups: map[string]Group{}, Rollouts: map[string]Rollout{}}}
	for i := range nodes {
		w.Nodes = append(w.Nodes, Node{Name: string(rune('a' + i)), Online: true, Progress: &Progress{}})
	}
	return w
}

func (w *world) node(name string) *Node {
	return &w.Nodes[slices.IndexFunc(w.Nodes, func(n Node) bool { return n.Name == name })]
}

func (w *world) set(name, digest, selects string, parallel int) {
	g := w.Groups[name]
	w.Groups[name] = Group{Revisions: append(g.Revisions, Revision{Number: g.Latest().Number + 1, Digest: digest, Selector: selector(w.t, selects), Strategy: Strategy{Parallel: parallel}, Timeout: time.Minute})}
}

func (w *world) end(n *Node, reason string) {
	held := map[string]project.AssignmentRef{}
	maps.Copy(held, n.Progress.Held)
	for group, move := range n.Progress.Turn.Moves {
		if reason == "" && !n.Progress.Turn.Cancelled {
			held[group] = move.Assignment
		}
	}
	maps.DeleteFunc(held, func(_ string, a project.AssignmentRef) bool { return a.IsZero() })
	n.Progress, n.Age = new(n.Progress.End(n.Name, held, reason, errcode.Cause{})), 0
}

func (w *world) pass(d time.Duration) {
	for i := range w.Nodes {
		w.Nodes[i].Age += d
	}
}

// step makes one write, and reports whether there was one to make.
func (w *world) step() bool {
	known := stage.Known{Details: map[string][]stage.Details{}}
	for _, r := range w.Groups["v"].Revisions { // each changes all its services, so every turn needs a slot
		for _, s := range r.Services {
			known.Details[r.Digest] = append(known.Details[r.Digest], stage.Details{DefinitionID: r.Digest + s.Name})
		}
	}
	step, _, due := w.NextKnowing(known)
	if !due {
		return false
	}
	if w.writes++; w.writes > 10000 {
		w.t.Fatalf("the coordinator never rests: %+v", step)
	}
	if step.Node == "" {
		w.Rollouts[step.Group] = step.Rollout
		return true
	}
	n := w.node(step.Node)
	if n.Progress.Turn == nil {
		w.checkGrant(n, *step.Progress.Turn)
	}
	n.Progress, n.Age = &step.Progress, 0
	return true
}

func (w *world) checkGrant(n *Node, turn Turn) {
	for group, move := range turn.Moves {
		r, busy := w.Rollouts[group], 1
		for _, other := range w.Nodes {
			if other.Progress != nil && other.Progress.Turn != nil && other.Progress.Turn.Moves[group].Revision != 0 {
				busy++
			}
			if f, failed := other.failure(group, r); failed && r.Phase == Rolling && !f.LacksConsent() {
				w.t.Fatalf("%s gets a turn in %s after %s has failed", n.Name, group, other.Name)
			}
		}
		if busy > r.Limits().Strategy.Parallel || !n.Online || !move.Assignment.LeadsTo(r.Goal().For(n.Labels)) || move.Assignment == n.Progress.Held[group] {
			w.t.Fatalf("%+v gets %+v as number %d in %+v", n, turn, busy, r)
		}
	}
}

// describe gives the phases, then each node's documents and, after ">", its turn: ! restores, ? is cancelled.
func (w *world) describe() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(w.Rollouts)) {
		words = append(words, string(w.Rollouts[name].Phase))
	}
	for _, n := range w.Nodes {
		var held []string
		for _, assignment := range n.Progress.Held {
			held = append(held, assignment.String())
		}
		slices.Sort(held)
		word := n.Name + ":" + strings.Join(held, "+")
		if turn := n.Progress.Turn; turn != nil {
			for _, group := range slices.Sorted(maps.Keys(turn.Moves)) {
				word += ">" + turn.Moves[group].Assignment.String()
			}
			word += map[bool]string{true: "!"}[turn.Restore] + map[bool]string{true: "?"}[turn.Cancelled]
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// do runs one command of a scenario. A group is named by the first letter of its digests.
func (w *world) do(command string) {
	switch words := append(strings.Fields(command), "", ""); words[0] {
	case "set", "set2":
		w.set(words[1][:1], words[1], words[2], len(words[0])-2)
	case "delete":
		w.set(words[1], "", "", 1)
	case "ok", "fail":
		w.end(w.node(words[1]), map[string]string{"fail": "broken"}[words[0]])
	case "off", "on":
		w.node(words[1]).Online = words[0] == "on"
	case "label":
		w.node(words[1]).Labels, _ = labels.Parse(words[2])
	case "pass":
		d, _ := time.ParseDuration(words[1])
		w.pass(d)
	}
	for w.step() {
	}
}

func TestScenarios(t *testing.T) {
	const v1 = "set v1; ok a; ok b; ok c = done a:v1 b:v1 c:v1\n"
	for name, script := range map[string]string{
		"one at a time": `set v1 = rolling a:>v1 b: c:
			ok a = rolling a:v1 b:>v1 c:`,
		"two at a time": `set2 v1 = rolling a:>v1 b:>v1 c:
			ok b = rolling a:>v1 b:v1 c:>v1`,
		"a failure halts and reverts": v1 + `set v2; ok a; fail b = reverting a:v2>v1! b:v1 c:v1
			ok a; pass 9h = reverted a:v1 b:v1 c:v1
			set v2 = rolling a:v1>v2 b:v1 c:v1`,
		"a first revision reverts to nothing": `set v1; ok a; fail b = reverting a:v1>! b: c:`,
		"a failure cancels the other turns": v1 + `set2 v2; fail a = reverting a:v1 b:v1>v2? c:v1
			fail b = reverted a:v1 b:v1 c:v1`,
		"a silent node is a failure": v1 + `set v2; off a; pass 2m = rolling a:v1>v2 b:v1 c:v1
			pass 16s = reverted a:v1 b:v1 c:v1`,
		"an offline node catches up": v1 + `off b; set v2; ok a; ok c = done a:v2 b:v1 c:v2
			on b = done a:v2 b:v1>v2 c:v2`,
		"a late failure is retried, later and later": `off c; set v1; ok a; ok b; on c; fail c; pass 59s = done a:v1 b:v1 c:
			pass 1s = done a:v1 b:v1 c:>v1
			fail c; pass 1m = done a:v1 b:v1 c:
			pass 1m = done a:v1 b:v1 c:>v1`,
		"a node that was off during a revert is restored": v1 + `set v2; ok a; off a; fail b = reverted a:v2 b:v1 c:v1
			on a = reverted a:v2>v1! b:v1 c:v1`,
		"a superseded revision never becomes stable": v1 + `set v2; ok a; set v3 = rolling a:v2 b:v1>v2? c:v1
			ok b; fail a = reverting a:v2>v1 b:v1 c:v1`,
		"the first node that matches is the canary": `set v1 role=web = rolling a: b: c:
			label b role=web; label c role=web; fail b = reverted a: b: c:`,
		"a node leaves before it joins": `label a r=w; label b r=v; set w1 r=w; set v1 r=v; ok a; ok b; label a r=v = done done a:w1> b:v1 c:
			ok a = done done a:>v1 b:v1 c:`,
		"outdated documents go together":                  v1 + `set w1; ok a; ok b; ok c; off c; set v2; ok a; ok b; set w2; ok a; ok b; on c = done done a:v2+w2 b:v2+w2 c:v1+w1>v2>w2`,
		"a new selector leaves the remaining nodes alone": v1 + `label a x=1; set v1 !x; ok a = done a: b:v1 c:v1`,
		"a deletion is a rollout":                         v1 + `delete v; ok a; fail b = reverting a:>v1! b:v1 c:v1`,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			for line := range strings.Lines(script) {
				commands, want, _ := strings.Cut(strings.TrimSpace(line), " = ")
				for command := range strings.SplitSeq(commands, ";") {
					w.do(command)
				}
				if got := w.describe(); got != want {
					t.Fatalf("after %q: %s; want %s", commands, got, want)
				}
			}
		})
	}
}

// finish ends all turns, until there are none. A document named bad fails.
func (w *world) finish() {
	for busy := true; busy; {
		busy = w.step()
		for i, n := range w.Nodes {
			if n.Progress.Turn != nil {
				w.attempt(&w.Nodes[i])
				busy = true
			}
		}
	}
}

func (w *world) attempt(n *Node) {
	reason := ""
	for _, move := range n.Progress.Turn.Moves {
		if move.Assignment.Document == "bad" {
			reason = "broken"
		}
	}
	w.end(n, reason)
}

// TestRandomHistories interleaves operators, nodes and the coordinator at random. Every
// grant keeps the invariants, and once the faults stop all nodes converge.
func TestRandomHistories(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+400; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
		w := newWorld(t, 1+random.IntN(7))
		for range 300 {
			switch n, dice := &w.Nodes[random.IntN(len(w.Nodes))], random.IntN(100); {
			case dice < 4:
				w.set(pick("x", "y", "z"), pick("1", "2", "3", "bad", ""), pick("", "r=a", "r!=a"), 1+random.IntN(3))
			case dice < 8:
				n.Online = !n.Online
			case dice < 11:
				n.Labels = registry.Labels{"r": pick("a", "b")}
			case dice < 13:
				w.pass(time.Duration(random.IntN(200)) * time.Second)
			case dice < 15 && n.Progress.Turn != nil:
				w.end(n, "bad luck")
			case dice < 60 && n.Progress.Turn != nil:
				w.attempt(n)
			default:
				w.step()
			}
		}
		for i := range w.Nodes {
			w.Nodes[i].Online = true
		}
		for range 3 {
			w.finish()
			w.pass(time.Hour)
		}
		for name, r := range w.Rollouts {
			status := w.Status(name)
			if current, selected := status.Count(); !status.Settled() || current != selected || current != len(status.Members) || r.Stable.Digest == "bad" {
				t.Fatalf("seed %d: group %s ends as %+v", seed, name, status)
			}
		}
	}
}

func TestWritesAreLinear(t *testing.T) {
	for _, nodes := range []int{5, 50} {
		w := newWorld(t, nodes)
		w.set("v", "v1", "", 3)
		if w.finish(); w.writes != nodes+2 || w.Status("v").Summary() != fmt.Sprintf("revision 1 is on %d of %[1]d nodes", nodes) {
			t.Errorf("%d nodes took %d writes: %s", nodes, w.writes, w.Status("v").Summary())
		}
	}
}

func TestARevisionThatNeedsALaterReleaseWaits(t *testing.T) {
	f := newFleet(t, 2)
	f.do("set v1")
	f.do("ok a b")
	f.revise("v2")
	f.Groups["v"].Revisions[1].Unknown = []byte(`{"needs":["regions"]}`)
	f.coordinate()
	status := f.Status("v")
	require.Equal(t, Rolling, status.Phase)
	require.Contains(t, status.Problem, `needs a later release, which has the ability "regions"`)
	require.Nil(t, f.Nodes[0].Progress.Turn)

	f.revise("v3")
	f.Groups["v"].Revisions[2].Unknown = []byte(`{"colour":"red"}`)
	f.coordinate()
	require.NotNil(t, f.Nodes[0].Progress.Turn, "a key that needs nothing holds nothing up")
}

func TestADriftedConfigHasItsNodeToItself(t *testing.T) {
	n := Node{Online: true, Progress: &Progress{Held: map[string]project.AssignmentRef{"v": {IsDrifted: true}}}}
	require.False(t, decider{}.sharesNode("v", n))
	require.Equal(t, -1, Rollout{}.number(n.Progress.Held["v"]), "it has no known revision")
}
