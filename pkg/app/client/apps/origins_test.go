package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestACopyKnowsItsOriginUntilItIsRemoved(t *testing.T) {
	c := newShop(t)
	c.put(layout.Nodes+"n2", encode(registry.Node{Name: "n2", MachineID: "n2"}))
	originOf := func(name string) string {
		groups, err := catalog.Open(t.Context(), c.store, nil)
		require.NoError(t, err)
		return groups.OriginOf(t.Context(), name)
	}
	c.succeed(firstCopy(func(*file) {}))
	require.Equal(t, "shop", originOf("staging"))
	require.Empty(t, originOf("shop"))

	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.Stop})))
	require.Equal(t, "shop", originOf("staging"))

	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.Remove})))
	require.Empty(t, originOf("staging"))

	again := firstCopy(func(*file) {})
	c.succeed(again)
	c.succeed(command{Intent: plan.Intent{Verb: plan.Rename, Application: "staging", NewName: "trial", Yes: true}, file: again.file, isNodectl: true})
	require.Equal(t, "shop", originOf("trial"))
}
