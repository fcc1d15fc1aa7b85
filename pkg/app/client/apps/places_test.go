package apps

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/datarecord"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file has the model of a node's records of data, and examples of the commands that read them.

type nodeRecords struct {
	disk    string // the mount point of db's data
	debts   datarecord.Groups
	records datarecord.Groups
}

func (n *node) readDebts(ctx context.Context) error {
	cache, err := records.LoadWith(ctx, n.store, []string{layout.Owed})
	if err == nil {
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
		return "lacks the disk at " + disks[0]
	case c.consent.Arriving, len(n.volumes[decode(c.Service).Volume].Rows) > 0: // it has arrived for a trial that was reverted
		return ""
	}
	return "is owed its data"
}

// publishRecords follows a trial that is confirmed.
func (n *node) publishRecords(ctx context.Context, group string) error {
	before, next := string(encode(n.records)), datarecord.Group{}
	for name, c := range n.groups[group].services {
		record := datarecord.Service{Loss: n.records[group][name].With(n.debts[group][name]).Loss}
		for _, place := range c.Data {
			record.Places = append(record.Places, datarecord.Place{Name: place, MountPoint: n.disk, State: datarecord.Present})
		}
		next[name] = record
	}
	if n.records == nil {
		n.records = datarecord.Groups{}
	}
	n.records[group] = next
	if before == string(encode(n.records)) {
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

	heir.fail(deploy(func(*file) {}), "is owed its data")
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
	_, err := heir.newClient().GiveUp(t.Context(), Intent{Verb: Remove, Application: "shop"})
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
		require.ErrorContains(t, heir.recover(from), "not back: shop")
		require.Empty(t, heir.view().Running)

		without := []string{disk}
		if isMounted {
			without = nil
			heir.locked(func() { heir.nodes["n2"].disk = disk })
		}
		p, err := PlanRestore(from, RecoveryOptions{Node: "n2"}, nil, without...)
		require.NoError(t, err)
		require.Equal(t, isMounted, len(p.Plan.Notes) == 1, "the plan names the disk")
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
