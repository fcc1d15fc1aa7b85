package rollout

import (
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestGroupsWithoutALiveNode(t *testing.T) {
	for _, c := range []struct{ commands, summary, problem string }{
		{"set v1; ok a; ok b", "revision 1 is on 2 of 2 nodes", ""},
		{"set v1; ok a; ok b; off a", "revision 1 is on 2 of 2 nodes; 1 down", ""},
		{"set v1; ok a; ok b; off a; off b", "revision 1 is on 2 of 2 nodes; no node is up", "no live node: all its nodes are down (a b)"},
		{"off a; off b; set v1", "revision 1 is on 0 of 2 nodes; no node is up", "no live node: all its nodes are down (a b)"},
		{"set v1 role=wbe", "revision 1 waits for a node that matches", `no live node: none matches the selector "role=wbe"`},
		{"label a r=w; set v1 r=w; ok a; label a r=x", "revision 1 waits for a node that matches", `no live node: none matches the selector "r=w"`},
		{"set v1; ok a; ok b; off a; off b; delete v", "deleted; 2 nodes still have its config", ""},
	} {
		w := newWorld(t, 2)
		for command := range strings.SplitSeq(c.commands, ";") {
			w.do(command)
		}
		if s := w.Status("v"); s.Summary() != c.summary || s.Problem != c.problem {
			t.Errorf("%s: %q and %q, want %q and %q", c.commands, s.Summary(), s.Problem, c.summary, c.problem)
		}
	}
}

func TestAdviceOutlastsTheRemovalOfALostNode(t *testing.T) {
	selector, err := ParseSelector(project.NameLabel + "=a")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, dataNode, advice string }{
		{"shop", "a", "'appctl restore -p shop --to NODE'"},
		{"blog", "", "'appctl move -p blog --to NODE'"},
		{project.ProxyGroup, "", "'appctl https --node NODE'"},
	} {
		s := Status{Name: c.name}
		s.Target = Revision{Digest: "v1", Selector: selector, Services: []project.Placement{{Name: "web", DataNode: project.DataNode{Node: c.dataNode}}}}
		for _, s.Members = range [][]Member{{{Node: "a", Selected: true, Down: true}}, nil} {
			if problem := s.problem(); !strings.Contains(problem, c.advice) {
				t.Errorf("%s with %v: %q", c.name, s.Members, problem)
			}
		}
	}
}

func TestAdviceOnALostNodeSparesTheDataOfOthers(t *testing.T) {
	const want = "'appctl restore -p shop db --to NODE'"
	s := Status{Name: "shop", Members: []Member{{Node: "a", Selected: true, Down: true}, {Node: "b", Selected: true, Down: true}}}
	s.Target = Revision{Digest: "v1", Services: []project.Placement{{Name: "db", DataNode: project.DataNode{Node: "a"}}, {Name: "web", DataNode: project.DataNode{Node: "b"}}}}
	if problem := s.problem(); !strings.Contains(problem, want) {
		t.Errorf("with no live node: %q", problem)
	}
}

func TestAGroupThatOnlyNodesHaveIsShownUntilItIsDeleted(t *testing.T) {
	w := newWorld(t, 3)
	w.node("a").Progress.Held = map[string]project.AssignmentRef{"v": {Document: "v1"}}
	w.node("c").Progress.Held = map[string]project.AssignmentRef{"v": {Document: "v2"}}
	w.do("off c")
	s := w.Status("v")
	if !slices.Equal(w.Names(), []string{"v"}) || s.Phase != Orphaned || !s.Settled() || s.Gone() {
		t.Fatalf("%v: %+v", w.Names(), s)
	}
	if !strings.Contains(s.Problem, "it is on a c; 'nodectl group delete v'") {
		t.Errorf("the problem is %q", s.Problem)
	}
	for _, command := range []string{"delete v", "ok a", "on c", "ok c"} {
		w.do(command)
	}
	if s := w.Status("v"); !s.Gone() || s.Problem != "" {
		t.Errorf("after the deletion: %+v", s)
	}
}
