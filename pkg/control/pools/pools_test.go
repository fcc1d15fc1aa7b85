package pools

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// cluster has nodes a, b and so on that are up. The first three have replicas.
func cluster(size int) *Cluster {
	c := &Cluster{Permits: map[string]permit.Record{}, Services: map[string][]string{}}
	for i := range size {
		n := registry.Node{Name: string(rune('a' + i)), Replica: i < 3}
		c.Nodes = append(c.Nodes, registry.Entry{Node: n, Status: &registry.Status{BootID: "first", Update: "idle"}})
	}
	return c
}

func (c *Cluster) node(name string) *registry.Entry { return &c.Nodes[name[0]-'a'] }

// ask returns why a node's reboot has to wait, or "".
func (c *Cluster) ask(name string) string {
	n := c.node(name)
	n.Status.Permit = permit.Request{ID: "request", Purpose: permit.Update}
	c.Permits[name] = c.Respond(*n)
	if refusal := c.Permits[name].Refusal; refusal != nil {
		n.Status.Permit = permit.Request{}
		return refusal.Reason
	}
	return ""
}

// settle stores the outdated records, as if each absence had lasted for some time.
func (c *Cluster) settle(age time.Duration) {
	for name, r := range c.Outdated(func(Absence) time.Duration { return age }) {
		c.Permits[name] = r
	}
}

func TestOnlyVotersThatWorkCount(t *testing.T) {
	c := cluster(5)
	c.node("d").Replica, c.node("e").Replica, c.Learners = true, true, []string{"d", "e"}
	c.node("c").Status.Findings = []finding.Finding{{Kind: finding.Replica}}
	require.Contains(t, c.ask("a"), "the quorum")
	c.node("c").Status = nil
	require.Contains(t, c.ask("a"), "the quorum")
	require.Empty(t, c.ask("d"))
}

func TestAPermitLastsUntilTheNodeIsBackWithItsServices(t *testing.T) {
	c := cluster(5)
	c.Services["d"], c.Services["e"] = []string{"web"}, []string{"web"}
	c.settle(0)
	require.Empty(t, c.ask("d"))
	require.Empty(t, c.ask("d"), "its own permit does not count against it")
	delete(c.Services, "d")
	for _, status := range []*registry.Status{nil, {BootID: "second", Update: "trial:2"}, {BootID: "second"}, {BootID: "second", Update: "idle"}} {
		c.node("d").Status = status
		c.settle(time.Minute)
		require.True(t, c.Permits["d"].IsGranted(), status)
		require.Contains(t, c.ask("e"), "to keep the last working instance of web")
	}
	c.Services["d"] = []string{"web"}
	c.settle(time.Minute)
	require.False(t, c.Permits["d"].IsGranted())
	require.Empty(t, c.ask("e"))
}

func TestAPermitEnds(t *testing.T) {
	for name, end := range map[string]func(*Cluster){
		"when it is given back": func(c *Cluster) {
			c.node("a").Status.Permit = permit.Request{}
			c.settle(0)
		},
		"when the node stays away": func(c *Cluster) {
			c.node("a").Status = nil
			c.settle(maxAbsence)
		},
		"when a service does not return": func(c *Cluster) {
			c.node("a").Status = &registry.Status{BootID: "second", Findings: []finding.Finding{{Kind: finding.Workload, Severity: finding.Pending}}}
			c.settle(maxStart)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := cluster(3)
			require.Empty(t, c.ask("a"))
			c.settle(time.Hour)
			require.True(t, c.Permits["a"].IsGranted(), "the node still has it")
			end(c)
			require.False(t, c.Permits["a"].IsGranted())
		})
	}
}

func TestAnInstanceCountsWhileItsNodeIsDownAndNotOnceItIsRemoved(t *testing.T) {
	c := cluster(5)
	c.Services["d"], c.Services["e"] = []string{"web"}, []string{"web"}
	c.settle(0)
	up := c.node("e").Status
	c.node("e").Status, c.Services["e"] = nil, nil
	c.settle(time.Hour)
	require.Equal(t, "because its reboot would take down the last working instance of web", c.ask("d"))

	c.node("e").Status = up
	c.settle(0)
	require.NotEmpty(t, c.ask("d"), "it may be about to report a failure")
	c.settle(MaxLag)
	require.Empty(t, c.ask("d"))
}

func TestADrainDoesNotMakeABrokenInstanceTheLast(t *testing.T) {
	c := cluster(5)
	c.Services["d"], c.Services["e"] = []string{"web"}, []string{"web"}
	c.settle(0)
	for _, name := range []string{"d", "e"} {
		c.node(name).Status.Findings, c.Services[name] = []finding.Finding{{Kind: finding.Check}}, nil
	}
	require.Empty(t, c.ask("d"))
	c.node("d").Status.Drain.By = []string{"update"}
	require.Empty(t, c.ask("d"))
}

func TestOnlyAFailureThatMayBeItsOwnKeepsAName(t *testing.T) {
	for failure, isKept := range map[struct {
		name string
		age  time.Duration
	}]bool{{"app", time.Hour}: true, {"app", 2 * time.Hour}: false, {"web-1", 2 * time.Hour}: true} {
		c := cluster(5)
		c.Services["d"], c.Services["e"] = []string{"web"}, []string{"web"}
		c.settle(0)
		c.node("e").Status.Findings, c.Services["e"] = []finding.Finding{finding.New("workload "+failure.name, "")}, nil
		outdated := c.Outdated(func(a Absence) time.Duration {
			return map[string]time.Duration{"failing": failure.age, "lacking": time.Hour}[a.phase]
		})
		require.Equal(t, isKept, len(outdated) == 0, failure)
	}
}

func TestAVoterThatAsksMayBeNeededWhateverItHasReported(t *testing.T) {
	c := cluster(3)
	c.node("a").Status.Findings, c.node("c").Status = []finding.Finding{{Kind: finding.Replica}}, nil
	require.Contains(t, c.ask("a"), "the quorum")
}

func TestAHolderAndItsStandbyDoNotRebootTogether(t *testing.T) {
	var s Source
	stored := keyspace.NewCopy(s.Bindings()...)
	for _, key := range []string{"db/d/boot", "db/e/boot", "backups:shop/d/backup"} {
		stored.Put(layout.Locks+key, nil, 1, false)
	}
	c := cluster(5)
	c.Services = s.Cluster().Services
	require.Equal(t, []string{"lock db"}, c.Services["d"])
	require.Empty(t, c.ask("d"))
	require.Contains(t, c.ask("e"), "lock db")
}

// withShop has the application shop on d and e, and a paused revision that would take it to a and b.
func withShop() *Cluster {
	c := cluster(5)
	on := func(digest string) rollout.Revision {
		selector, _ := rollout.ParseSelector("has=" + digest) // it is valid
		return rollout.Revision{Digest: digest, Selector: selector, Services: []project.Placement{{Name: "web"}}}
	}
	r := rollout.Rollout{Stable: on("old"), Target: on("new"), Phase: rollout.Paused}
	r.Target.Services = append(r.Target.Services, project.Placement{Name: "db", DataNode: project.DataNode{Node: "c"}})
	c.Groups, c.Progress = map[string]rollout.Rollout{"shop": r}, map[string]rollout.Progress{"a": {}, "b": {}, "c": {}}
	for _, name := range []string{"d", "e"} {
		c.node(name).Labels = registry.Labels{"has": "old"}
		c.Progress[name] = rollout.Progress{Held: map[string]project.AssignmentRef{"shop": {Document: "old", Services: 1}}}
	}
	return c
}

func TestTheInstancesThatRunCountDuringARollout(t *testing.T) {
	c := withShop()
	require.Empty(t, c.ask("d"))
	require.Contains(t, c.ask("e"), "shop/web")
}

func TestAnInstanceThatIsStartingIsNoSpare(t *testing.T) {
	c := withShop()
	c.node("d").Status.Findings = []finding.Finding{{Kind: finding.Unknown, Subject: finding.Subject{Application: "shop"}, Severity: finding.Pending}}
	require.Contains(t, c.ask("e"), "shop/web")
	require.True(t, IsStarting(c.node("d").Status, nil, nil))
}

func TestAMigrationKeepsTheNodeOfItsData(t *testing.T) {
	c := withShop()
	c.node("d").Status.Migration = "shop/migrate"
	require.Equal(t, "for the migration of shop/migrate", c.ask("c"))
}
