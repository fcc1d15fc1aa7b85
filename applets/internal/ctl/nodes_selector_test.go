package ctl

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestASelectorKnowsTheLabelsThatEveryNodeHas(t *testing.T) {
	entries := []registry.Entry{{Node: registry.Node{Name: "node1", Replica: true}}, {Node: registry.Node{Name: "node2"}}}
	for _, text := range []string{"corebox.io/name!=node2", "corebox.io/name=node1", "corebox.io/role=manager"} {
		selector, err := rollout.ParseSelector(text)
		require.NoError(t, err)
		chosen, err := ChooseNodes(entries, selector, nil)
		require.NoError(t, err)
		require.Equal(t, []registry.Node{entries[0].Node}, chosen, text)
	}
}
