package catalog

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestLabelsThatTakeAServiceFromItsFilesWarn(t *testing.T) {
	for _, readOnly := range []bool{false, true} {
		f := newFleet(t, 0)
		f.put(layout.Nodes+"n1", `{"name":"n1","labels":{"site":"a"}}`)
		f.put(layout.Nodes+"n2", `{"name":"n2","labels":{"site":"b"}}`)
		mounts := fmt.Appendf(nil, `[{"type":"bind","source":"./files/project/app.ini","read_only":%t}]`, readOnly)
		require.NoError(t, f.setProject(project.Service{Name: "web", Definition: project.Definition{"volumes": mounts}}))
		c := f.open()
		selector, err := rollout.ParseSelector("site=a")
		require.NoError(t, err)
		r := c.InEffect("shop")
		r.Selector = selector
		c.Rollouts["shop"] = rollout.Rollout{Target: r, Stable: r, Phase: rollout.Done}
		warningsFor := func(node, site string) []string {
			return c.FilesLeftOn(t.Context(), registry.Node{Name: node, Labels: registry.Labels{"site": site}})
		}

		require.Empty(t, warningsFor("n1", "a"), "it stays")
		require.Empty(t, warningsFor("n2", "c"), "it never ran there")
		warnings := warningsFor("n1", "b")
		if readOnly {
			require.Empty(t, warnings)
			continue
		}
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], "shop/web leaves n1, and anything that it has written to app.ini stays there")
	}
}

func TestForeseenLabelsOutlastARefresh(t *testing.T) {
	c := newFleet(t, 1).open()
	name := slices.Collect(maps.Keys(c.Nodes))[0]
	c.Foresee([]registry.Node{{Name: name, Labels: registry.Labels{"rack": "7"}}})
	require.NoError(t, c.Refresh(t.Context()))
	require.Equal(t, "7", c.Nodes[name].Labels["rack"])
	c.Foresee(nil)
	require.NoError(t, c.Refresh(t.Context()))
	require.Empty(t, c.Nodes[name].Labels["rack"])
}
