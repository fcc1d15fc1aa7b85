package rollout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// setProject takes services as NAME:NODES:DEPENDENCIES. A name that ends in ! runs once.
func (w *world) setProject(digest string, parallel int, services ...string) {
	w.set("v", digest, "", parallel)
	r := &w.Groups["v"].Revisions[len(w.Groups["v"].Revisions)-1]
	for _, service := range services {
		fields := strings.Split(service, ":")
		p := project.Placement{Name: fields[0], Once: strings.HasSuffix(fields[0], "!"), After: strings.Fields(fields[2])}
		var others []string
		for i := range w.Nodes {
			n := &w.Nodes[i]
			n.Labels = project.Facts(registry.Labels{}, n.Name, "", false)
			if !strings.Contains(fields[1], n.Name) {
				others = append(others, project.NameLabel+"!="+n.Name)
			}
		}
		p.Constraints = selector(w.t, strings.Join(others, ","))
		if p.Once {
			p.DataNode.Node = fields[1]
		}
		r.Services = append(r.Services, p)
	}
	w.do("")
}

func (w *world) expect(command, want string) {
	w.t.Helper()
	w.do(command)
	if got := w.describe(); got != want {
		w.t.Fatalf("after %q: got %q, want %q", command, got, want)
	}
}

func TestServicesFollowTheirDependenciesAcrossNodes(t *testing.T) {
	w := newWorld(t, 2)
	services := []string{"db:b:", "migrate!:a:db", "web:ab:migrate!"}
	w.setProject("v1", 1, services...)
	w.expect("", "rolling a: b:>v1+1+")
	w.expect("ok b", "rolling a:>v1+6 b:v1+1+")
	w.expect("ok a", "rolling a:v1+6 b:v1+1+>v1+5")
	w.expect("ok b", "done a:v1+6 b:v1+5")

	// A failed migration also takes back the database, which had its turn.
	w.setProject("v2", 1, services...)
	w.do("ok b")
	w.expect("fail a", "reverting a:v1+6 b:v2+1+>v1+5!")
	w.expect("ok b", "reverted a:v1+6 b:v1+5")

	// Nothing goes on without a migration whose node is down.
	w.setProject("v3", 1, services...)
	w.expect("off a", "reverting a:v1+6 b:v1+5>v3+1+?")
}

func TestAServiceThatMovesStartsBeforeItStops(t *testing.T) {
	w := newWorld(t, 2)
	w.setProject("v1", 1, "web:a:")
	w.expect("ok a", "done a:v1+1 b:")
	w.setProject("v2", 2, "web:b:")
	w.expect("", "rolling a:v1+1 b:>v2+1")
	w.expect("ok b", "rolling a:v1+1> b:v2+1")
}

func TestAServiceThatMovesOutlastsTheTurnOfOneThatStays(t *testing.T) {
	w := newWorld(t, 2)
	w.setProject("v1", 1, "cache:a:", "web:a:")
	w.do("ok a")
	w.setProject("v2", 1, "cache:a:", "web:b:")
	w.expect("ok a", "rolling a:v2+1+ b:>v2+2")
	w.expect("ok b", "rolling a:v2+1+>v2+1 b:v2+2")
}

func TestServicesThatAnOldCoordinatorDroppedComeBack(t *testing.T) {
	w := newWorld(t, 1)
	w.setProject("v1", 1, "web:a:")
	w.do("ok a")
	r := w.Rollouts["v"]
	r.Target.Services, r.Stable.Services = nil, nil
	w.Rollouts["v"] = r
	w.expect("", "done a:v1+1")
}

// TestRandomProjectsRollOutInOrder checks that no placement deadlocks, and that no service starts
// before those that it depends on.
func TestRandomProjectsRollOutInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		w := newWorld(t, 4)
		for revision := range 3 {
			var services []string
			for i := range 1 + random.IntN(6) {
				nodes, after := string("abcd"[random.IntN(4)])+string("abcd"[random.IntN(4)]), ""
				for j := range i {
					if random.IntN(3) == 0 {
						after += fmt.Sprint(" s", j)
					}
				}
				services = append(services, fmt.Sprintf("s%d:%s:%s", i, nodes, after))
			}
			w.setProject(fmt.Sprint("v", revision), 1+random.IntN(3), services...)
			for turns := 0; w.Rollouts["v"].Phase != Done; turns++ {
				n := &w.Nodes[random.IntN(4)]
				if turns > 1000 {
					t.Fatalf("%q is stuck at %s", services, w.describe())
				}
				if n.Progress.Turn != nil {
					w.checkOrder(n)
					w.do("ok " + n.Name)
				}
			}
		}
	}
}

func (w *world) checkOrder(n *Node) {
	target := w.Rollouts["v"].Target
	gets := n.Progress.Turn.Moves["v"].Assignment.Services
	for i, service := range target.Services {
		for _, name := range service.After {
			j := slices.IndexFunc(target.Services, func(p project.Placement) bool { return p.Name == name })
			if !gets.Has(i) || gets.Has(j) {
				continue
			}
			for _, other := range w.Nodes {
				if target.assignedTo(other.Labels).Has(j) && !other.has("v", target).Has(j) {
					w.t.Fatalf("%s starts %s before %s has %s: %s", n.Name, service.Name, other.Name, name, w.describe())
				}
			}
		}
	}
}

func selector(t *testing.T, text string) Selector {
	t.Helper()
	s, err := ParseSelector(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAProjectSharesNoTurnWithAnotherGroup(t *testing.T) {
	w := newWorld(t, 2)
	w.setProject("v1", 2, "web:ab:")
	for _, command := range []string{"ok a", "ok b", "set2 w1", "ok a", "ok b", "off a"} {
		w.do(command)
	}
	w.setProject("v2", 2, "web:ab:")
	for _, command := range []string{"ok b", "set w2", "ok b", "on a", "fail a"} {
		w.do(command)
	}
	w.expect("ok a", "done done a:v2+1+w1 b:v2+1+w2")
}

func TestTheStatusNamesTheServiceThatNoNodeMatches(t *testing.T) {
	w := newWorld(t, 1)
	w.setProject("v1", 1, "web:b:")
	require.Contains(t, w.Status("v").Problem, "service web runs nowhere")
}
