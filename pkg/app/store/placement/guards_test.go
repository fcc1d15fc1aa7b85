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

// onNode returns a request for a cluster of one node.
func onNode(node string, services ...project.Service) Request {
	p := Request{
		Services: services, Nodes: []registry.Node{withFacts(registry.Node{Name: node})},
		DataNodes: map[string]project.DataNode{}, Hash: func(name []byte) string { return string(name) },
	}
	for _, s := range services {
		p.Entries = append(p.Entries, project.Entry{Placement: project.Placement{Name: s.Name}})
	}
	return p
}

func selector(t *testing.T, text string) rollout.Selector {
	s, err := rollout.ParseSelector(text)
	require.NoError(t, err)
	return s
}

func TestASelectorMustMatchANode(t *testing.T) {
	p := onNode("n1")
	p.Selector = selector(t, "role=web")
	require.ErrorContains(t, p.Place(), "matches no node")
}

func TestDataStaysOnTheFirstOfTwoNodes(t *testing.T) {
	dataNodes := map[string]project.DataNode{"data": {Node: "n1", Machine: "a"}}
	e, err := placeOne(t, project.Service{Data: []string{"data"}}, dataNodes, nil, "n1/a/db=yes", "n2/b/db=yes")
	require.NoError(t, err)
	require.Equal(t, "n1", e.DataNode.Node)
}

func TestNoServiceOrAddressGetsAnotherLock(t *testing.T) {
	// service takes NAME [LOCK [ADDRESS...]].
	service := func(text string) project.Service {
		name, rest, hasLock := strings.Cut(text, " ")
		s := project.Service{Name: name}
		if hasLock {
			s.Lock = new(project.Lock)
			s.Lock.Name, s.Lock.Address, _ = strings.Cut(rest, " ")
		}
		return s
	}
	for change, refused := range map[string]bool{
		"web a>web b": true, "web a 192.0.2.9>proxy b 192.0.2.8 192.0.2.9": true,
		"web a>web a": false, "web a>web": false, "web>web a": false, "web a 192.0.2.9>proxy a 192.0.2.9": false, "web a 192.0.2.9>proxy b 192.0.2.8": false,
	} {
		before, after, _ := strings.Cut(change, ">")
		p := onNode("n1", service(after))
		p.Running = []project.Service{service(before)}
		require.Equal(t, refused, p.Place() != nil, change)
	}
}

func TestWhichServiceLeavesDataBehind(t *testing.T) {
	pg := func(name string, data ...string) project.Service {
		return project.Service{Name: name, Images: []project.Image{{Name: "pg"}}, Data: data}
	}
	db := Earlier{Service: pg("db", "data"), DataNode: project.DataNode{Node: "n1"}}
	for name, c := range map[string]struct {
		before  []Earlier
		next    Request
		refused bool
	}{
		"a successor on another node":  {[]Earlier{db}, onNode("n2", pg("sql")), true},
		"one that had no data":         {[]Earlier{{Service: pg("db"), DataNode: db.DataNode}}, onNode("n2", pg("db")), false},
		"one with data on every node":  {[]Earlier{{Service: db.Service}}, onNode("n2", pg("db")), false},
		"one that was there before":    {[]Earlier{db, {Service: pg("sql")}}, onNode("n2", pg("sql")), false},
		"a second one beside it":       {[]Earlier{db}, onNode("n1", pg("db"), pg("sql")), false},
		"another service has the data": {[]Earlier{db}, onNode("n1", pg("sql"), project.Service{Name: "copy", Data: db.Data}), false},
	} {
		c.next.Before = c.before
		require.Equal(t, c.refused, c.next.Place() != nil, name)
	}
}

func TestOnlyGrantedLabelsGetPrivateValues(t *testing.T) {
	e := project.Entry{Placement: project.Placement{Constraints: selector(t, "db=yes")}, Private: true}
	for text, want := range map[string]bool{"shop=yes,db=yes": true, "shop=yes": false, "db=yes": false} {
		granted, err := labels.Parse(text)
		require.NoError(t, err)
		require.Equal(t, want, Earns(registry.Node{Granted: granted}, selector(t, "shop=yes"), e), text)
	}
}

func TestOnlyAReplicaGetsThePrivateValuesOfManagers(t *testing.T) {
	for _, isReplica := range []bool{false, true} {
		require.Equal(t, isReplica, Earns(registry.Node{Replica: isReplica}, selector(t, project.RoleLabel+"=manager"), project.Entry{Private: true}))
	}
}

func TestARestoreIsAdvisedOnlyForALostDataNodeWithABackup(t *testing.T) {
	saved := project.Service{Inherited: &project.Backup{}}
	for name, c := range map[string]struct {
		before Earlier
		want   string
	}{
		"its home is gone": {Earlier{Service: saved, DataNode: project.DataNode{Node: "n2"}}, "n2 is gone"},
		"its home is left": {Earlier{Service: saved, DataNode: project.DataNode{Node: "n1"}}, "shows the labels"},
		"it had no home":   {Earlier{Service: saved}, "shows the labels"},
		"it had no backup": {Earlier{DataNode: project.DataNode{Node: "n2"}}, "shows the labels"},
	} {
		p := onNode("n1")
		p.Selector, p.Before = selector(t, "role=web"), []Earlier{c.before}
		require.ErrorContains(t, p.Place(), c.want, name)
	}
}

func TestAnAnonymousVolumeSurvivesARenameOnlyIfItsNodeHandsItOver(t *testing.T) {
	const volume = "the volume at /data of "
	p := onNode("n1", project.Service{Name: "new", Data: []string{volume + "new"}})
	old := Earlier{Service: project.Service{Name: "old", Data: []string{volume + "old"}}, DataNode: project.DataNode{Node: "n1"}}
	require.True(t, p.leavesUnnoticed(0, old))
	p.Online = []string{"n1"}
	require.False(t, p.leavesUnnoticed(0, old))
}
