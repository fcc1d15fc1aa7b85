package placement

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func mounting(name, source string, data ...string) project.Service {
	mounts := fmt.Appendf(nil, `[{"type": "bind", "source": %q}]`, source)
	return project.Service{Name: name, Data: data, Definition: project.Definition{"volumes": mounts}}
}

// next returns the request that follows a placed one, on some nodes.
func (p Request) next(nodes string, services ...project.Service) Request {
	next := Request{Group: "shop", Services: services, Running: p.Services, DataNodes: map[string]project.DataNode{}, Ran: map[string][]string{}}
	next.Hash = func(name []byte) string { return string(name) }
	maps.Copy(next.DataNodes, p.DataNodes)
	for name := range strings.FieldsSeq(nodes) {
		next.Nodes = append(next.Nodes, withFacts(registry.Node{Name: name}))
	}
	p.Nodes = next.Nodes
	for i, s := range p.Services {
		next.Before = append(next.Before, Earlier{Service: s, DataNode: p.Entries[i].DataNode})
		next.Ran[s.Name] = namesOf(p.NodesOf(i))
	}
	for _, s := range services {
		next.Entries = append(next.Entries, project.Entry{Placement: project.Placement{Name: s.Name}})
	}
	return next
}

func (p Request) constrain(t *testing.T, nodes ...string) Request {
	for i, node := range nodes {
		var err error
		p.Entries[i].Constraints, err = rollout.ParseSelector(project.NameLabel + "=" + node)
		require.NoError(t, err)
	}
	return p
}

func (p Request) placed(t *testing.T) (dataNodes []string) {
	require.NoError(t, p.Place())
	for _, e := range p.Entries {
		dataNodes = append(dataNodes, e.DataNode.Node)
	}
	return dataNodes
}

func TestASecondNodeSeparatesNothing(t *testing.T) {
	services := []project.Service{
		{Name: "front", Beside: map[string]string{"proxy": "it has no port"}},
		mounting("proxy", "./files/project/media/public"), mounting("app", "./files/project/media", "./media"), {Name: "free"},
	}
	first := Request{}.next("n2", services...)
	require.Equal(t, []string{"n2", "n2", "n2", ""}, first.placed(t))
	second := first.next("n1 n2", append(services, project.Service{Name: "cache", Data: []string{"the volume cache"}})...)
	require.Equal(t, []string{"n2", "n2", "n2", "", "n2"}, second.placed(t))
	require.Empty(t, second.Warnings())
}

func TestAProjectOfAnEarlierReleaseIsTiedOnlyWhereItCannotRun(t *testing.T) {
	services := []project.Service{mounting("app", "/srv/a", "/srv/a"), {Name: "web", Beside: map[string]string{"app": "it has no port"}}, mounting("proxy", "/srv/a")}
	stored := Request{}.next("n1", services...)
	stored.Unchanged = true
	require.Equal(t, []string{"n1", "", ""}, stored.placed(t))
	grown := stored.next("n1 n2", services...)
	require.Equal(t, []string{"n1", "n1", ""}, grown.placed(t))
	require.Contains(t, grown.Warnings()[1], "service proxy shares /srv/a with service app, and on n2")
}

func TestSharedDataIsSplitOnlyWithConsent(t *testing.T) {
	for _, c := range []struct {
		writer, other project.Service
		isShared      bool
	}{
		{mounting("a", "./files/project/media", "./media"), mounting("b", "./files/project/media", "./media"), true},
		{mounting("a", "./files/project/media", "./media"), mounting("b", "./files/project"), true},
		{mounting("a", "./files/parent2/x", "../../x/"), mounting("b", "./files/parent2/x/y"), true},
		{mounting("a", "./files/home/x", "~/x"), mounting("b", "./files/home/x"), true},
		{mounting("a", "/srv/a", "/srv/a"), mounting("b", "/srv/a/b", "/srv/a/b"), true},
		{mounting("a", "/srv/a", "/srv/a"), mounting("b", "/srv/ab"), false},
		{mounting("a", "/srv/a", "/srv/a"), mounting("b", "/"), false},
		{mounting("a", "/srv/a", "/srv/a", "the volume a"), mounting("b", "./files/project"), false},
	} {
		err := Request{}.next("n1 n2", c.writer, c.other).constrain(t, "n1", "n2").Place()
		if !c.isShared {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, "would have a separate copy")
		require.NotContains(t, err.Error(), "--empty-volumes")
		agreed := Request{}.next("n1 n2", c.writer, c.other).constrain(t, "n1", "n2")
		agreed.MayMove = []string{"b"}
		require.NoError(t, agreed.Place())
	}
}

func TestAMovedTagOnDataIsSaid(t *testing.T) {
	redis := func(digest string, data ...string) project.Service {
		return project.Service{Name: "redis", Data: data, Images: []project.Image{{Name: "redis:alpine", Pinned: "redis:alpine@sha256:" + digest}}}
	}
	goesBack := false
	warnings := func(before, after project.Service) string {
		first := Request{}.next("n1", before)
		first.placed(t)
		second := first.next("n1", after)
		second.GoesBack = goesBack
		second.placed(t)
		return strings.Join(second.Warnings(), "")
	}
	require.Contains(t, warnings(redis("7", "./data"), redis("8", "./data")), "the tag redis:alpine has moved from 7 to 8")
	require.Empty(t, warnings(redis("7", "./data"), redis("7", "./data")))
	require.Empty(t, warnings(redis("7"), redis("8")))
	goesBack = true
	require.Empty(t, warnings(redis("8", "./data"), redis("7", "./data")))
}

func TestAPrivatePortThatIsTakenGetsADetourAndKeepsIt(t *testing.T) {
	ports := `[{"host_ip": "127.198.19.1", "target": 5432, "published": "5432", "protocol": "tcp"}]`
	db := project.Service{Name: "db", Claims: []string{project.PrivateClaim(5432, "tcp")}, Definition: project.Definition{"ports": []byte(ports)}}
	p := Request{}.next("n1", db)
	require.Empty(t, p.Detours(map[string][]string{"n2": db.Claims}))
	taken := map[string][]string{"n1": db.Claims, "n2": {"port 28000/tcp"}}
	want := []privateport.Detour{{From: 5432, To: 28001, Protocol: "tcp"}}
	require.Equal(t, want, p.Detours(taken))
	p.Services[0] = db.WithDetour(want[0])
	require.Equal(t, "28001", p.Services[0].Ports()[0].Published)
	require.Empty(t, p.Detours(taken))
	require.Equal(t, want, p.next("n1", db).Detours(nil))
}

func TestAClosedPortGetsADetourFromItsNumberOnTheNode(t *testing.T) {
	closed := func(published string, target uint16) project.Service {
		ports := fmt.Sprintf(`[{"target": %d, "published": %q, "protocol": "tcp"}]`, target, published)
		s := project.Service{Name: "db", Claims: []string{"port " + published + "/tcp"}, Definition: project.Definition{"ports": []byte(ports)}}
		return s.WithClosedPorts(map[project.Port]project.Guard{s.Ports()[0]: project.OfDatabase})
	}
	db := closed("5433", 5432)
	p := Request{}.next("n1", db)
	require.Empty(t, p.Detours(map[string][]string{"n1": {project.PrivateClaim(5432, "tcp")}}))
	taken := map[string][]string{"n1": db.Claims}
	want := []privateport.Detour{{From: 5433, To: 28000, Protocol: "tcp"}}
	require.Equal(t, want, p.Detours(taken))
	for _, address := range []string{"0.0.0.0", "127.0.0.1"} {
		require.Equal(t, want, p.Detours(map[string][]string{"n1": {"port 5433/tcp on " + address}}), address)
	}
	p.Services[0] = db.WithDetour(want[0])
	require.Len(t, p.Services[0].Ports(), 2)
	for _, port := range p.Services[0].Ports() {
		require.Equal(t, "28000", port.Published, port.HostIP)
	}
	require.Empty(t, p.Detours(taken))
	require.Empty(t, Request{}.next("n1", closed("80", 80)).Detours(map[string][]string{"n1": {"port 80/tcp"}}))
}
