package apps

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file has examples of the applications' part of `nodectl replace --lost n1 n2`.

func (c *cluster) lose() {
	lost, _, err := registry.Get(c.t.Context(), c.store, "n1")
	require.NoError(c.t, err)
	c.put(layout.Groups+"lost/n1", []byte(`{"node": `+string(encode(lost))+`}`)) // as an earlier release has written it
	c.powerOff("n1")
	c.delete(layout.Nodes + "n1")
	c.delete(layout.Progress + "n1")
	c.locked(func() { delete(c.nodes, "n1") })
	c.settle()
}

func planRescue(ctx context.Context, client *Client) (*Procedure, error) {
	loss, err := client.FindLost(ctx, "n1", true)
	if err != nil {
		return nil, err
	}
	successor, _, err := registry.Get(ctx, client.Store, "n2")
	return client.PlanLost(ctx, Replacement{Old: "n1", New: "n2"}, loss, succession.Survey{Lost: loss.Node, Successor: successor}), err
}

func rescue(ctx context.Context, client *Client) error {
	p, err := planRescue(ctx, client)
	if err != nil {
		return err
	}
	if err := p.Run(ctx, &desk{client: client}); err != nil {
		return fmt.Errorf("%w: %s", err, p.Report.Lines(client.Words))
	}
	return nil
}

func (c *cluster) rescue() error {
	defer c.settle()
	return rescue(c.t.Context(), c.newClient())
}

func (c *cluster) rescuePlan() string {
	p, err := planRescue(c.t.Context(), c.newClient())
	require.NoError(c.t, err)
	return strings.Join(p.Plan.Lines(), "\n")
}

// noteBackup writes the record that n1 has of a backup.
func (c *cluster) noteBackup(service string) {
	require.NoError(c.t, runs.Task{Group: "shop", Service: service}.Update(c.t.Context(), c.store, "n1", func(r runs.Record) runs.Record {
		r.Node, r.Snapshot, r.Succeeded = "n1", time.Now(), time.Now()
		r.SetData(firstFile().Repository, []string{volumeName("shop", firstFile().Volume)})
		return r
	}))
}

func TestARescueGoesOnAfterEachOfItsWrites(t *testing.T) {
	for writes := 1; writes <= 7; writes++ {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			c := newShop(t)
			c.lose()
			c.interrupt(writes, func(ctx context.Context, client *Client) { _ = rescue(ctx, client) }) // the repetition counts
			c.locked(c.write)
			require.NoError(t, c.rescue())
			require.Equal(t, append([]int{1}, c.written...), c.view().Rows)
			require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
		})
	}
}

func TestThePlanOfARescueSaysThatALaterDeployIsUndone(t *testing.T) {
	c := newShop(t)
	c.noteBackup("db")
	require.NotContains(t, c.rescuePlan(), "deploy again")
	later := deploy(func(f *file) { f.Web, f.Password = "2", "later" })
	later.NoBackup = true
	c.succeed(later)
	c.lose()
	require.Contains(t, c.rescuePlan(), "deploy again")
	require.NoError(t, c.rescue())
	require.Equal(t, "1", c.view().Web)
}

func TestARescueKeepsWhatWasStopped(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.Stop}))
	c.lose()
	require.NoError(t, c.rescue())
	require.Empty(t, c.view().Running)
	c.succeed(yes(plan.Intent{Verb: plan.Start}))
	require.Contains(t, c.view().Rows, 1)
}

func TestARescueTriesAgainAfterAFailure(t *testing.T) {
	for name, fault := range map[string]faults{"fetch": {loadsFail: true}, "db": {broken: "db"}, "web": {broken: "web"}} {
		t.Run(name, func(t *testing.T) {
			c := newShop(t)
			c.lose()
			c.locked(func() { c.faults = fault })
			require.ErrorContains(t, c.rescue(), "not back: shop")
			c.reset()
			require.NoError(t, c.rescue())
			require.Equal(t, []int{1}, c.view().Rows)
			require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
		})
	}
}

func TestARescueRestoresTheProjectsFilesThatAServiceHasWrittenTo(t *testing.T) {
	c := newShop(t)
	c.setBackups()
	c.succeed(deploy(func(f *file) { f.Repository, f.HasFiles = "", true }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.addSnapshot(c.snapshots[len(c.snapshots)-1], "files", nil, "web")
	c.noteBackup("web")
	c.lose()
	require.Contains(t, c.rescuePlan(), "web is to be restored on n2")
	require.NoError(t, c.rescue())
	require.NoError(t, c.rescue())
	require.Len(t, c.fetches, 2, "db and web, each once")
}

func TestARescueDoesNotDropWrittenFilesThatOnlyTheRecordKnows(t *testing.T) {
	c := newShop(t)
	c.succeed(deploy(func(f *file) { f.HasFiles = true }))
	written := datarecord.Entry{Name: file{HasFiles: true}.web("shop").WritableFiles()[0], State: datarecord.Present}
	c.lose()
	c.put(layout.Places+"n1", encode(datarecord.Groups{"shop": {"web": {Places: []datarecord.Entry{written}}}}))
	require.ErrorContains(t, c.rescue(), "no backup has "+written.Name)
	c.delete(layout.Places + "n1")
	require.ErrorContains(t, c.rescue(), "no backup has "+written.Name, "the debt outlasts the record")
	require.Empty(t, c.view().Running)

	p, err := planRescue(t.Context(), c.newClient())
	require.NoError(t, err)
	p.request.GivenUp = []string{"shop/web"}
	require.NoError(t, p.Run(t.Context(), &desk{client: c.newClient()}))
	c.settle()
	require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
}

func TestABackupOfALostNodesDataFailsAndHasNoRisks(t *testing.T) {
	c := newShop(t)
	c.noteBackup("db")
	c.lose()
	change, err := c.newClient().Plan(t.Context(), plan.Intent{Verb: plan.BackUp, Application: "shop"})
	require.NoError(t, err)
	require.Empty(t, change.Risks)
	c.fail(yes(plan.Intent{Verb: plan.BackUp}), "its data is on n1, which has left the cluster")
}

func TestALostNamesakeIsNotTakenForTheSuccessor(t *testing.T) {
	c := newShop(t)
	c.lose()
	c.put(layout.Nodes+"n1", encode(registry.Node{Name: "n1", ID: "second", MachineID: "second"}))
	_, err := c.newClient().FindLost(t.Context(), "n1", true)
	require.ErrorContains(t, err, "run 'nodectl remove n1' first")
}
