package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has examples of `nodectl replace n1 n2`, up to the removal.

func newReplaceableShop(t *testing.T) *cluster {
	c := newShop(t)
	c.put(layout.Live+"n2", encode(registry.Status{Compose: project.BaseAbility}))
	return c
}

func planReplacement(ctx context.Context, client *Client) (*Procedure, error) {
	inspect := func(context.Context, registry.Node) (succession.Contents, error) { return succession.Contents{}, nil }
	return client.PlanReplacement(ctx, Replacement{Old: "n1", New: "n2", Yes: true, Inspect: inspect})
}

// handOver succeeds if the command goes on to take n1 out of the context.
func handOver(ctx context.Context, client *Client) error {
	p, err := planReplacement(ctx, client)
	if err != nil {
		return err
	}
	err = p.Run(ctx, &desk{client: client, stopsAt: []succession.Action{succession.DropAddress}})
	if errors.Is(err, errStopped) {
		return nil
	}
	return cmp.Or(err, errors.New("the plan has no removal"))
}

func TestAReplacementLosesNoWriteWhereverItIsInterrupted(t *testing.T) {
	for writes := 1; writes <= 4; writes++ {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			c := newReplaceableShop(t)
			c.interrupt(writes, func(ctx context.Context, client *Client) { _ = handOver(ctx, client) }) // the repetition counts
			c.locked(c.write)
			require.NoError(t, handOver(t.Context(), c.newClient()))
			c.settle()
			require.Equal(t, "n2", c.view().Owner)
			require.Equal(t, append([]int{1, 2}, c.written...), c.view().Rows)
			require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
			require.False(t, c.hadTwoOwners)
		})
	}
}

func TestTheOldNodeStaysAfterAMoveHasFailed(t *testing.T) {
	for _, broken := range []string{"db", "web"} {
		t.Run(broken, func(t *testing.T) {
			c := newReplaceableShop(t)
			c.locked(func() { c.broken = broken })
			require.Error(t, handOver(t.Context(), c.newClient()))
			c.settle()
			require.ErrorContains(t, handOver(t.Context(), c.newClient()), "shop last worked on n1")

			c.reset()
			c.succeed(deploy(func(*file) {}))
			require.NoError(t, handOver(t.Context(), c.newClient()))
			c.settle()
			require.Subset(t, c.view().Rows, []int{1, 2})
			require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
			p, err := planReplacement(t.Context(), c.newClient())
			require.NoError(t, err)
			require.Equal(t, []string{"1. remove n1 from the cluster"}, p.Plan.Lines())
		})
	}
}

func TestAMoveWithoutDataPassesItsConsentOn(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	first := deploy(func(f *file) { f.DB = "" })
	first.Node = "n1"
	c.succeed(first)
	change, err := c.newClient().Plan(t.Context(), moveTo("n2", succession.Move{Application: "shop", GivenUp: []string{"web"}}))
	require.NoError(t, err)
	require.Empty(t, change.facts.Arrivals)
	require.Equal(t, []string{"web"}, change.facts.Project.Draft.Consents.EmptyVolumes)
}

func TestAMoveNamesTheDiskThatItsDataLeaves(t *testing.T) {
	const note = "shop has data on a disk at /var/mnt/data; unless n2 has one mounted there"
	c := newReplaceableShop(t)
	c.locked(func() { c.nodes["n1"].disk = "/var/mnt/data" })
	c.succeed(deploy(func(f *file) { f.Web = "2" }))
	notes := func() (ofReplacement, ofMove string) {
		p, err := planReplacement(t.Context(), c.newClient())
		require.NoError(t, err)
		change, err := c.newClient().Plan(t.Context(), moveTo("n2", succession.Move{Application: "shop"}))
		require.NoError(t, err)
		return fmt.Sprint(p.Plan.Notes), fmt.Sprint(change.facts.Notes)
	}
	ofReplacement, ofMove := notes()
	require.Contains(t, ofReplacement, note)
	require.Contains(t, ofMove, note)

	c.put(layout.Places+"n2", []byte(`{"blog": {"db": {"places": [{"name": "rows", "mountPoint": "/var/mnt/data", "state": "present"}]}}}`))
	ofReplacement, ofMove = notes()
	require.NotContains(t, ofReplacement+ofMove, note)
}
