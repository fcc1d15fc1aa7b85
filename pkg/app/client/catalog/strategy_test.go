package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAStrategyMustLeaveEachServiceANode(t *testing.T) {
	c := New(records.New(), nil)
	c.Put(layout.Nodes+"n1", []byte(`{"name":"n1","replica":true,"labels":{"zone":"a"}}`), 1, false)
	c.Put(layout.Nodes+"n2", []byte(`{"name":"n2"}`), 1, false)
	c.Put(layout.Live+"n1", []byte(`{"compose":9}`), 1, false)
	c.Put(layout.Live+"n2", []byte(`{"compose":9}`), 1, false)
	d := c.Draft("web", []byte("{}"))
	require.NoError(t, c.checkLimits(d))

	o, err := parseOptions([]byte(`{canary: 2, soak: 10m, batch: 10%, by-label: zone, max-failures: 2%, hold: "n2, n1"}`))
	require.NoError(t, err)
	d.TakeOptions(o)
	require.Equal(t, "canary 2; soak 10m0s; batches of 10%; by zone; 2% may fail; holds back n1 n2", d.Strategy.String())
	require.NoError(t, c.checkLimits(d))

	d.Services = []project.Placement{{Name: "db"}}
	require.ErrorContains(t, c.checkLimits(d), "no other node runs service db")
	d.resetOptions()
	require.Equal(t, rollout.Strategy{Parallel: defaultParallel}, d.Strategy)
}
