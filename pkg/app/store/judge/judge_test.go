package judge

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// shop returns an application whose service web runs on n1.
func shop(t *testing.T) Facts {
	f := Facts{
		HasQuorum: true, Now: time.Now(), Placed: map[string][]string{"web": {"n1"}}, Vitals: map[string][]project.Vitals{},
		Nodes: map[string]*registry.Status{"n1": {Compose: project.BaseAbility}},
	}
	const status = `{"name": "shop", "phase": "done", "target": {"digest": "d", "services": [{"name": "web"}]}, "nodes": [{"node": "n1", "state": "current"}]}`
	require.NoError(t, json.Unmarshal([]byte(status), &f.Status))
	return f
}

func publishes(all ...finding.Finding) func(*Facts) {
	return func(f *Facts) { f.Nodes["n1"].Findings = all }
}

func responds(v project.Vitals) func(*Facts) {
	v.Service = "web"
	return func(f *Facts) { f.Vitals["n1"] = []project.Vitals{v} }
}

func both(first, second func(*Facts)) func(*Facts) {
	return func(f *Facts) {
		first(f)
		second(f)
	}
}

func about(kind finding.Kind, application, service, name string) finding.Finding {
	return finding.Finding{Kind: kind, Subject: finding.Subject{Application: application, Service: service, Name: name}, Cause: "is broken"}
}

func hides(application string) finding.Finding {
	return finding.Finding{Kind: finding.Further, Hides: []finding.Scope{{Kind: finding.Workload, Application: application}}}
}

func texts(all []finding.Finding) (lines []string) {
	for _, f := range all {
		lines = append(lines, f.Error())
	}
	return lines
}

func TestOnlyWhatWorksIsRunning(t *testing.T) {
	runs := responds(project.Vitals{State: Running, Running: 1, Containers: []string{"front"}})
	noQuorum := func(f *Facts) { f.HasQuorum = false }
	for name, c := range map[string]struct {
		change func(*Facts)
		want   string
	}{
		"its named container fails":        {publishes(about(finding.Workload, "shop", "web", "front")), Failing},
		"its port is closed":               {publishes(about(finding.Check, "shop", "web", "front")), Failing},
		"a stranger has its usual name":    {publishes(about(finding.Workload, "", "", "shop-web-1")), Running},
		"another has a service web":        {publishes(about(finding.Workload, "blog", "web", "front")), Running},
		"its backup fails":                 {publishes(about(finding.Backup, "shop", "web", "shop/web")), Running},
		"it is cut from the list":          {publishes(hides("shop")), Unknown},
		"another is cut from the list":     {publishes(hides("blog")), Running},
		"no quorum":                        {noQuorum, Unknown},
		"no quorum, and its node responds": {both(runs, noQuorum), Unknown},
		"no response":                      {func(f *Facts) { f.Silent = []string{"n1"} }, Unknown},
		"the node is down":                 {func(f *Facts) { clear(f.Nodes) }, Failing},
		"no node matches":                  {func(f *Facts) { clear(f.Placed) }, Failing},
		"only standbys":                    {responds(project.Vitals{State: Standby}), Failing},
		"only a successor is not ready":    {responds(project.Vitals{State: Starting, Problem: "has not passed its health check", IsCovered: true}), Running},
		"stopped on a node that is down": {func(f *Facts) {
			f.Target.Stopped, f.Problem = []string{"web"}, "no live node"
			clear(f.Nodes)
		}, Stopped},
	} {
		f := shop(t)
		c.change(&f)
		app := f.Judge()
		require.Equal(t, c.want, app.State, name)
		hasProblem := false
		for _, found := range app.Findings {
			hasProblem = hasProblem || found.Severity == finding.Problem
		}
		require.Equal(t, c.want == Failing || c.want == Unknown, hasProblem, name)
	}
}

func TestAReaderSeesJobsAndStandbys(t *testing.T) {
	f := shop(t)
	f.Target.Services = []project.Placement{{Name: "report"}, {Name: "web"}}
	f.Target.Jobs, f.Target.Locks = []string{"report"}, map[string]string{"web": "front"}
	f.Members = append(f.Members, rollout.Member{Node: "n2", Standing: rollout.Current})
	f.Nodes["n2"], f.Placed = f.Nodes["n1"], map[string][]string{"report": {"n1"}, "web": {"n1", "n2"}}
	f.Holders = map[string]string{"other": "n1", "front": "n2"}
	app := f.Judge()
	require.Equal(t, Scheduled, app.Services[0].State)
	require.Equal(t, []Instance{{Node: "n1", State: Standby}, {Node: "n2", State: Running}}, app.Services[1].Instances)
	f.Holders = nil
	require.Equal(t, Failing, f.Judge().State)
}

func TestVerdict(t *testing.T) {
	const elapsed, young, old = time.Minute, time.Second, time.Hour
	const logs, restart = "; see 'appctl logs -p shop web'", "; try 'appctl restart -p shop web'"
	closed := publishes(about(finding.Check, "shop", "web", "shop-web"))
	secondNode := func(f *Facts) { f.Placed["web"] = []string{"n1", "n2"} }
	certificate := func(c project.Certificate) func(*Facts) {
		return func(f *Facts) {
			f.Target.Routes = []project.Route{{Host: "shop.test", Service: "web"}}
			f.Proxy = Proxy{Nodes: []string{"n1"}, Certificates: map[string]map[string]project.Certificate{"n1": {"shop.test": c}}}
		}
	}
	valid := time.Now().Add(time.Hour)
	for name, c := range map[string]struct {
		change         func(*Facts)
		failure, other string
		mayRecover     bool
	}{
		"it works":             {change: certificate(project.Certificate{Expires: valid})},
		"its port closes":      {change: both(closed, responds(project.Vitals{State: Running, Running: 1, Uptime: old})), failure: "service web on n1 fails its check: is broken" + logs + restart},
		"its port is new":      {change: both(closed, responds(project.Vitals{State: Running, Running: 1, Uptime: young})), failure: "service web on n1 fails its check: is broken" + logs, mayRecover: true},
		"it is starting":       {change: responds(project.Vitals{State: Starting, Problem: "is deaf", Running: 1, Uptime: young}), failure: "service web on n1 is deaf", mayRecover: true},
		"it has exited":        {change: responds(project.Vitals{State: Failing, Problem: "has exited"}), failure: "service web on n1 has exited"},
		"its backup fails":     {change: publishes(about(finding.Backup, "shop", "web", "shop/web")), other: "backup shop/web: is broken"},
		"nobody can look":      {change: func(f *Facts) { f.Silent, f.Members = []string{"n1"}, nil }, failure: "service web on n1 is not known to work; see 'nodectl nodes'"},
		"only the store knows": {change: func(f *Facts) { f.Silent = []string{"n1"} }, other: "service web on n1 is not known to work; see 'nodectl nodes'"},
		"one node is down":     {change: secondNode, other: "service web on n2 is down with its node; see 'nodectl nodes'"},
		"no certificate yet":   {change: certificate(project.Certificate{}), failure: "https://shop.test on n1: it has no certificate yet", mayRecover: true},
		"no certificate":       {change: certificate(project.Certificate{Problem: "no record"}), failure: "https://shop.test on n1: no record"},
		"one proxy is down": {
			change: both(certificate(project.Certificate{Expires: valid}), func(f *Facts) { f.Proxy.Nodes = []string{"n1", "n2"} }),
			other:  "https://shop.test on n2: the proxy is down with its node; see 'nodectl nodes', or move it with 'appctl https --node NODE'",
		},
		"it is not renewed": {change: certificate(project.Certificate{Expires: valid, Problem: "old"}), other: "https://shop.test on n1: old"},
	} {
		f := shop(t)
		c.change(&f)
		failures, others, mayRecover := f.Judge().Verdict(Health{Services: []string{"web"}, Domains: []string{"shop.test"}}, elapsed)
		require.Equal(t, fmt.Sprintf("[%s] [%s] %t", c.failure, c.other, c.mayRecover), fmt.Sprint(texts(failures), texts(others), mayRecover), name)

		unexpected, rest, _ := f.Judge().Verdict(Health{Services: []string{"db"}}, elapsed)
		require.Empty(t, unexpected, name)
		require.Len(t, rest, len(failures)+len(others), name)
	}

	f := shop(t)
	certificate(project.Certificate{Expires: valid})(&f)
	f.Proxy.Revision = 2
	failures, _, mayRecover := f.Judge().Verdict(Health{Domains: []string{"shop.test"}}, elapsed)
	require.Equal(t, []string{"https://shop.test on n1: it has not been checked since the proxy changed"}, texts(failures))
	require.True(t, mayRecover)
}

func TestWhichFindingsConcernAGroup(t *testing.T) {
	for name, c := range map[string]struct {
		finding.Finding
		want bool
	}{
		"its service":                   {about(finding.Workload, "shop", "web", "named"), true},
		"its backup":                    {about(finding.Backup, "shop", "web", "shop/web"), true},
		"a container of no application": {about(finding.Workload, "", "", "named"), true},
		"a list that is cut":            {hides(""), true},
		"a service of another":          {about(finding.Workload, "shop-web", "web", "named"), false},
		"the clock":                     {finding.Finding{Kind: "clock"}, false},
	} {
		node := registry.Entry{Status: &registry.Status{Findings: []finding.Finding{c.Finding}}}
		require.Equal(t, c.want, len(GroupOnNode("shop", node)) > 0, name)
	}
}

func TestARebootHasToBringNoNewProblem(t *testing.T) {
	node := func(all ...finding.Finding) registry.Entry {
		return registry.Entry{Node: registry.Node{Name: "n1"}, Status: &registry.Status{Compose: project.BaseAbility, Findings: all}}
	}
	old, fresh := about(finding.Workload, "shop", "web", "front"), about(finding.Workload, "shop", "db", "back")
	notYet := hides("")
	notYet.Severity, notYet.Node, fresh.Node = finding.Pending, "n1", "n1"
	before := node(old)
	require.Empty(t, Return(before, node(old, finding.Finding{Kind: finding.Disk, Severity: finding.Warning})))
	require.Equal(t, []finding.Finding{fresh}, Return(before, node(old, fresh)))
	require.Equal(t, []finding.Finding{notYet}, Return(before, node(notYet)))
}
