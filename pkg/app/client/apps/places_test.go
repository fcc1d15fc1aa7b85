package apps

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the model of a node's records of data, and examples of the commands that read them.

type nodeRecords struct {
	disk    string // the mount point of db's data
	debts   datarecord.Groups
	records datarecord.Groups
	isMute  bool // it reads no debts, and publishes no records
}

func (n *node) readDebts(ctx context.Context) error {
	cache, err := records.LoadWith(ctx, n.store, []string{layout.Owed})
	if err == nil && !n.isMute {
		n.debts = cache.Debts
	}
	return err
}

// refusalOfDebt returns why a container must not start, or "".
func (n *node) refusalOfDebt(group string, c container) string {
	record := n.records[group][c.Name].With(n.debts[group][c.Name])
	disks := datarecord.Group{c.Name: record}.Disks()
	switch {
	case !record.Owes(), c.consent.EmptyVolumes:
		return ""
	case len(disks) > 0 && disks[0] != n.disk:
		return datarecord.Gap{Reason: datarecord.NoDisk, Place: record.Places[0]}.Text(group, c.Name)
	case c.consent.Arriving, len(n.volumes[decode(c.Service).Volume].Rows) > 0: // it has arrived for a trial that was reverted
		return ""
	}
	return "still needs its data"
}

// publishRecords follows a trial that is confirmed.
func (n *node) publishRecords(ctx context.Context, group string) error {
	before, next := string(encode(n.records)), datarecord.Group{}
	for name, c := range n.groups[group].services {
		record := datarecord.Service{Loss: n.records[group][name].With(n.debts[group][name]).Loss}
		for _, place := range c.Data {
			record.Places = append(record.Places, datarecord.Entry{Name: place, MountPoint: n.disk, State: datarecord.Present})
		}
		next[name] = record
	}
	if n.records == nil {
		n.records = datarecord.Groups{}
	}
	n.records[group] = next
	if before == string(encode(n.records)) || n.isMute {
		return nil
	}
	_, err := n.store.Put(ctx, layout.Places+n.name, string(encode(n.records)))
	return err
}

func TestADeployDuringARecoveryDoesNotStartWithoutTheData(t *testing.T) {
	lost := lostShop(t)
	from, heir := lost.save(), lost.heir(t)
	snapshots := from.Snapshots
	from.Snapshots = nil
	require.ErrorContains(t, heir.recover(from), "not back: shop")

	heir.delete(layout.Backups) // as before the recovery has stored that
	refused := heir.do(deploy(func(f *file) { f.Repository = "" }))
	require.ErrorContains(t, refused.err, "still needs its data")
	require.NotContains(t, strings.Join(refused.output, "\n"), "no backup has")
	heir.settle()
	require.Empty(t, heir.view().Running)

	from.Snapshots = snapshots
	require.NoError(t, heir.recover(from))
	require.Equal(t, []int{1}, heir.view().Rows)
}

func TestAnApplicationThatIsGivenUpIsOwedNothing(t *testing.T) {
	lost := lostShop(t)
	from, heir := lost.save(), lost.heir(t)
	from.Snapshots = nil
	require.ErrorContains(t, heir.recover(from), "not back: shop")
	_, err := heir.newClient().GiveUp(t.Context(), plan.Intent{Verb: plan.Remove, Application: "shop"})
	require.NoError(t, err)
	heir.succeed(deploy(func(*file) {}))
}

func TestARecoveryKnowsTheMountPointsOfTheLostNode(t *testing.T) {
	const disk = "/var/mnt/data"
	lost := lostShop(t)
	lost.locked(func() { lost.nodes["n1"].disk = disk })
	lost.succeed(deploy(func(f *file) { f.Web = "2" }))
	from := lost.save()
	require.Equal(t, []string{disk}, from.Cluster.Groups["shop"].Places.Disks())

	for _, isMounted := range []bool{true, false} {
		heir := lost.heir(t)
		report, err := restoreWith(t.Context(), heir.newClient(), from)
		require.ErrorContains(t, err, "not back: shop")
		require.NotContains(t, report, "--data-from", "no other snapshot helps")
		require.Empty(t, heir.view().Running)

		without := []string{disk}
		if isMounted {
			without = nil
			heir.locked(func() { heir.nodes["n2"].disk = disk })
		}
		p, err := PlanRestore(from, RecoveryOptions{Node: "n2"}, nil, without...)
		require.NoError(t, err)
		require.Equal(t, isMounted, len(p.Plan.Notes) == 1, "the plan names the disk")
		require.Equal(t, isMounted, p.Recovery.Rows(time.Now())[1][3] == "comes back only if a disk is mounted at "+disk)
		require.NoError(t, p.Run(t.Context(), &desk{client: heir.newClient()}))
		require.Contains(t, heir.view().Rows, 1)
	}
}

func TestARescueWaitsForTheDiskOfTheLostNode(t *testing.T) {
	c := newShop(t)
	c.locked(func() { c.nodes["n1"].disk = "/var/mnt/data" })
	c.succeed(deploy(func(f *file) { f.Web = "2" }))
	c.lose()
	p, err := planRescue(t.Context(), c.newClient())
	require.NoError(t, err)
	require.Equal(t, succession.Owe, p.Plan.Steps[0].Action)
	require.ErrorContains(t, c.rescue(), "not back: shop")
	require.Zero(t, c.view().Running["db"])

	c.locked(func() { c.nodes["n2"].disk = "/var/mnt/data" })
	require.NoError(t, c.rescue())
	require.Contains(t, c.view().Rows, 1)
}

func TestARepeatedRecoveryEndsTheDebtsThatItNoLongerSees(t *testing.T) {
	c := newCluster(t)
	client := c.newClient()
	debt := func(loss string) datarecord.Service {
		return datarecord.Service{Loss: loss, Places: []datarecord.Entry{{Name: "./config", State: datarecord.Owed}}}
	}
	owe := func(loss string, debts datarecord.Group) datarecord.Group {
		require.NoError(t, client.reopen(t.Context()))
		require.NoError(t, client.runner().Owe(t.Context(), loss, datarecord.Groups{"shop": debts}))
		return client.groups().Unpaid("shop")
	}
	require.Len(t, owe("one", datarecord.Group{"web": debt("one")}), 1)
	require.Len(t, owe("other", datarecord.Group{"db": debt("other")}), 2)
	require.Equal(t, datarecord.Group{"db": debt("other")}, owe("one", nil))
	require.Empty(t, owe("other", nil))
	require.False(t, c.has(layout.Owed+"shop"))
}

func TestAJobThatFallsDueAfterAFailedAttemptIsNamed(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	p := &Procedure{client: c.newClient(), Plan: succession.Plan{Command: succession.Restore}}
	require.NoError(t, p.client.reopen(t.Context()))
	groups, saved := p.client.groups(), time.Now().Add(-49*time.Hour)
	g := groups.Groups["shop"]
	g.Revisions = append([]rollout.Revision{{Digest: "failed", Time: saved}}, g.Revisions...)
	groups.Groups["shop"] = g
	jobs, err := p.findDueJobs(t.Context(), succession.Step{Group: "shop", DataTime: saved})
	require.NoError(t, err)
	require.Len(t, jobs, 1)
}

func TestARecoveryKeepsTheOptionsOfRollouts(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	g, revision := from.Cluster.Groups["shop"], rollout.Revision{}
	require.NoError(t, json.Unmarshal(g.Revision, &revision))
	want := rollout.Strategy{Parallel: 2, Canary: project.Amount{Number: 1}, Soak: time.Hour, MaxFailures: project.Amount{Number: 1}}
	saved := want
	saved.Hold, saved.ByLabel = []string{"gone"}, "zone"
	revision.Strategy = saved
	g.Revision = encode(revision)
	from.Cluster.Groups["shop"] = g

	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	client := c.newClient()
	p, err := PlanRestore(from, RecoveryOptions{Node: "n2"}, nil)
	require.NoError(t, err)
	require.Contains(t, strings.Join(p.Recovery.Notes(), "\n"), "loses the option --by-label zone")
	require.NoError(t, p.Run(ctx, &desk{client: client}), "it does not wait for the soak")
	require.Equal(t, want, client.groups().InEffect("shop").Strategy)
}

func TestWithoutItsReceiptDataIsNeitherBackNorRestoredAgain(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	c.locked(func() { c.nodes["n2"].isMute = true })
	report, err := restoreWith(t.Context(), c.newClient(), from)
	require.ErrorContains(t, err, "not back: shop")
	require.Contains(t, report, "no node has recorded the data of db")
	c.settle()
	c.locked(c.write)
	require.ErrorContains(t, c.recover(from), "not back: shop")
	require.Len(t, c.view().Rows, 2)
}

func TestARescueNeedsTheReceiptOfTheSuccessor(t *testing.T) {
	c := newShop(t)
	c.lose()
	c.locked(func() { c.nodes["n2"].isMute = true })
	require.ErrorContains(t, c.rescue(), "no node has recorded the data of db")
}

func TestASharedPlaceIsOwedUntilItsOwnerIsBack(t *testing.T) {
	p := &Procedure{client: newCluster(t).newClient()}
	p.Recovery.Groups = []*plan.GroupRecovery{{SavedGroup: plan.SavedGroup{Name: "shop"}}}
	require.NoError(t, p.client.reopen(t.Context()))
	debt := datarecord.Service{Loss: "lost", Places: []datarecord.Entry{{Name: "/srv/common", State: datarecord.Owed}}}
	require.NoError(t, p.client.runner().Owe(t.Context(), "lost", datarecord.Groups{"shop": {"db": debt}}))
	step := succession.Step{Group: "shop", Needs: []string{"files"}, Obstacle: "it has no image", Loss: "lost", Debts: datarecord.Groups{"shop": {}}}
	for _, isBack := range []bool{false, true} {
		p.Report = succession.Report{{Name: "files", IsBack: isBack}}
		require.EqualError(t, p.restoreGroup(t.Context(), step), step.Obstacle)
		require.Equal(t, isBack, len(p.client.groups().Unpaid("shop")) == 0)
	}
}

func TestTheBeginningOfARecoveryKeepsADeployOffTheData(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	p, err := PlanRestore(from, RecoveryOptions{Node: "n2"}, nil)
	require.NoError(t, err)
	require.NoError(t, p.Begin(t.Context(), c.newClient()))
	c.setSecret("own")
	c.fail(deploy(func(*file) {}), "still needs its data")
	require.NoError(t, p.Run(t.Context(), &desk{client: c.newClient()}))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestWhatWasDeployedBeforeTheDebtsIsNotBack(t *testing.T) {
	lost := lostShop(t)
	from, c := lost.save(), lost.heir(t)
	c.setSecret("own")
	c.succeed(deploy(func(*file) {}))
	options := RecoveryOptions{Node: "n2", HasFounded: true}
	p, err := c.newClient().PlanRestore(t.Context(), from, options, nil)
	require.NoError(t, err)
	require.NoError(t, p.Plan.Refusal)
	require.False(t, p.Recovery.Find("shop").IsBack)
	require.ErrorContains(t, p.Run(t.Context(), &desk{client: c.newClient()}), "not back: shop")
	require.ErrorContains(t, p.Report.Find("shop").Failure, "'appctl restore -p shop'")

	c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{Snapshot: lost.snapshots[0].ID}}))
	require.NoError(t, c.recover(from))
}
