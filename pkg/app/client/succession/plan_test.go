package succession

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func node(name string, own registry.Labels) Node {
	n := Node{Contents: Contents{Architecture: "x86-64"}}
	n.Node = registry.Node{Name: name, MachineID: name, Replica: true, Granted: own, Labels: project.Facts(own, name, name, true)}
	n.Status = &registry.Status{Compose: project.BaseAbility, Version: "1"}
	n.Status.Usage = registry.Usage{DiskBytes: 100 << 30, DiskPercent: 10, MemoryBytes: 4 << 30, MemoryPercent: 50}
	return n
}

func selector(text string) rollout.Selector {
	s, err := rollout.ParseSelector(text)
	if err != nil {
		panic(err)
	}
	return s
}

// application has services on the node old, which also has their data.
func application(name, labels string, services ...Service) Group {
	g := Group{Name: name, Selector: selector(labels), Services: services}
	if only, isByName := strings.CutPrefix(labels, project.NameLabel+"="); isByName {
		g.OnlyNode = only
	}
	for i := range services {
		s := &services[i]
		s.Member.Application, s.Member.Service, s.Member.HasData = name, s.Name, s.HasData
		if s.Nodes == nil {
			s.Nodes = []string{"old"}
		}
		if s.HasData && !s.IsPerNode {
			s.DataNode = project.DataNode{Node: s.Nodes[0], Machine: s.Nodes[0]}
		}
	}
	return g
}

const onOld = project.NameLabel + "=old"

func service(name string) Service { return Service{Placement: project.Placement{Name: name}} }

func withData(s Service) Service {
	s.HasData = true
	return s
}

func shared(s Service, uses ...string) Service {
	s.Member.Endpoints, s.Member.Uses = []project.Endpoint{{Network: "mid", Names: []string{s.Name}, IsGuest: true}}, uses
	return s
}

func cluster(groups ...Group) Facts {
	return Facts{Old: node("old", registry.Labels{"role": "web"}), New: node("new", registry.Labels{"role": "web"}), Groups: groups}
}

// shown returns the steps that the operator sees.
func shown(p Plan) []Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool { return p.Text(s) == "" })
}

func texts(p Plan) (all []string) {
	for _, s := range shown(p) {
		all = append(all, p.Text(s))
	}
	return all
}

func actions(p Plan) (all []Action) {
	for _, s := range shown(p) {
		all = append(all, s.Action)
	}
	return all
}

func TestEachRepetitionDoesWhatIsLeft(t *testing.T) {
	f := cluster(application(project.ProxyGroup, onOld, service("caddy")), application("shop", onOld, withData(service("web"))))
	f.New, f.Domains = node("new", nil), []string{"shop.test"}
	f.New.Replica = false
	left := []Action{CopyLabels, Promote, ShareProxy, MoveApplications, AwaitDNS, MoveProxy, DropLabel, Remove}
	for _, take := range []func(){
		func() { f.New.Labels["role"], f.New.Granted = "web", f.Old.Granted },
		func() { f.New.Replica = true },
		func() {
			f.Groups[0] = application(project.ProxyGroup, ProxyLabel+"=old", Service{Nodes: []string{"new", "old"}})
			f.Old.Labels[ProxyLabel], f.New.Labels[ProxyLabel], f.Labelled = "old", "old", []string{"new", "old"}
		},
		func() { f.Groups[1] = application("shop", project.NameLabel+"=new", Service{Nodes: []string{"new"}}) },
		func() { f.SkipsDNS = true },
		func() {
			f.Groups[0] = application(project.ProxyGroup, project.NameLabel+"=new", Service{Nodes: []string{"new"}})
		},
		func() { f.Labelled = nil },
		func() {},
	} {
		p := Make(f)
		require.NoError(t, p.Refusal)
		require.Equal(t, left, actions(p))
		require.Equal(t, slices.Contains(left, MoveApplications), p.Obstacles() != nil)
		require.NotContains(t, strings.Join(texts(p), "\n"), "shop.test", "the owner would change the record too early")
		take()
		left = left[1:]
	}
}

func TestLabelsKeepTheirStanding(t *testing.T) {
	f := cluster()
	f.Old, f.New = node("old", registry.Labels{"role": "web", "zone": "a"}), node("new", registry.Labels{"zone": "b"})
	f.Old.Labels["claimed"] = "yes"
	p := Make(f)
	require.Equal(t, Step{Action: CopyLabels, Labels: registry.Labels{"role": "web", "claimed": "yes"}, Granted: registry.Labels{"role": "web"}}, shown(p)[0])
	require.Equal(t, []string{"new keeps its label zone=b, where old has a"}, p.Notes)
}

func blogAndServer() Facts {
	return cluster(
		application("blog", onOld, shared(service("web"), "db")),
		application("other", onOld, service("web")),
		application("pg", onOld, shared(withData(service("db")))),
	)
}

func TestClientsWaitForTheirServers(t *testing.T) {
	f := blogAndServer()
	p := Make(f)
	require.Equal(t, []string{"move other to new", "stop blog, move pg and blog to new, start blog again", "remove old from the cluster"}, texts(p))

	f.Groups[0].Services[0].IsStopped = true
	require.Equal(t, "move pg and blog to new", texts(Make(f))[1], "what its owner has stopped stays stopped")

	f.Journal = CommandJournal{New: "new", Moves: [][]Move{shown(p)[1].Moves}}
	f.Groups[2].OnlyNode, f.Groups[2].Services[0].Nodes = "new", []string{"new"}
	require.Equal(t, "stop blog, move blog to new, start blog again", texts(Make(f))[0])
	f.Groups[0].OnlyNode, f.Groups[0].Services[0].Nodes = "new", []string{"new"}
	require.Equal(t, "start blog again", texts(Make(f))[0])
	require.ErrorContains(t, Make(f).Obstacles(), "blog has not started again")
}

func TestServicesThatLabelsPlace(t *testing.T) {
	pinned := service("cron")
	pinned.Constraints = selector(onOld)
	f := cluster(application("edge", "", service("web")), application("shop", "role=web", withData(service("db")), pinned, service("web")))
	require.Equal(t, []string{"move shop (db, cron) to new", "remove old from the cluster"}, texts(Make(f)))
}

func TestAQuadletGoesWithTheOldNodeIfItIsAGroupsAndHasNoData(t *testing.T) {
	for _, c := range []struct {
		container      Container
		selector, want string
	}{
		{container: Container{Unit: "agent.service", WritableBinds: []string{"/run/docker.sock"}}},
		{container: Container{Unit: "worker@1.service"}},
		{container: Container{Unit: "agent.service", WritableBinds: []string{"/srv/db"}}, want: "agent.service of group agents can write to /srv/db on old"},
		{container: Container{Name: "mine", Unit: "mine.service"}, want: "started by hand: mine"},
		{container: Container{Name: "mine", Unit: "agent.service"}, selector: "role=other", want: "started by hand: mine"},
	} {
		f, g := blogAndServer(), application("agents", c.selector)
		g.Units = []string{"agent.service", "worker@*.service"}
		f.Groups, f.Old.Containers = append(f.Groups, g), []Container{c.container}
		p := Make(f)
		require.Equal(t, c.want == "", p.Has(Remove), c)
		require.Contains(t, strings.Join(p.Stays, "\n"), c.want)
	}
}

func TestWhatKeepsTheOldNode(t *testing.T) {
	pinned, perNode := service("cron"), withData(service("cache"))
	pinned.Constraints, perNode.IsPerNode = selector(onOld), true
	add := func(g Group) func(*Facts) { return func(f *Facts) { f.Groups = append(f.Groups, g) } }
	onNew := withData(shared(service("db")))
	onNew.Nodes = []string{"new"}
	for reason, change := range map[string]func(*Facts){
		"started by hand: adminer":      func(f *Facts) { f.Old.Containers = []Container{{Name: "adminer"}} },
		"volumes of no application: v":  func(f *Facts) { f.Old.Volumes = []Volume{{Name: "v", Path: "/v"}} },
		"is in use on old":              func(f *Facts) { f.Old.Stored = []project.Stored{{Group: "unknown", Name: "/srv"}} },
		"a node of Kubernetes":          func(f *Facts) { f.Old.InKubernetes = true },
		"service cron of x has constra": add(application("x", "", pinned)),
		"data of its own on each node":  add(application("x", "", perNode)),
		"x has the selector":            add(application("x", project.NameLabel+"!=new", service("web"))),
		"group x configures old":        add(application("x", onOld)),
		"the proxy has the selector":    add(application(project.ProxyGroup, project.NameLabel+"!=new", service("caddy"))),
		"x does not run on new yet":     add(Group{Name: "x", IsBehind: true}),
		"pg and blog cannot move, beca": add(application("x", project.NameLabel+"=new", onNew)),
		"container tool uses service db": func(f *Facts) {
			f.Old.ByHand = []project.Member{shared(service("tool"), "db").Member}
			f.Old.ByHand[0].Service, f.Old.ByHand[0].IsByHand = "tool", true
		},
	} {
		f := blogAndServer()
		change(&f)
		p := Make(f)
		require.NoError(t, p.Refusal, reason)
		require.Len(t, p.Stays, 1, reason)
		require.Contains(t, p.Stays[0], reason)
		require.False(t, p.Has(Remove), reason)
		require.Contains(t, texts(p), "move other to new", reason)
	}
}

func TestWhatGoesWithTheOldNodeIsNamed(t *testing.T) {
	f := blogAndServer()
	f.BackupDirectory = "/srv/backups"
	f.Old.Stored = []project.Stored{
		{Group: "gone", Name: "the volume a", Leftover: true}, {Group: "pg", Name: "the volume b", Leftover: true}, {Group: "pg", Name: "the volume c", Bytes: 7},
	}
	f.Old.Volumes = []Volume{{Name: "a", Path: "/a"}, {Name: "c", Path: "/c"}, {Name: "f00", Path: "/f00", IsAnonymous: true}}
	p := Make(f)
	require.True(t, p.Has(Remove))
	require.EqualValues(t, 7, p.Bytes)
	require.Len(t, p.Notes, 4)
	for i, note := range []string{"the volume a of the removed application gone", "the volume b", "1 anonymous volume", "/srv/backups"} {
		require.Contains(t, p.Notes[i], note)
	}
}

func TestRefusals(t *testing.T) {
	for reason, change := range map[string]func(*Facts){
		"with itself":            func(f *Facts) { f.New = f.Old },
		"add --lost":             func(f *Facts) { f.Old.Status = nil },
		"new is down":            func(f *Facts) { f.New.Status = nil },
		"new is drained":         func(f *Facts) { f.New.Status.Drain.By = []string{registry.ByOperator} },
		"the architecture arm64": func(f *Facts) { f.New.Architecture = "arm64" },
		"of free space":          func(f *Facts) { f.Old.Stored = []project.Stored{{Group: "pg", Bytes: 95 << 30}} },
		"of memory":              func(f *Facts) { f.New.Status.Usage.MemoryBytes = 1 << 30 },
		"on their way to third":  func(f *Facts) { f.Journal = CommandJournal{New: "third", Moves: [][]Move{{{Application: "pg"}}}} },
		"would start service web of blog on new without": func(f *Facts) {
			f.New, f.Groups[0] = node("new", nil), application("blog", "role=web", shared(service("web"), "db"))
		},
	} {
		f := blogAndServer()
		require.NoError(t, Make(f).Refusal)
		change(&f)
		require.ErrorContains(t, Make(f).Refusal, reason)
	}
}

func TestTheWaitOutlastsTheOldRecords(t *testing.T) {
	old, successor, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::1")
	look := func(ttl time.Duration, addresses ...netip.Addr) Look {
		return Judge([]Records{{Domain: "a.test", Addresses: addresses, TTL: ttl}}, []netip.Addr{old}, []netip.Addr{old, successor})
	}
	require.Len(t, look(0, successor, old).Pending, 1)
	require.Len(t, look(0, successor, other).Doubts, 1)
	require.Len(t, look(0).Doubts, 1)

	began := time.Unix(1e9, 0)
	w := Wait{}.After(look(time.Hour, old), began)
	require.False(t, w.IsOver(began.Add(2*time.Hour)))
	changed := began.Add(24 * time.Hour)
	w = w.After(look(time.Minute, successor), changed) // the lower TTL came with the new address
	w = w.After(look(time.Minute, successor), changed.Add(30*time.Minute))
	require.False(t, w.IsOver(changed.Add(59*time.Minute)))
	require.True(t, w.IsOver(changed.Add(time.Hour)))
	require.False(t, w.After(look(time.Minute, old), changed.Add(time.Hour)).IsOver(changed.Add(2*time.Hour)), "the record was changed back")
	require.False(t, w.After(look(time.Minute, other), changed.Add(time.Hour)).IsOver(changed.Add(2*time.Hour)))
}

func TestARecordMustNotLeadToANodeThatLosesTheProxy(t *testing.T) {
	f := cluster(application(project.ProxyGroup, ProxyLabel+"=old", Service{Nodes: []string{"first-choice", "old"}}))
	f.Domains = []string{"shop.test"}
	require.Empty(t, Make(f).LastingProxies(f))
	f.Groups[0].Selector = selector("role=web")
	require.Contains(t, Make(f).LastingProxies(f), "first-choice")
}
