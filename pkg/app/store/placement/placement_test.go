package placement

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// placeOne places one service that wants the label db on nodes that are given as NAME/MACHINE/LABELS.
func placeOne(t *testing.T, s project.Service, dataNodes map[string]project.DataNode, mayMove []string, nodes ...string) (project.Entry, error) {
	t.Helper()
	constraints, err := rollout.ParseSelector("db=yes")
	if err != nil {
		t.Fatal(err)
	}
	s.Name = "db"
	entry := project.Entry{Placement: project.Placement{Name: s.Name, Constraints: constraints, Once: s.Once}, Private: len(s.Hidden) > 0}
	p := Request{
		Entries: []project.Entry{entry}, Services: []project.Service{s}, DataNodes: dataNodes, MayMove: mayMove,
		Hash: func(name []byte) string { return string(name) }, Online: []string{"n2"},
	}
	for _, text := range nodes {
		fields := strings.Split(text, "/")
		labels, err := labels.Parse(fields[2])
		if err != nil {
			t.Fatal(err)
		}
		p.Nodes = append(p.Nodes, withFacts(registry.Node{Name: fields[0], MachineID: fields[1], Labels: labels}))
	}
	err = p.Place()
	return p.Entries[0], err
}

func TestDataStaysOnItsNode(t *testing.T) {
	dataNodes, db := map[string]project.DataNode{}, project.Service{Data: []string{"the volume data"}}
	for _, step := range []struct {
		nodes, mayMove, dataNode, refusal string
	}{
		{nodes: "n1/a/db=yes n2/b/db=yes", refusal: "volumes: per-node"},
		{nodes: "n1/a/ n2/b/", refusal: "would run nowhere"},
		{nodes: "n1/a/ n2/b/db=yes", dataNode: "n2"},
		{nodes: "n1/a/db=yes n2/b/db=yes", dataNode: "n2"},
		{nodes: "n1/a/db=yes n2/b/", refusal: "has its data on n2, and would start on n1"},
		{nodes: "n1/a/ n2/reinstalled/db=yes", refusal: "also named n2"},
		{nodes: "n1/a/db=yes n2/b/", mayMove: "bd", refusal: `no service "bd"`},
		{nodes: "n1/a/db=yes n2/b/", mayMove: "db", dataNode: "n1"},
		{nodes: "n1/a/ n2/b/db=yes", refusal: "has its data on n1"},
	} {
		e, err := placeOne(t, db, dataNodes, strings.Fields(step.mayMove), strings.Fields(step.nodes)...)
		if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) || e.DataNode.Node != step.dataNode {
			t.Fatalf("%+v: got the home %q and %v", step, e.DataNode.Node, err)
		}
	}
	db.PerNode = true
	if e, err := placeOne(t, db, dataNodes, nil, "n1/a/db=yes", "n2/b/db=yes"); err != nil || e.DataNode.Node != "" {
		t.Errorf("with per-node volumes: %+v, %v", e, err)
	}
}

func TestAServiceRunsOnceOnANodeThatIsUp(t *testing.T) {
	if e, err := placeOne(t, project.Service{Once: true}, nil, nil, "n1/a/db=yes", "n2/b/db=yes", "n3/c/db=yes"); err != nil || e.DataNode.Node != "n2" {
		t.Errorf("got %+v, %v", e, err)
	}
}

func TestLabelsThatANodeChoseEarnNoValues(t *testing.T) {
	_, err := placeOne(t, project.Service{Hidden: []string{"password"}}, nil, nil, "n1/a/db=yes")
	if err == nil || !strings.Contains(err.Error(), "nodectl label n1") {
		t.Errorf("got %v", err)
	}
}

func TestTwoServicesCannotPublishOnePortOnANode(t *testing.T) {
	for _, test := range []struct {
		first, second, secondsNode string
		refused                    bool
	}{
		{"port 80/tcp", "port 80/tcp", "n1", true},
		{"port 80/tcp on 10.0.0.1", "port 80/tcp", "n1", true},
		{"port 80/tcp", "port 80/tcp on 10.0.0.1", "n1", true},
		{"port 80/tcp on 10.0.0.1", "port 80/tcp on 10.0.0.11", "n1", false},
		{"port 80/tcp", "port 80/udp", "n1", false},
		{"port 80/tcp", "port 80/tcp", "n2", false},
	} {
		p := Request{Nodes: []registry.Node{withFacts(registry.Node{Name: "n1"}), withFacts(registry.Node{Name: "n2"})}}
		add := func(name, claim, node string) {
			constraints, err := rollout.ParseSelector(project.NameLabel + "=" + node)
			if err != nil {
				t.Fatal(err)
			}
			p.Entries = append(p.Entries, project.Entry{Placement: project.Placement{Name: name, Constraints: constraints}})
			p.Services = append(p.Services, project.Service{Name: name, Claims: []string{claim}})
		}
		add("a", test.first, "n1")
		add("b", test.second, test.secondsNode)
		if err := p.Place(); (err != nil) != test.refused {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func withFacts(n registry.Node) registry.Node {
	n.Labels = project.Facts(n.Labels, n.Name, n.MachineID, n.Replica)
	return n
}

func TestStandbysNeedDataOfTheirOwn(t *testing.T) {
	s := project.Service{Data: []string{"the volume data"}, Lock: &project.Lock{Name: "db"}}
	_, err := placeOne(t, s, map[string]project.DataNode{}, nil, "n1/a/db=yes")
	require.ErrorContains(t, err, "would have no standbys")
	s.PerNode = true
	e, err := placeOne(t, s, map[string]project.DataNode{}, nil, "n1/a/db=yes", "n2/b/db=yes")
	require.NoError(t, err)
	require.Zero(t, e.DataNode)
}

func TestALossThatNoNodeWouldNoticeNeedsConsent(t *testing.T) {
	service := func(name, image string, data ...string) project.Service {
		return project.Service{Name: name, Images: []project.Image{{Name: image}}, Data: data}
	}
	for _, test := range []struct {
		next               project.Service
		node, mayMove      string
		unguarded, refused bool
	}{
		{service("db", "r:5000/mysql", "other"), "n2", "", false, true},
		{service("db", "r:5000/pg:1"), "n2", "", false, true},
		{service("sql", "r:5000/pg:2", "other"), "n2", "", false, true},
		{service("sql", "r:5000/pg:2", "other"), "n2", "sql", false, false},
		{service("cache", "r:5000/redis", "other"), "n2", "", false, false},
		{service("db", "r:5000/pg:1", "other"), "n1", "", false, false}, // the node judges that
		{service("db", "r:5000/pg:1", "other"), "n1", "", true, true},
		{service("db", "r:5000/pg:2", "data"), "n1", "", true, false},
		{service("sql", "r:5000/pg:1"), "n1", "", false, true},
		{service("sql", "r:5000/pg:1", "data"), "n1", "", true, false},
	} {
		p := Request{
			Entries: []project.Entry{{Placement: project.Placement{Name: test.next.Name}}}, Services: []project.Service{test.next},
			Before: []Earlier{{Service: service("db", "r:5000/pg:1", "data"), DataNode: project.DataNode{Node: "n1"}, Unguarded: test.unguarded}}, MayMove: strings.Fields(test.mayMove),
			DataNodes: map[string]project.DataNode{}, Hash: func(name []byte) string { return string(name) }, Nodes: []registry.Node{withFacts(registry.Node{Name: test.node})},
		}
		require.Equal(t, test.refused, p.Place() != nil, test)
	}
}
