package apps

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file tests that the runner heeds its planners.

func (c *cluster) has(key string) bool {
	value, err := keyspace.Key[[]byte](key).Get(c.t.Context(), c.store)
	require.NoError(c.t, err)
	return value != nil
}

// A meddler changes the cluster while the workstation takes a step.
type meddler struct {
	desk
	at     succession.Action
	meddle func()
}

func (m *meddler) Take(p *Procedure, step succession.Step) error {
	if step.Action == m.at {
		m.meddle()
	}
	return m.desk.Take(p, step)
}

func TestTheRemovalOfANodeHasAPlanOfItsOwn(t *testing.T) {
	c := newReplaceableShop(t)
	c.found()
	client := c.newClient()
	var onOld succession.Contents
	inspect := func(context.Context, registry.Node) (succession.Contents, error) { return onOld, nil }
	replace := func(w Workstation) error {
		p, err := client.PlanReplacement(t.Context(), Replacement{Old: "n1", New: "n2", Inspect: inspect})
		require.NoError(t, err)
		return p.Run(t.Context(), w)
	}
	late := &meddler{desk: desk{client: client}, at: succession.DropAddress, meddle: func() { onOld.Containers = []succession.Container{{Name: "late"}} }}
	require.ErrorContains(t, replace(late), "started by hand: late")
	require.True(t, c.has(layout.Nodes+"n1"))

	onOld.Containers = nil
	require.ErrorContains(t, replace(&desk{client: client}), "n1 holds the only replica", "so it has tried, in a store that no node can leave")
}

func TestALostNodeThatHasComeBackStays(t *testing.T) {
	c := newShop(t)
	require.ErrorContains(t, c.rescue(), "n1 is not lost: it has come back")
	require.True(t, c.has(layout.Nodes+"n1"))
	require.Empty(t, c.fetches)
}

func TestNoStepIsTakenWhileTheOldClusterResponds(t *testing.T) {
	lost := lostShop(t)
	p, err := PlanRestore(lost.save(), RecoveryOptions{Node: "n2"}, []string{"n1"})
	require.NoError(t, err)
	w := new(desk)
	require.ErrorContains(t, p.Run(t.Context(), w), "still answers on n1")
	require.Empty(t, w.taken)
}

func TestAClusterInUseTakesNoRecovery(t *testing.T) {
	c := lostShop(t)
	require.ErrorContains(t, c.recover(c.save()), "applications or backups of its own")
	require.False(t, c.has(layout.Recovery))
}

func TestARecoveryRestoresOnlyTheOwnersEntries(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	from.Cluster.Entries = []savedcluster.Entry{{Key: []byte("/mine"), Value: []byte("1")}, {Key: []byte(layout.Nodes + "n9"), Value: []byte("{}")}}
	require.ErrorContains(t, c.recover(from), "the cluster's own")
	require.False(t, c.has(layout.Nodes+"n9"))
	from.Cluster.Entries = from.Cluster.Entries[:1]
	require.NoError(t, c.recover(from))
	require.True(t, c.has("/mine"))
}

func TestOnlyOneCommandWritesAJournal(t *testing.T) {
	client := newCluster(t).newClient()
	first, err := client.RecoveryJournal(t.Context())
	require.NoError(t, err)
	second := first
	require.NoError(t, client.runner().WriteJournal(t.Context(), &first))
	require.ErrorContains(t, client.runner().WriteJournal(t.Context(), &second), "another command")
	require.NoError(t, client.runner().WriteJournal(t.Context(), &first))
}

func TestTheSaveOfAReplacedReplicaCountsUntilItsSuccessorHasSaved(t *testing.T) {
	s := records.Saving{Setting: &project.ClusterBackup{Backup: project.Backup{Repository: "s3:all"}, SavesCluster: true}, Revision: 7}
	s.Records = map[string]savedcluster.Record{"old": {Setting: 7, Snapshot: "earlier"}}
	m := records.New()
	m.Nodes["new"], m.Live["new"] = registry.Node{Replica: true}, registry.Status{}
	for _, want := range []string{"old", "new"} {
		saves, notice := savesOf(s, m)
		require.Empty(t, notice)
		require.Len(t, saves, 1)
		require.Equal(t, want, saves[0].Node)
		s.Records["new"] = savedcluster.Record{Setting: 7, Snapshot: "later"}
	}
}

func TestAReplacementNeedsConsent(t *testing.T) {
	c := newShop(t)
	c.lose()
	client := c.newClient()
	p, err := planRescue(t.Context(), client)
	require.NoError(t, err)
	require.Error(t, p.Propose(t.Context()), "nobody can be asked")
	for _, agrees := range []bool{false, true} {
		client.Ask = func() bool { return agrees }
		require.Equal(t, agrees, p.Propose(t.Context()) == nil)
	}
	p.request.Yes, p.Plan.Refusal = true, errStopped
	require.ErrorIs(t, p.Propose(t.Context()), errStopped)
}

func TestAStrandedClientWaitsForItsServer(t *testing.T) {
	p := &Procedure{Report: succession.Report{{Name: "db"}}}
	require.EqualError(t, p.recoverStranded(t.Context(), succession.Step{Group: "shop", Needs: []string{"db"}}), plan.WaitsFor("db"))
}

func TestARescueClosesItsJournal(t *testing.T) {
	c := newShop(t)
	c.lose()
	require.NoError(t, c.rescue())
	j, err := readJournal(t.Context(), c.store, succession.ReplaceLost.JournalKey("n1"))
	require.NoError(t, err)
	require.True(t, j.IsDone, "or a later node with that name would be taken for its successor")
}

func TestARecoveryTurnsToTheSavedNotifications(t *testing.T) {
	lost := lostShop(t)
	from := lost.save()
	from.Cluster.Notifications = []byte("[]")
	require.ErrorContains(t, lost.heir(t).recover(from), "invalid settings for notifications")
}
