package notify

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func about(topic, application, service, container string) finding.Finding {
	f := finding.New(topic, "it fails")
	f.Application, f.Service, f.Container = application, service, container
	return f
}

func TestWhatHasBecomeWorseIsNotResolved(t *testing.T) {
	port, exited := about("service web", "shop", "web", "shop-web-1"), about("workload shop-web-1", "shop", "web", "shop-web-1")
	starting := finding.Finding{Kind: finding.Unknown, Subject: finding.Subject{Application: "shop"}, Severity: finding.Pending}
	unmounted := finding.Finding{Kind: finding.Disk, Subject: finding.Subject{Name: "/var/mnt"}, Severity: finding.Pending}
	firstRound := finding.Finding{Kind: "first health checks", Severity: finding.Pending, Hides: []finding.Scope{{Kind: finding.HealthCheck}}}
	for name, c := range map[string]struct{ before, after finding.Finding }{
		"the container of a closed port dies": {port, exited},
		"that of no application does":         {about("service web", "", "", "web"), about("workload web", "", "", "web")},
		"a dead container is removed":         {exited, about("workload shop/web", "shop", "web", "")},
		"it returns with a closed port":       {exited, port},
		"it starts, and has not passed yet":   {exited, starting},
		"a restore leaves it stopped":         {port, about("data of shop", "shop", "", "")},
		"service discovery fails":             {port, finding.New("discovery failed", "x")},
		"the proxy's component fails":         {finding.New("https shop.test", "x"), finding.New("https failed", "x")},
		"a full disk is unmounted":            {finding.New("disk /var/mnt", "x"), unmounted},
		"kvd dies":                            {finding.New("store backup", "x"), finding.New("replica", "x")},
		"the checks hang since noded's start": {finding.Finding{Kind: finding.Health, Checks: []string{"a"}}, firstRound},
	} {
		s := newStory()
		s.typed = []finding.Finding{c.before}
		require.Len(t, s.pass(time.Hour), 1, name)
		s.typed = []finding.Finding{c.after}
		require.NotContains(t, fmt.Sprint(s.pass(time.Hour)), "RESOLVED", name)
		s.typed = []finding.Finding{}
		require.Contains(t, fmt.Sprint(s.pass(time.Hour)), "RESOLVED", name)
		for subject := range s.sent {
			require.False(t, s.sent.isOpen(subject), name)
		}
	}
}

func TestAnotherSubjectKeepsNothingOpen(t *testing.T) {
	for _, other := range []finding.Finding{dead("shop", "db"), dead("blog", "api"), dead("", "api"), about("backup shop/web", "shop", "web", "")} {
		s := newStory()
		s.typed = []finding.Finding{dead("shop", "web"), dead("", "tool"), other}
		require.Len(t, s.pass(time.Hour), 1)
		s.typed = []finding.Finding{other}
		require.Equal(t, []string{"RESOLVED n: workload tool\nRESOLVED n: workload web"}, s.pass(time.Hour), other.Topic())
	}
}

func TestADeployResolvesNothingBeforeItsOutcome(t *testing.T) {
	s := newStory()
	s.typed = []finding.Finding{dead("shop", "web"), dead("blog", "api")}
	require.Len(t, s.pass(time.Hour), 1)
	s.typed = []finding.Finding{}
	s.groups = []rollout.Status{{Name: "shop", Members: []rollout.Member{{Node: "n", Standing: rollout.Applying}}}}
	require.Equal(t, []string{"RESOLVED n: workload api"}, s.pass(time.Hour))
	s.groups[0].Members[0].Standing = rollout.Current
	require.Equal(t, []string{"RESOLVED n: workload web"}, s.pass(time.Hour))
}

func TestDoubtFromElsewhereInTheCluster(t *testing.T) {
	job := about("job shop/mail", "shop", "mail", "")
	job.Node = "other"
	failedJob := told{Node: "n", Scope: job.Scope(), Service: "mail"}
	require.True(t, view{all: []finding.Finding{job}}.isInDoubt(failedJob))
	require.False(t, view{}.isInDoubt(failedJob))

	witness := overview.Node{Entry: registry.Entry{Node: registry.Node{Name: "other", Replica: true}}}
	unreachable := told{Node: "n", Scope: finding.Scope{Kind: finding.Unreachable}}
	require.True(t, newView(overview.Cluster{Nodes: []overview.Node{witness}}, nil, nil).isInDoubt(unreachable))
	witness.Status = &registry.Status{Compose: project.OwnAbility}
	require.False(t, newView(overview.Cluster{Nodes: []overview.Node{witness}}, nil, nil).isInDoubt(unreachable))
}

func TestWhatNoProxyHasLookedAtIsNotResolved(t *testing.T) {
	type reports = map[string]map[string]project.Certificate
	proxyOn := func(nodes ...string) rollout.Status {
		proxy := rollout.Status{Name: project.ProxyGroup}
		proxy.Target.Digest = "b"
		for _, node := range nodes {
			proxy.Members = append(proxy.Members, rollout.Member{Node: node, Selected: true})
		}
		return proxy
	}
	shop := rollout.Status{Name: "shop"}
	shop.Target.Routes = []project.Route{{Host: "shop.test", Service: "web"}}
	failing := project.Certificate{Visit: project.Visit{IsChecked: true, Status: 500, IsLasting: true}, Way: project.Way{IsLost: true, Doubt: "x"}}
	fine := project.Certificate{Visit: project.Visit{IsChecked: true, Status: 200}, Way: project.Way{Proven: []netip.Addr{netip.IPv6Loopback()}}}
	former := fine
	fine.Expires = time.Now().Add(time.Hour)
	for name, c := range map[string]struct {
		proxy  rollout.Status
		report project.Certificate // of n2
	}{
		"the proxy is removed":             {},
		"its node is removed":              {proxy: proxyOn()},
		"it moves, and has no certificate": {proxy: proxyOn("n2")},
		"it moves, and sees a first 500":   {proxyOn("n2"), project.Certificate{Expires: fine.Expires, Visit: project.Visit{IsChecked: true, Status: 500}}},
		"it returns, and has old results":  {proxyOn("n2"), former},
	} {
		s := newStory()
		pass := func(proxy rollout.Status, onN2 project.Certificate) string {
			s.others = judge.Sites([]rollout.Status{shop, proxy}, reports{"n1": {"shop.test": failing}, "n2": {"shop.test": onN2}})
			return fmt.Sprint(s.pass(time.Hour))
		}
		require.Contains(t, pass(proxyOn("n1"), c.report), "PROBLEM", name)
		require.Equal(t, "[]", pass(c.proxy, c.report), name)
		require.Equal(t, "[RESOLVED group shop: dns shop.test\nRESOLVED group shop: site shop.test]", pass(proxyOn("n2"), fine), name)
	}
}

func TestAFailedRolloutIsNotResolvedByOneWhoseSiteIsDown(t *testing.T) {
	rolledOut := told{Scope: finding.Scope{Kind: finding.Rollout, Application: "shop"}}
	for application, isInDoubt := range map[string]bool{"shop": true, "blog": false} {
		site := finding.Finding{Kind: finding.Site, Subject: finding.Subject{Application: application}, Severity: finding.Pending}
		require.Equal(t, isInDoubt, view{all: []finding.Finding{site}}.isInDoubt(rolledOut), application)
	}
}
