package rollout

import (
	"flag"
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

var seeds = flag.Int("seeds", 60, "number of seeds for TestRandomChangesOfProjects")

// An app is a version of a service. The coordinator knows its program only as the name of its image.
type app struct {
	program, name string
	nodes         string // their names
	volume, lock  string
	after         []string
	image         string // its version
	once, checked bool
}

func (a app) definitionID() string {
	return fmt.Sprintf("%s.%s.%s", a.name, a.volume, strings.TrimPrefix(a.lock, "lock")) + a.image
}

func (a app) data() string { return a.volume + " on " + a.nodes }

// A site is a world whose nodes run the services of the group v as a node does. It checks after
// every event that nothing runs twice, and that no revert abandons data.
type site struct {
	*world
	known     stage.Known
	documents map[string][]app
	runs      map[string][]app  // by node, as of its last turn
	wrote     map[string]string // by program, where its latest data is
	log       []string
}

func newSite(t *testing.T, nodes int) *site {
	s := &site{world: newWorld(t, nodes), documents: map[string][]app{}, runs: map[string][]app{}, wrote: map[string]string{}}
	s.known = stage.Known{Details: map[string][]stage.Details{}, Queues: map[string][]string{}, Bars: map[string]project.Bars{}}
	for i, n := range s.Nodes {
		s.Nodes[i].Labels = project.Facts(registry.Labels{}, n.Name, "", false)
	}
	return s
}

// deploy stands for an operator who agrees to leave data behind.
func (s *site) deploy(parallel int, apps ...app) {
	digest := fmt.Sprint("v", len(s.documents)+1)
	s.log = append(s.log, fmt.Sprint("set ", digest, apps))
	s.set("v", digest, "", parallel)
	r := &s.Groups["v"].Revisions[len(s.Groups["v"].Revisions)-1]
	s.documents[digest] = apps
	for _, a := range apps {
		var others []string
		for _, n := range s.Nodes {
			if !strings.Contains(a.nodes, n.Name) {
				others = append(others, project.NameLabel+"!="+n.Name)
			}
		}
		p := project.Placement{Name: a.name, After: a.after, Once: a.once, Constraints: selector(s.t, strings.Join(others, ","))}
		d := stage.Details{DefinitionID: a.definitionID(), Lock: a.lock, Image: a.program, Content: a.program + a.image, HasCheck: a.checked}
		if a.volume != "" {
			p.DataNode.Node, d.Data = a.nodes, []string{a.volume}
		}
		if s.wrote[a.program] != a.data() {
			delete(s.wrote, a.program)
		}
		r.Services, s.known.Details[digest] = append(r.Services, p), append(s.known.Details[digest], d)
	}
}

// coordinate makes one write, and reports whether there was one to make.
func (s *site) coordinate() bool {
	step, bars, due := s.NextKnowing(s.known)
	s.writes++
	if s.writes > 100000 {
		s.failf("the coordinator never rests")
	}
	switch {
	case !due:
	case bars != nil:
		s.known.Bars[step.Node] = bars
	case step.Node == "":
		s.Rollouts[step.Group] = step.Rollout
	default:
		n := s.node(step.Node)
		n.Progress, n.Age = &step.Progress, 0
	}
	s.check()
	return due
}

func (s *site) rest() {
	for s.coordinate() {
	}
}

// after returns what a node runs in its turn.
func (s *site) after(n *Node) (apps []app) {
	ref := n.Progress.Turn.Moves["v"].Assignment
	for i, a := range s.documents[ref.Document] {
		if ref.Services.Has(i) {
			apps = append(apps, a)
		}
	}
	for _, old := range s.runs[n.Name] {
		if ref.Keeps(old.definitionID()) && !slices.ContainsFunc(apps, func(a app) bool { return a.name == old.name }) {
			apps = append(apps, old)
		}
	}
	return apps
}

func (s *site) endTurn(n *Node, reason string) {
	s.log = append(s.log, fmt.Sprintf("%s ends %q: %s", n.Name, reason, s.describe()))
	if reason == "" && !n.Progress.Turn.Cancelled {
		s.runs[n.Name], s.known.Queues[n.Name] = s.after(n), nil
		for _, a := range s.runs[n.Name] {
			s.known.Queues[n.Name] = append(s.known.Queues[n.Name], a.lock)
		}
	}
	if reason != "" {
		s.keepWritten(n)
	}
	s.end(n, reason)
}

// keepWritten stands for the revert on a node. A service that is there under the same name, and
// has no lock, keeps the places that it has written.
func (s *site) keepWritten(n *Node) {
	for _, a := range s.after(n) {
		isSame := func(old app) bool { return old.name == a.name && old.lock == "" }
		if a.volume != "" && slices.ContainsFunc(s.runs[n.Name], isSame) {
			delete(s.wrote, a.program)
		}
	}
}

// inUse returns the services of a node that clients can reach, or that may get a lock. During a
// turn these are the old ones and the new ones.
func (s *site) inUse(n *Node) []app {
	apps := slices.Clone(s.runs[n.Name])
	if n.Progress.Turn != nil {
		apps = append(apps, s.after(n)...)
	}
	if h := s.known.Handoffs["v"]; h.From == n.Name {
		apps = slices.DeleteFunc(apps, func(a app) bool { return slices.Contains(h.Services, a.name) })
	}
	held := project.Assignment{Document: n.Progress.Held["v"].Document}
	return slices.DeleteFunc(apps, func(a app) bool {
		queued := a.lock != "" && slices.Contains(s.known.Queues[n.Name], a.lock)
		barred := s.known.Bars[n.Name]["v"].Covers(held, project.Assigned{DefinitionID: a.definitionID()})
		return !queued && (!n.Online || barred)
	})
}

func (s *site) failf(format string, args ...any) {
	s.t.Fatalf("%s\nnow %s, after:\n%s", fmt.Sprintf(format, args...), s.describe(), strings.Join(s.log, "\n"))
}

func (s *site) check() {
	type place struct {
		app
		node string
	}
	var all []place
	for i := range s.Nodes {
		for _, a := range s.inUse(&s.Nodes[i]) {
			all = append(all, place{a, s.Nodes[i].Name})
		}
	}
	for i, a := range all {
		for _, b := range all[:i] {
			single := a.volume+a.lock+b.volume+b.lock != ""
			oneLock := a.lock != "" && a.lock == b.lock
			oneContainer := a.node == b.node && a.name == b.name
			if a.program == b.program && single && !oneLock && !oneContainer {
				s.failf("%v runs beside %v", a, b)
			}
		}
	}
	r := s.Rollouts["v"]
	if !r.Target.Is(s.Groups["v"].Latest()) {
		return
	}
	for _, a := range s.documents[r.Goal().Digest] {
		if last := s.wrote[a.program]; last != "" && last != a.data() && r.goesBack() {
			s.failf("the revert gives %v, which wrote to %s", a, last)
		}
	}
}

// write lets the services of a revision on trial write, from the beginning of their turns.
func (s *site) write() {
	r := s.Rollouts["v"]
	if r.Phase != Rolling || !r.Target.Is(s.Groups["v"].Latest()) {
		return
	}
	for _, n := range s.Nodes {
		refs := []project.AssignmentRef{n.Progress.Held["v"]}
		if n.Progress.Turn != nil {
			refs = append(refs, n.Progress.Turn.Moves["v"].Assignment)
		}
		for _, ref := range refs {
			for i, a := range s.documents[r.Target.Digest] {
				if ref.Document == r.Target.Digest && ref.Services.Has(i) && a.volume != "" {
					s.wrote[a.program] = a.data()
				}
			}
		}
	}
}

// play takes commands, and the state that they must end in.
func (s *site) play(commands, want string) {
	s.t.Helper()
	s.take(commands)
	require.Equal(s.t, want, s.describe())
}

// take takes commands as world.do does.
func (s *site) take(commands string) {
	s.rest()
	for command := range strings.SplitSeq(commands, ";") {
		switch words := append(strings.Fields(command), "", ""); words[0] {
		case "ok", "fail":
			s.endTurn(s.node(words[1]), map[string]string{"fail": "broken"}[words[0]])
		case "off", "on":
			s.node(words[1]).Online = words[0] == "on"
		case "expire":
			s.known.Queues[words[1]] = nil
		}
		s.rest()
	}
}

func database(node string) app { return app{program: "db", name: "db", nodes: node, volume: "data"} }

func web(nodes string) app { return app{program: "web", name: "web", nodes: nodes} }

func worker(name, nodes string) app {
	return app{program: "worker", name: name, nodes: nodes, lock: "lock" + name}
}

func TestAServiceWithDataStopsBeforeItStartsElsewhere(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(2, database("b"), web("ab"))
	s.play("ok a; ok b", "done a:v1+2 b:v1+3")
	s.deploy(2, database("a"), web("ab"))
	s.play("", "rolling a:v1+2>v2+0+web..+1 b:v1+3")
	s.play("ok a; ok a", "rolling a:v2+2+ b:v1+3>v2+0+web..")
	s.play("ok b", "rolling a:v2+2+>v2+3 b:v2+0+web..>v2+2")

	// The database has run on a, so b's failure must not bring back its old data.
	s.play("ok a; fail b", "paused a:v2+3 b:v2+0+web..")
	status := s.Status("v")
	require.True(t, status.Settled() && status.Halted())
	require.Contains(t, status.Failure.Reason, "appctl rollback -p v --empty-volumes db")

	// Neither must that of the next revision, although that changes no node.
	s.deploy(1, web("a"), database("a"))
	s.play("fail a", "paused a:v2+3 b:v2+0+web..>")
}

func TestAServiceThatAMoveHasStoppedWaitsForNoTurn(t *testing.T) {
	for _, c := range []struct{ from, to, begun string }{
		{"b", "c", "rolling a:v1+2>v2+2 b:v1+3>v2+0+web.. c:v1+2>v2+1+"},
		{"c", "a", "rolling a:v1+2>v2+1+ b:v1+2>v2+2 c:v1+3>v2+0+web.."},
	} {
		s := newSite(t, 3)
		s.deploy(1, database(c.from), web("abc"))
		s.take("ok a; ok b; ok c")
		s.known.Handoffs = map[string]stage.Handoff{"v": {From: c.from, To: c.to, Services: []string{"db"}}}
		s.deploy(1, database(c.to), web("abc"))
		s.play("", c.begun)
		s.take("ok " + c.from)
		s.known.Handoffs = nil
		s.recover([]app{database(c.to), web("abc")})
	}
}

func TestAMovedServiceStartsWhileItsOldNodeLeavesTheGroup(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, database("a"))
	s.take("ok a")
	s.known.Handoffs = map[string]stage.Handoff{"v": {From: "a", To: "b", Services: []string{"db"}}}
	s.deploy(1, database("b"))
	s.play("", "rolling a:v1+1> b:>v2+1+")
}

func TestAMovedServiceDoesNotWaitForItsDependencies(t *testing.T) {
	s := newSite(t, 2)
	files := app{program: "files", name: "files", nodes: "a", volume: "files", after: []string{"db"}}
	s.deploy(1, database("a"), files)
	s.take("ok a")
	s.known.Handoffs = map[string]stage.Handoff{"v": {From: "a", To: "b", Services: []string{"files"}}}
	files.nodes = "b"
	s.deploy(1, database("a"), files)
	s.play("", "rolling a:v1+3>v2+0+db.data. b:>v2+2+")
}

func TestAMoveThatFailsBeforeTheStartIsReverted(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, database("a"), web("b"))
	s.play("ok a; ok b", "done a:v1+1 b:v1+2")
	s.deploy(1, database("b"), web("b"))
	s.play("fail b", "reverted a:v1+1 b:v1+2") // in the pull, for which nothing has stopped
	s.deploy(1, database("b"), web("b"))
	s.play("ok b; ok a; fail b; ok a; ok b", "reverted a:v1+1 b:v1+2")
}

func TestAMoveUnderANewNameWithANewVolumePauses(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, database("a"))
	s.play("ok a", "done a:v1+1 b:")
	s.deploy(1, app{program: "db", name: "sql", nodes: "b", volume: "other"})
	s.play("ok b; ok a; fail b", "paused a: b:v2+0++1")
}

func TestAFirstVolumePausesUnlessItsNodeKeepsIt(t *testing.T) {
	for _, c := range []struct {
		nodes             int
		before, name      string
		first, next, want string
	}{
		{2, "a", "web", "ok a", "ok b; ok a; fail b", "paused a: b:v2+0++1"},
		{2, "a", "site", "ok a", "ok b; ok a; fail b", "paused a: b:v2+0++1"},
		{2, "ab", "web", "ok a; ok b", "ok b; ok a; fail b", "paused a: b:v2+0+web..+1"},
		{2, "b", "web", "ok b", "fail b", "paused a: b:v1+1"},
		{1, "a", "web", "ok a", "fail a", "reverted a:v1+1"},
	} {
		s := newSite(t, c.nodes)
		s.deploy(1, web(c.before))
		s.take(c.first)
		s.deploy(1, app{program: "web", name: c.name, nodes: s.Nodes[c.nodes-1].Name, volume: "data"})
		s.play(c.next, c.want)
	}
}

func TestABarCoversATurnThatWasNotReported(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, database("a"))
	s.play("ok a", "done a:v1+1 b:")
	s.deploy(1, database("a"), web("a"))
	s.play("off a", "rolling a:v1+1>v2+3 b:")
	s.deploy(1, database("b"))
	s.rest()
	require.True(t, s.known.Bars["a"]["v"].Covers(project.Assignment{Document: "v2"}, project.Assigned{DefinitionID: database("a").definitionID()}))
}

func TestANewVolumeOnTheSameNodePausesOnceItIsInUse(t *testing.T) {
	for commands, want := range map[string]string{"fail a; ok b": "reverted a:v1+1 b:v1+2", "ok a; fail b": "paused a:v2+1 b:v1+2"} {
		s := newSite(t, 2)
		s.deploy(1, database("a"), web("b"))
		s.play("ok a; ok b", "done a:v1+1 b:v1+2")
		changed := database("a")
		changed.volume = "other"
		s.deploy(1, changed, web("b"))
		s.play(commands, want)
	}
}

func TestANodeThatMissedAMoveIsBarredUntilItHasStopped(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, database("a"), web("a"))
	s.play("ok a; off a", "done a:v1+3 b:")
	s.deploy(1, database("b"), web("ab"))
	s.play("ok b; ok b", "done a:v1+3 b:v2+3")
	s.play("on a", "done a:v1+3>v2+0+web..! b:v2+3")
	require.Equal(t, project.Bars{"v": {Held: []string{"v1"}, Stop: []project.AssignmentRef{project.ParseAssignmentRef("v2+0+web..")}}}, s.known.Bars["a"])
	s.play("ok a; ok a", "done a:v2+2 b:v2+3")
	require.Empty(t, s.known.Bars["a"])
}

func TestARenamedStandbyWaitsForTheLockOfANodeThatIsCutOff(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, worker("old", "ab"))
	s.play("ok a; ok b; off a", "done a:v1+1 b:v1+1")
	s.deploy(1, worker("new", "ab"))
	s.play("ok b", "rolling a:v1+1 b:v2+0++1")
	s.play("expire a; ok b", "done a:v1+1 b:v2+1")
}

func TestANodeWithAForgottenRevisionKeepsOnlyWhatIsUnchanged(t *testing.T) {
	s := newSite(t, 2)
	s.deploy(1, database("a"), web("a"))
	s.play("ok a", "done a:v1+3 b:")
	s.deploy(1, database("b"), web("a"))
	s.Groups["v"] = Group{Revisions: s.Groups["v"].Revisions[1:]}
	s.play("ok b; ok a", "rolling a:v2+0+web..>v2+2 b:v2+0++1")
}

// randomProject has each of three programs or not. A name is never that of another program.
func randomProject(random *rand.Rand, nodes string) (apps []app) {
	for _, program := range []string{"p", "q", "r"} {
		a := app{program: program, name: program + fmt.Sprint(random.IntN(4)/3), nodes: string(nodes[random.IntN(len(nodes))])}
		switch mode := random.IntN(8); {
		case mode == 0:
			continue
		case program == "p" || mode == 1:
			a.volume = program
		case mode < 5:
			a.lock, a.nodes = "lock"+a.name, nodes
		default:
			a.nodes += string(nodes[random.IntN(len(nodes))])
		}
		a.checked = random.IntN(2) == 0
		a.image = []string{"", "", "2"}[random.IntN(3)]
		if len(apps) > 0 && random.IntN(2) == 0 {
			a.after = []string{apps[len(apps)-1].name}
		}
		apps = append(apps, a)
	}
	return append(apps, web(nodes[random.IntN(len(nodes)):]))
}

// TestRandomChangesOfProjects interleaves revisions, failures and dead nodes at random. Once the
// faults stop, a revision reaches every node.
func TestRandomChangesOfProjects(t *testing.T) {
	seen := map[Phase]int{}
	first := need.Seed(t)
	for seed := first; seed < first+uint64(*seeds); seed++ {
		random := rand.New(rand.NewPCG(seed, 1))
		nodes := "abcd"[:1+random.IntN(4)]
		s := newSite(t, len(nodes))
		s.log = []string{fmt.Sprint("seed ", seed)}
		last := randomProject(random, nodes)
		for range 150 {
			switch n, dice := &s.Nodes[random.IntN(len(nodes))], random.IntN(100); {
			case dice < 3: // most services stay as they are
				last = slices.Clone(last)
				last[random.IntN(len(last))].image = fmt.Sprint(random.IntN(3))
				s.deploy(1+random.IntN(3), last...)
			case dice < 8:
				last = randomProject(random, nodes)
				s.deploy(1+random.IntN(3), last...)
			case dice < 12 && n.Progress.Turn == nil:
				n.Online = !n.Online
				s.log = append(s.log, fmt.Sprint(n.Name, " online: ", n.Online))
			case dice < 20 && !n.Online:
				s.known.Queues[n.Name] = nil
			case dice < 28 && n.Progress.Turn != nil:
				s.endTurn(n, "broken")
			case n.Progress.Turn != nil:
				s.endTurn(n, "")
			}
			s.rest()
			s.write()
			seen[s.Rollouts["v"].Phase]++
		}
		s.recover(randomProject(random, nodes))
	}
	require.Subset(t, slices.Collect(maps.Keys(seen)), []Phase{Done, Reverted, Paused})
}

func (s *site) recover(last []app) {
	for i := range s.Nodes {
		s.Nodes[i].Online = true
	}
	s.deploy(1, last...)
	for range 50 {
		s.rest()
		for i, n := range s.Nodes {
			if n.Progress.Turn != nil {
				s.endTurn(&s.Nodes[i], "")
			}
		}
		s.pass(time.Second)
	}
	for _, n := range s.Nodes {
		if r := s.Rollouts["v"]; r.Phase != Done || n.Progress.Held["v"] != r.Target.For(n.Labels) || len(s.known.Bars[n.Name]) > 0 {
			s.failf("the rollout is stuck")
		}
	}
}
