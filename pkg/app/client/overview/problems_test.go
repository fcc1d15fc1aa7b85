package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func publishing(all ...finding.Finding) *registry.Status {
	status := &registry.Status{Compose: project.OwnAbility, Findings: all}
	for _, f := range all {
		if f.Severity == finding.Problem {
			status.Problems = append(status.Problems, f.Topic()+": "+f.Error())
		}
	}
	return status
}

func TestOneListWithNextCommands(t *testing.T) {
	aged := finding.Finding{Kind: "old release", Severity: finding.Warning, Remedy: finding.Advise("run %s", finding.Nodectl("upgrade"))}
	backup := finding.New("backup shop/db", "try 'sudo rm x'")
	backup.Application = "shop"
	c := facts{quorum: true, entries: []registry.Entry{
		{Node: registry.Node{Name: "a"}, Status: publishing(aged)},
		{Node: registry.Node{Name: "b"}, Status: publishing(backup, finding.New("new", "trouble"))},
		{Node: registry.Node{Name: "c"}},
	}}.cluster()
	require.Equal(t, Healthy, c.Nodes[0].Health)
	var lines []string
	for _, p := range c.Problems([]rollout.Status{{Name: "good"}, {Name: "shop", Problem: "no live node"}}) {
		lines = append(lines, p.String()+" => "+p.Next)
	}
	require.Equal(t, []string{
		"b: backup shop/db: try 'sudo rm x' => appctl status -p shop",
		"b: new: trouble => sudo journalctl -u noded",
		"c: down: it is off, or cut off from the store => nodectl nodes",
		"group shop: no live node => nodectl group status shop",
		"a: warning: old release: run 'nodectl upgrade' => nodectl upgrade",
	}, lines)
}

func TestANodeThatAwaitsItsAdmissionIsAProblem(t *testing.T) {
	db := registry.Labels{"role": "db"}
	c := facts{quorum: true, entries: []registry.Entry{
		{Node: registry.Node{Name: "admitted", Declared: db, Granted: db, Admitted: true}, Status: publishing()},
		{Node: registry.Node{Name: "labelled", Declared: db, Granted: db}, Status: publishing()},
		{Node: registry.Node{Name: "unnamed"}, Status: publishing()},
		{Node: registry.Node{Name: "waiting", Declared: db}, Status: publishing()},
	}}.cluster()
	c.declared = map[string]registry.Declaration{"admitted": {Labels: db}, "labelled": {Labels: db}, "waiting": {Labels: db}, "absent": {Labels: db}}
	problems := c.Problems(nil)
	require.Len(t, problems, 1)
	require.Regexp(t, "^waiting: admission: .*role=db.*'nodectl admit waiting'", problems[0].String())
	require.Equal(t, "nodectl admit waiting", problems[0].Next)
}

func TestExpiringCredentials(t *testing.T) {
	now := time.Now()
	ending := func(name string, days int) authority.Credential {
		return authority.Credential{Name: name, Expires: now.AddDate(0, 0, days), Lifetime: 52 * notice}
	}
	problems := expiring(map[string]authority.Credential{
		"1": ending("renewed", 1), "2": ending("renewed", 8), "3": ending("soon", 6), "4": ending("expired", -30),
		"5": {Name: "of 0.5.0", Expires: now.Add(-2 * notice)},
		"6": {Name: "context", Expires: now, Lifetime: 4 * notice, Renewal: 4 * notice},
		"7": {Name: "one job", Expires: now, Lifetime: time.Hour},
		"8": {Name: "half used", Expires: now.Add(notice - time.Hour), Lifetime: 2 * notice},
	}, now)
	require.Len(t, problems, 2)
	require.Equal(t, "credentials expired", problems[0].Topic())
	require.Equal(t, "credentials soon", problems[1].Topic())
}

func TestANodeThatIsTooOldIsAProblem(t *testing.T) {
	node := func(name string, ability int) registry.Entry {
		return registry.Entry{Node: registry.Node{Name: name}, Status: &registry.Status{Compose: ability}}
	}
	entries := []registry.Entry{node("a", project.OwnAbility), node("b", project.BaseAbility), node("c", project.BaseAbility-1)}
	problems := facts{quorum: true, entries: entries}.cluster().Problems(nil)
	require.Len(t, problems, 1)
	require.Regexp(t, "^c: release: .*by way of 0.10.0.*git checkout", problems[0].String())

	entries[2].Status = registry.Unreadable()
	problems = facts{quorum: true, entries: entries}.cluster().Problems(nil)
	require.Len(t, problems, 1)
	require.Equal(t, "c: its status is unreadable", problems[0].String())
}

func TestWarningsAboutImagesNeedNoNode(t *testing.T) {
	c := facts{quorum: true}.cluster()
	c.imageWarnings = map[string]map[string]string{"shop": {"image web": "moved"}, "gone": {"image web": "moved"}}
	shop := rollout.Status{Name: "shop"}
	shop.Target.Services = []project.Placement{{Name: "web"}}
	want := Problem{Group: "shop", Topic: "image web", Text: "moved", Next: "appctl status -p shop", Where: "your workstation", Warning: true}
	require.Equal(t, []Problem{want}, c.Problems([]rollout.Status{shop}))
}

func TestTheTextOfAFindingIsNeverRead(t *testing.T) {
	named := finding.Finding{Kind: finding.Workload, Who: "it", Cause: "says 'sudo rm x' and 'nodectl group delete shop'"}
	named.Subject = finding.Subject{Node: "another", Application: "shop", Service: "web", Container: "front", Name: "front"}
	named.Remedy = finding.See(finding.Appctl("logs", "shop", "web"))
	status := &registry.Status{Compose: project.BaseAbility, Problems: []string{"for: old clients"}}
	status.Findings = []finding.Finding{named, {Kind: "workloads", Severity: finding.Pending}}
	c := facts{quorum: true, entries: []registry.Entry{{Node: registry.Node{Name: "a"}, Status: status}}}.cluster()
	want := Problem{Node: "a", Topic: "workload front", Text: "it " + named.Cause + "; see 'appctl logs -p shop web'", Next: "appctl logs -p shop web", Where: "your workstation"}
	require.Equal(t, []Problem{want}, c.Problems(nil))
}

func TestAStoppedApplicationHasNoProblems(t *testing.T) {
	certificate := finding.Finding{Kind: finding.Domain, Subject: finding.Subject{Domain: "shop.test", Name: "shop.test"}, Cause: "it has no certificate"}
	status := &registry.Status{Compose: project.BaseAbility, Findings: []finding.Finding{certificate}}
	c := facts{quorum: true, entries: []registry.Entry{{Node: registry.Node{Name: "a"}, Status: status}}}.cluster()
	problems := func(stopped ...string) []Problem {
		r := rollout.Revision{
			Services: []project.Placement{{Name: "migrate", Once: true}, {Name: "db"}, {Name: "web"}},
			Routes:   []project.Route{{Host: "shop.test", Service: "web"}}, Stopped: stopped,
		}
		return c.Problems([]rollout.Status{{Name: "shop", Problem: "no live node", Rollout: rollout.Rollout{Target: r, Stable: r}}})
	}
	require.Len(t, problems(), 3, "its certificate, its placement and the missing proxy")
	require.Len(t, problems("db"), 3)
	require.Len(t, problems("web"), 1)
	require.Empty(t, problems("db", "web"))
}

func TestANodeIsStartingUntilItHasLookedAtEverything(t *testing.T) {
	with := func(name string, f finding.Finding) Node {
		return Node{Entry: registry.Entry{Node: registry.Node{Name: name}, Status: publishing(f)}}
	}
	hides := []finding.Scope{{Kind: finding.Workload}}
	c := Cluster{Nodes: []Node{
		with("booted", finding.Finding{Kind: "workloads", Severity: finding.Pending, Hides: hides}),
		with("deploying", finding.Finding{Kind: finding.Unknown, Severity: finding.Pending}),
		with("crowded", finding.Finding{Kind: finding.Further, Severity: finding.Pending, Hides: hides}),
		with("broken", finding.Finding{Kind: "workloads", Hides: hides}),
		{},
	}}
	require.Equal(t, []string{"booted"}, c.Starting())
}
