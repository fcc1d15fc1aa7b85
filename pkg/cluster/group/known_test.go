package group

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/stage"
	"github.com/corebox-os/corebox/pkg/cluster/internal/storetest"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestTheHomeOfDataOutlastsItsService(t *testing.T) {
	f := newFleet(t, 0)
	db := project.Service{Name: "db", Data: []string{"the volume data"}}
	f.put(layout.Nodes+"n1", `{"name":"n1","machineID":"first"}`)
	require.NoError(t, f.setProject(db))
	require.NoError(t, f.setProject(project.Service{Name: "web"}))
	f.put(layout.Nodes+"n1", `{"name":"n1","machineID":"reinstalled"}`)
	require.ErrorContains(t, f.setProject(db), "has its data on a former node that was also named n1")
}

// coordinator returns one that has read the store, and follows nothing.
func (f *fleet) coordinator(ctx context.Context) *coordinator {
	f.put(keys.Coordinator, "test")
	m, err := loadWith(ctx, f.store, []string{keys.Specs, layout.Locks})
	require.NoError(f, err)
	return &coordinator{cache: m, store: f.store, term: m.versions[keys.Coordinator].revision, log: storetest.Quiet()}
}

func TestANewNameWaitsForTheLockOfANodeThatIsDown(t *testing.T) {
	f := newFleet(t, 0)
	for _, name := range []string{"down", "up"} {
		f.put(layout.Nodes+name, `{"name":"`+name+`"}`)
	}
	f.put(layout.Live+"up", `{"compose":2}`)
	f.put(layout.Progress+"up", "{}")
	require.NoError(t, f.setProject(project.Service{Name: "old", Lock: &project.Lock{Name: "shop-old"}}))
	held := project.Share{Document: f.open().groups["shop"].Latest().Digest, Services: 1}
	f.put(layout.Progress+"down", encode(rollout.Progress{Held: map[string]string{"shop": held.String()}}))
	require.NoError(t, f.setProject(project.Service{Name: "new", Lock: &project.Lock{Name: "shop-new"}}))

	late := f.coordinator(t.Context())
	f.put(layout.Locks+"shop-old/down/boot", "{}")
	_, err := late.work(t.Context())
	require.NoError(t, err)
	require.Empty(t, late.bars, "the coordinator has not seen that the node is in the queue")
	require.Nil(t, late.progress["up"].Turn)

	c := f.coordinator(t.Context())
	_, err = c.work(t.Context())
	require.NoError(t, err)
	require.Equal(t, stage.Bars{"shop": {Held: held.Document, Stop: project.StopAllBut(c.groups["shop"].Latest().Digest, nil).String()}}, c.bars["down"])
	require.Zero(t, project.ParseShare(c.progress["up"].Turn.Moves["shop"].Digest).Services)
}

func TestTheRevisionInEffectSaysWhereTheDataIs(t *testing.T) {
	f := newFleet(t, 0)
	db := project.Service{Name: "db", Data: []string{"the volume data"}}
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	require.NoError(t, f.setProject(db))
	require.ErrorContains(t, f.setProject(project.Service{Name: "db"}), "--empty-volumes db", "n1 is down")
	for _, name := range []string{"paused", "reverted"} {
		require.NoError(t, f.setProject(project.Service{Name: name}))
	}
	all := f.open().groups["shop"].Revisions
	f.put(keys.Rollouts+"shop", encode(rollout.Rollout{Target: all[2], Stable: all[0], Phase: rollout.Reverted, Earlier: map[int]rollout.Phase{2: rollout.Paused}}))
	require.ErrorContains(t, f.setProject(project.Service{Name: "db"}), "--empty-volumes db")
}
