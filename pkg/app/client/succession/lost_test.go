package succession

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

var noon = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

func stranded(application, service string, s plan.StrandedService) plan.Stranded {
	s.Application, s.Service = application, service
	return plan.Stranded{Name: application, Services: []plan.StrandedService{s}}
}

func lostFacts() (f LostFacts) {
	f.Lost = registry.Node{Name: "old", Replica: true, Labels: registry.Labels{"role": "web", "own": "yes"}, Granted: registry.Labels{"role": "web"}}
	f.Successor, f.Now = registry.Node{Name: "new"}, noon
	f.Stranded = []plan.Stranded{stranded("shop", "db", plan.StrandedService{IsLost: true, HasBackups: true, LastGood: noon.Add(-time.Hour)})}
	f.Services = map[string][]string{"shop": {"db"}}
	return f
}

func TestANodeThatRespondsIsNotLost(t *testing.T) {
	f := lostFacts()
	require.NoError(t, MakeLost(f).Refusal)
	f.Signs = []string{"it responds to n3"}
	p := MakeLost(f)
	require.ErrorContains(t, p.Refusal, "old is not lost: it responds to n3")
	require.Empty(t, p.Steps)
}

func TestThePlanForALostNodeHasWhatIsLeft(t *testing.T) {
	f := lostFacts()
	f.Addresses, f.Replicas, f.Server, f.Domains = []string{"core@n3"}, []string{"n3"}, "root@host", []string{"shop.test"}
	f.Stranded = append(f.Stranded, stranded(project.ProxyGroup, "caddy", plan.StrandedService{HasNoNode: true}))
	f.Configs = []Group{{Name: "follows", Selector: selector("role=web")}, {Name: "pinned", Selector: selector(onOld)}}
	p := MakeLost(f)
	groups := []Action{RecoverStranded, RecoverStranded, CloseJournal, CheckSites, CheckSites, FindDueJobs, BackUp}
	require.Equal(t, append([]Action{SetAddresses, RegainQuorum, WriteJournal, Remove, RetireCA, Install, AwaitNew, CopyLabels}, groups...), kinds(p.Steps))
	requireStaged(t, p)
	require.Equal(t, Step{Action: FindDueJobs, Group: "shop", DataTime: noon.Add(-time.Hour)}, p.Steps[len(p.Steps)-2])
	require.Equal(t, f.Domains, p.Domains)
	text := strings.Join(p.Lines(), "\n")
	require.Regexp(t, `(?s)4\. erase and install root@host.*shop: db is to be restored on new.*CA is replaced.*shop.test.*has not read the backups.*pinned: the selector`, text)
	require.NotContains(t, text, "follows")
	_, err := p.StepsOf(stageOf(ReplaceLost, RecoverStranded))
	require.Error(t, err, "nothing is restored while the cluster has the lost node")

	require.Equal(t, registry.Labels{"role": "web"}, f.Heir().Granted, "a label that the node gave itself must bring no secret")
	f.Addresses, f.Replicas, f.Server, f.IsRemoved, f.Successor = nil, nil, "", true, f.Heir()
	p = MakeLost(f)
	require.Equal(t, append([]Action{WriteJournal, RetireCA, AwaitNew}, groups...), kinds(p.Steps))
	require.NotContains(t, strings.Join(p.Lines(), "\n"), "CA")
}

func TestLabelsStartNoServiceOnEmptyVolumes(t *testing.T) {
	f := lostFacts()
	f.Stranded = []plan.Stranded{stranded("shop", "db", plan.StrandedService{WasPerNode: true, Unsaved: []string{"the volume rows"}})}
	require.ErrorContains(t, MakeLost(f).Refusal, "--empty-volumes shop/db")
	for operand, isValid := range map[string]bool{"shop": true, "shop/db": true, "shop/web": false, "blog": false} {
		f.GivenUp = []string{"shop", operand}
		require.Equal(t, isValid, MakeLost(f).Refusal == nil, operand)
	}
}

func TestAClientOfALostNodeWaitsForItsServer(t *testing.T) {
	f := lostFacts()
	f.Stranded = slices.Insert(f.Stranded, 0, stranded("blog", "web", plan.StrandedService{HasNoNode: true, Member: shared(service("web"), "db").Member}))
	f.Stranded[1].Services[0].Endpoints = shared(service("db")).Member.Endpoints
	steps := slices.DeleteFunc(MakeLost(f).Steps, func(s Step) bool { return s.Action != RecoverStranded })
	require.Equal(t, []string{"shop", "blog"}, []string{steps[0].Group, steps[1].Group})
	require.ErrorContains(t, Report{{Name: "shop"}}.Obstacle(steps[1]), "it needs shop")
}

func TestWhichNodeIsTheLostOne(t *testing.T) {
	first, second := registry.Node{Name: "n1", ID: "first"}, registry.Node{Name: "n1", ID: "second"}
	begun, done := CommandJournal{Revision: 1, Lost: first}, CommandJournal{Revision: 1, Lost: first, IsDone: true}
	for name, c := range map[string]struct {
		trace Trace
		want  registry.Node
	}{
		"present":                     {Trace{Present: first}, first},
		"recorded, and not removed":   {Trace{Present: first, Journal: begun}, first},
		"removed":                     {Trace{Journal: begun}, first},
		"removed, and all was tried":  {Trace{Journal: done}, first},
		"the successor has its name":  {Trace{Present: second, IsUp: true, Journal: begun}, first},
		"and some data is not back":   {Trace{Present: second, IsUp: true, Journal: done, HasData: true}, first},
		"the successor is lost later": {Trace{Present: second, Journal: done}, second},
		"removed by hand":             {Trace{IsNamed: true}, registry.Node{Name: "n1"}},
		"the successor is down":       {trace: Trace{Present: second, Journal: begun}},
		"unknown":                     {},
	} {
		c.trace.Name = "n1"
		lost, err := c.trace.Lost()
		require.Equal(t, c.want, lost, name)
		require.Equal(t, c.want.Name == "", err != nil, name)
	}
}

func TestTheSuccessorIsANodeThatIsUpOrAServer(t *testing.T) {
	up := registry.Node{Name: "up", Address: netip.MustParseAddr("10.0.0.2")}
	others := []Survivor{{Node: up}, {Node: registry.Node{Name: "down"}, IsDown: true}}
	for given, want := range map[[2]string]string{
		{"up", ""}: "up", {"other", "10.0.0.2"}: "up", {"old", "10.0.0.9"}: "old",
	} {
		n, err := ChooseSuccessor(others, "old", given[0], given[1])
		require.NoError(t, err)
		require.Equal(t, want, n.Name)
	}
	for name, want := range map[string]string{"down": "down is down", "old": "cannot replace itself", "typo": "a server to install"} {
		_, err := ChooseSuccessor(others, "old", name, "")
		require.ErrorContains(t, err, want)
	}
}
