package coordinator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/internal/stage"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestTheNextCoordinatorKnowsWhatWorkedBeforeARollout(t *testing.T) {
	f := newFleet(t)
	const healthy, broken = `{"compose":4}`, `{"compose":4,"problems":["workload shop-web-1: is unhealthy"]}`
	for name, status := range map[string]string{"n1": healthy, "n2": broken} {
		f.put(layout.Nodes+name, `{"name":"`+name+`"}`)
		f.put(layout.Live+name, status)
	}
	require.NoError(t, f.setProject(project.Service{Name: "web"}))
	first := f.open().Groups["shop"].Latest()
	f.put(keys.Rollouts+"shop", records.Encode(rollout.Rollout{Target: first, Stable: first, Phase: rollout.Done}))
	require.NoError(t, f.setProject(project.Service{Name: "web", Completes: true}))
	ailments := func() []stage.Ailment {
		c := f.coordinator(t.Context())
		_, err := c.work(t.Context())
		require.NoError(t, err)
		return c.harm(c.State(), time.Now())["shop"].Ailments
	}
	require.Empty(t, ailments())
	f.put(layout.Live+"n1", broken)
	require.Equal(t, []stage.Ailment{{Node: "n1", Service: "web", Problem: "is unhealthy"}}, ailments())
}
