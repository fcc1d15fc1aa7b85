package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOneListWithNextCommands(t *testing.T) {
	aged := registry.Observations{Warnings: map[string]string{"old release": "run 'nodectl upgrade'"}}
	c := facts{quorum: true, entries: []registry.Entry{
		{Node: registry.Node{Name: "a"}, Status: &registry.Status{Observations: aged}},
		{Node: registry.Node{Name: "b"}, Status: &registry.Status{Problems: []string{"backup shop/db: try 'sudo rm x'", "new: trouble"}}},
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

func TestProblemsOfApplicationsAdviseAppctl(t *testing.T) {
	status := &registry.Status{Problems: []string{
		"workload shop-web-1: see 'nodectl logs --container shop-web-1'",
		"workload shop-other-1: see 'nodectl logs --container shop-other-1'",
		"backup shop/web: run 'nodectl group backup shop web'",
	}}
	c := facts{quorum: true, entries: []registry.Entry{{Node: registry.Node{Name: "a"}, Status: status}}}.cluster()
	shop := rollout.Status{Name: "shop", Problem: "run 'nodectl group restore GROUP --to NODE'"}
	shop.Target.Services = []project.Placement{{Name: "web"}}
	var lines []string
	for _, p := range c.Problems([]rollout.Status{shop}) {
		lines = append(lines, p.Text+" => "+p.Next)
	}
	require.Equal(t, []string{
		"see 'appctl logs -p shop web' => appctl logs -p shop web",
		"see 'nodectl logs --container shop-other-1' => nodectl logs --container shop-other-1",
		"run 'appctl backup -p shop web' => appctl status -p shop",
		"run 'appctl restore -p shop --to NODE' => appctl status -p shop",
	}, lines)
}

func TestNextCommandsWorkAsTyped(t *testing.T) {
	for line, want := range map[string]string{
		"service web: see 'nodectl services --local'":       "a: sudo nodectl services --local",
		"store: see 'journalctl -u kvd'":                    "a: sudo journalctl -u kvd",
		"failed: see 'sudo nodectl health'":                 "a: sudo nodectl health",
		"store: run 'sudo nodectl demote NODE'":             "a: sudo journalctl -u kvd",
		"store: run 'sudo nodectl remove b'":                "your workstation: nodectl remove b",
		"workload x: see 'nodectl logs --unit x'":           "your workstation: nodectl logs --unit x",
		"further jobs and backups: see 'appctl status'":     "your workstation: nodectl ps --all",
		"https shop.test: the name does not resolve":        "your workstation: appctl https",
		"notifications: run 'nodectl notify --webhook URL'": "your workstation: nodectl notify",
	} {
		entry := registry.Entry{Node: registry.Node{Name: "a"}, Status: &registry.Status{Problems: []string{line}}}
		p := facts{quorum: true, entries: []registry.Entry{entry}}.cluster().Problems(nil)[0]
		require.Equal(t, want, p.Where+": "+p.Next)
	}
	p := Cluster{}.Problems(nil)[0]
	require.Equal(t, "a replica: sudo nodectl cluster", p.Where+": "+p.Next)
}

func TestAFailedBackupAdvisesAnother(t *testing.T) {
	text := runs.Record{Failure: "try 'sudo rm x'"}.Problem("@daily", time.Now(), time.Now())
	status := &registry.Status{Problems: []string{"backup shop/db: " + text, "job shop/db: " + text}}
	problems := facts{quorum: true, entries: []registry.Entry{{Node: registry.Node{Name: "a"}, Status: status}}}.cluster().Problems(nil)
	require.Equal(t, "appctl backup -p shop db", problems[0].Next)
	require.Equal(t, "appctl status -p shop", problems[1].Next)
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
		return Node{Entry: registry.Entry{Node: registry.Node{Name: name}, Status: &registry.Status{Findings: []finding.Finding{f}}}}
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
