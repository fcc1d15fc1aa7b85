package succession

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func savedApplication(name string, awaits ...string) *plan.GroupRecovery {
	return &plan.GroupRecovery{SavedGroup: plan.SavedGroup{Name: name, Document: project.Manifest{}.Encode()}, Awaits: awaits}
}

func restoreFacts(groups ...*plan.GroupRecovery) RestoreFacts {
	return RestoreFacts{SavedID: "lost", SavedTime: noon, OwnID: "own", Recovery: plan.Recovery{Node: "new", Groups: groups}}
}

func begun() (j CommandJournal) {
	j.Revision, j.Cluster, j.Snapshot = 1, "lost", "abcdef"
	return j
}

func TestARecoveryMakesNoSecondCluster(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*RestoreFacts)
		want string
	}{
		"first":                      {edit: func(*RestoreFacts) {}},
		"the old one responds":       {func(f *RestoreFacts) { f.Answering = []string{"n1"} }, "still answers on n1"},
		"also in a repetition":       {func(f *RestoreFacts) { f.Answering, f.Journal = []string{"n1"}, begun() }, "still answers"},
		"a rehearsal beside it":      {edit: func(f *RestoreFacts) { f.Answering, f.IsRehearsal = []string{"n1"}, true }},
		"in use":                     {func(f *RestoreFacts) { f.IsInUse = true }, "of its own"},
		"repeated":                   {edit: func(f *RestoreFacts) { f.IsInUse, f.Journal = true, begun() }},
		"from its own save":          {edit: func(f *RestoreFacts) { f.SavedID, f.Journal = "own", begun() }},
		"from another":               {func(f *RestoreFacts) { f.SavedID, f.Journal = "other", begun() }, "--snapshot abcdef"},
		"all nodes, then one":        {func(f *RestoreFacts) { f.Journal, f.As = begun(), "n1" }, "leave --as out"},
		"one node, then all":         {func(f *RestoreFacts) { f.Journal = begun(); f.Journal.As = "n1" }, "with --as n1"},
		"real, then a rehearsal":     {func(f *RestoreFacts) { f.Journal, f.IsRehearsal = begun(), true }, "leave --rehearse out"},
		"a rehearsal, and then real": {func(f *RestoreFacts) { f.Journal = begun(); f.Journal.IsRehearsal = true }, "cannot become the real"},
	} {
		f := restoreFacts()
		c.edit(&f)
		p := MakeRestore(f)
		if c.want == "" {
			require.NoError(t, p.Refusal, name)
			continue
		}
		require.ErrorContains(t, p.Refusal, c.want, name)
		require.Empty(t, p.Steps, name)
	}
}

func TestThePlanForALostClusterHasWhatIsLeft(t *testing.T) {
	shop, config := savedApplication("shop"), &plan.GroupRecovery{SavedGroup: plan.SavedGroup{Name: "disks"}}
	f := restoreFacts(config, savedApplication(project.ProxyGroup), shop)
	groups := []Action{RestoreGroup, RestoreGroup, RestoreGroup, RestoreNotifications, RestoreFollowing, CheckSites, CheckSites, CheckSites}
	p := MakeRestore(f)
	require.Equal(t, slices.Concat([]Action{StartCluster, TakeContext, WriteJournal, RestoreBase}, groups, []Action{FindDueJobs, BackUp}), kinds(p.Steps))
	requireStaged(t, p)
	require.Equal(t, noon, p.Steps[len(p.Steps)-2].DataTime)

	shop.Sources = make([]plan.DataSource, 2)
	shop.Sources[0].Time, shop.Sources[1].Time = noon.Add(-time.Hour), noon.Add(-2*time.Hour)
	require.Equal(t, noon.Add(-2*time.Hour), MakeRestore(f).Steps[len(p.Steps)-2].DataTime)

	f.IsRehearsal = true
	p = MakeRestore(f)
	require.Equal(t, slices.Concat([]Action{StartCluster, TakeContext, WriteJournal, Confine, RestoreBase}, groups), kinds(p.Steps), "a rehearsal saves nothing")
	requireStaged(t, p)

	f.IsRehearsal, f.Journal = false, begun()
	f.Journal.HasBase = true
	f.Groups = map[string]GroupState{"disks": {HasRevision: true}, project.ProxyGroup: {IsPending: true}, "shop": {}}
	want := []Action{StartCluster, TakeContext, RestoreGroup, RestoreGroup, RestoreNotifications, RestoreFollowing, CheckSites, CheckSites}
	require.Equal(t, want, kinds(MakeRestore(f).Steps), "the owner has removed shop")
}

func TestAClientOfALostClusterWaitsForItsServer(t *testing.T) {
	first, second := savedApplication("first", "second"), savedApplication("second", "first")
	first.Held, first.Revision.Stopped, first.Revision.Routes = []string{"web", "old"}, []string{"old"}, []project.Route{{Host: "a.test"}}
	p := MakeRestore(restoreFacts(first, second))
	requireStaged(t, p)
	steps := p.Steps[slices.Index(kinds(p.Steps), RestoreGroup):]
	require.Equal(t, []Step{
		{Action: RestoreGroup, Group: "first", Needs: []string{}, NeedsProxy: true},
		{Action: RestoreGroup, Group: "second", Needs: []string{"first"}},
		{Action: StartHeld, Group: "first", Needs: []string{"second"}, NeedsProxy: true},
	}, steps[:3])
	require.Equal(t, []string{"web"}, HeldServices(first, []string{"web", "old", "other"}))

	require.ErrorContains(t, Report{{Name: "first"}}.Obstacle(steps[1]), "it needs first")
	require.NoError(t, Report{{Name: "first", IsBack: true, Failure: errors.New("its data is there")}, {Name: project.ProxyGroup}}.Obstacle(steps[1]))
	require.Error(t, Report{{Name: project.ProxyGroup}}.Obstacle(steps[0]))
	require.NoError(t, Report{{Name: project.ProxyGroup, WasStored: true}}.Obstacle(steps[0]))
	require.NoError(t, Report{{Name: project.ProxyGroup, IsBack: true}}.Obstacle(steps[0]))

	first.Obstacle = "no backup has it"
	require.EqualError(t, Report{}.Obstacle(MakeRestore(restoreFacts(first, second)).Steps[4]), first.Obstacle)
}

func TestASavedClusterWritesNoKeyOfTheClustersOwn(t *testing.T) {
	entries := slices.Repeat([]savedcluster.Entry{{Key: []byte("/mine")}}, 101)
	large := savedcluster.Entry{Key: []byte("/large"), Value: make([]byte, 600<<10)}
	batches, err := Batches(append(entries, large, large))
	require.NoError(t, err)
	require.Equal(t, [][]savedcluster.Entry{entries[:100], entries[100:], {large}, {large}}, batches)

	batches, err = Batches(append(entries, savedcluster.Entry{Key: []byte(layout.Nodes + "intruder")}))
	require.ErrorContains(t, err, "the cluster's own")
	require.Empty(t, batches)
}

func TestOnlyAServerInNoClusterOrInThisRecoveryIsTaken(t *testing.T) {
	member := Server{IsMember: true, Node: registry.Node{Name: "n1", Address: netip.MustParseAddr("10.0.0.1")}, Journal: begun()}
	rehearsing := member
	rehearsing.HasRehearsed, rehearsing.Journal.IsRehearsal = true, true
	require.NoError(t, Server{}.Check(RestoreRequest{}))
	require.NoError(t, Server{HasRehearsed: true}.Check(RestoreRequest{IsRehearsal: true}))
	require.NoError(t, rehearsing.Check(RestoreRequest{IsRehearsal: true}))
	require.NoError(t, member.Check(RestoreRequest{}))
	require.NoError(t, member.Check(RestoreRequest{Name: "n1", Snapshot: "abc", Subnet: netip.MustParsePrefix("10.0.0.0/24")}))
	for want, err := range map[string]error{
		"has rehearsed":          Server{HasRehearsed: true}.Check(RestoreRequest{}),
		"names a cluster":        Server{IsMember: true}.Check(RestoreRequest{}),
		"already the node n1":    Server{IsMember: true, Node: member.Node}.Check(RestoreRequest{}),
		"leave --snapshot out":   member.Check(RestoreRequest{Snapshot: "b"}),
		"does not rename":        member.Check(RestoreRequest{Name: "n2"}),
		"--subnet":               member.Check(RestoreRequest{Subnet: netip.MustParsePrefix("10.1.0.0/24")}),
		"leave --rehearse out":   member.Check(RestoreRequest{IsRehearsal: true}),
		"cannot become the real": rehearsing.Check(RestoreRequest{}),
	} {
		require.ErrorContains(t, err, want)
	}

	j := begun()
	require.Equal(t, j, j.OfCluster([]string{"any"}), "the command has died in 'nodectl init'")
	j.CA = "own"
	require.Equal(t, j, j.OfCluster([]string{"next", "own"}))
	require.Zero(t, j.OfCluster([]string{"another"}))
}

func TestWhichClustersMustBeOff(t *testing.T) {
	lost, latest := savedcluster.Cluster{ID: "lost"}, savedcluster.Cluster{ID: "latest"}
	require.Equal(t, []savedcluster.Cluster{lost, latest}, Server{}.Predecessors(RestoreRequest{}, lost, latest))
	require.Equal(t, []savedcluster.Cluster{lost}, Server{IsMember: true}.Predecessors(RestoreRequest{}, lost, latest))
	require.Empty(t, Server{}.Predecessors(RestoreRequest{IsRehearsal: true}, lost, latest))
}

func TestNamesOutlastACluster(t *testing.T) {
	one, two := savedcluster.Cluster{Nodes: []savedcluster.Node{{Name: "n1"}}}, savedcluster.Cluster{Nodes: make([]savedcluster.Node, 2)}
	require.Equal(t, "n1", Server{}.Name(RestoreRequest{}, one, "host"))
	require.Equal(t, "host", Server{}.Name(RestoreRequest{}, two, "host"))
	require.Equal(t, "given", Server{}.Name(RestoreRequest{Name: "given"}, one, "host"))
	require.Equal(t, "begun", Server{Node: registry.Node{Name: "begun"}}.Name(RestoreRequest{}, one, "host"))

	all := []string{"a", "n1", "current"}
	require.Equal(t, []string{"current", "n1", "a", ""}, []string{
		PreferredContext(all, "current", "n1"), PreferredContext(all, "other", "n1"), PreferredContext(all, "other", "n2"), PreferredContext(nil, "other", "n2"),
	})
	for _, c := range []struct {
		ofNew, ofLost, want string
		isRehearsal         bool
	}{{"", "", "n1", false}, {"", "prod", "prod", false}, {"", "prod", "n1-rehearsal", true}, {"own", "prod", "own", false}, {"own", "prod", "own", true}} {
		name, isNew := RestoreRequest{IsRehearsal: c.isRehearsal}.ContextName("n1", c.ofNew, c.ofLost)
		require.Equal(t, c.want, name)
		require.Equal(t, strings.HasPrefix(c.want, "n1"), isNew)
	}
}

func TestAReportFailsUnlessAllWorksAndIsSaved(t *testing.T) {
	failure := errors.New("why")
	good := &Result{Name: "good", IsBack: true, DueJobs: []DueJob{{Service: "invoices", First: noon}}}
	require.NoError(t, Report{good}.Err())
	for want, bad := range map[string]*Result{
		"not back: bad":             {Failure: failure},
		"not working: bad":          {IsBack: true, Failure: failure},
		"without a new backup: bad": {IsBack: true, BackupFailure: failure},
	} {
		bad.Name = "bad"
		r := Report{bad, good}
		require.ErrorIs(t, r.Err(), ErrIncomplete)
		require.ErrorContains(t, r.Err(), want)
		require.Regexp(t, `^good is back\ngood: the job invoices was due at 2027-01-05 12:00 UTC.*\nbad is .*why.*$`, strings.Join(r.Lines(advice.Words{}), "\n"))
		require.Equal(t, bad.Failure != nil, r.Skips(Step{Action: BackUp, Group: "bad"}), want)
		require.Equal(t, !bad.IsBack, r.Skips(Step{Action: StartHeld, Group: "bad"}), want)
		require.False(t, r.Skips(Step{Action: CheckSites, Group: "bad"}), want)
	}
	require.True(t, Report{{Name: "away"}}.Skips(Step{Action: BackUp, Group: "away"}))
}

func withTasks(name string, tasks project.Tasks) project.Service {
	return project.Service{Name: name, DeclaredTasks: tasks}
}

func TestAJobIsDueBetweenTheBackupAndTheRecovery(t *testing.T) {
	job := withTasks("invoices", project.Tasks{Job: &project.Job{Schedule: "0 14 * * *", Timing: project.Timing{Zone: "Europe/Berlin"}}})
	services := []project.Service{job, job.Stop(), withTasks("db", project.Tasks{Backup: &project.Backup{Schedule: "hourly"}})}
	due := noon.Add(time.Hour)
	require.Empty(t, DueJobs(services, noon, due.Add(-time.Second)))
	require.Equal(t, []DueJob{{Service: "invoices", First: due}}, DueJobs(services, noon, due))
	require.Equal(t, []DueJob{{Service: "invoices", First: due}}, DueJobs(services, noon, due.Add(72*time.Hour)))
	require.Empty(t, DueJobs(services, due, due.Add(time.Hour)))
}

func TestTheLastBackupLeavesOutWhatIsStopped(t *testing.T) {
	db, files, web := withTasks("db", project.Tasks{Backup: &project.Backup{}}), withTasks("files", project.Tasks{Backup: &project.Backup{}}), withTasks("web", project.Tasks{})
	for _, c := range []struct {
		services []project.Service
		names    []string
		isNeeded bool
	}{
		{[]project.Service{db, files, web.Stop()}, nil, true},
		{[]project.Service{db, files.Stop(), web}, []string{"db"}, true},
		{[]project.Service{db.Stop(), web}, nil, false},
		{[]project.Service{web}, nil, false},
	} {
		names, isNeeded := ToBackUp(c.services)
		require.Equal(t, c.names, names)
		require.Equal(t, c.isNeeded, isNeeded)
	}
}
