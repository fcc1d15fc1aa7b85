package coordinator

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestPaidDebtsAndTheRecordsOfRemovedNodesAreDeleted(t *testing.T) {
	const debt, paid = `{"loss":"x","places":[{"name":"data","state":"owed"}]}`, `{"loss":"x"}`
	f := newFleet(t)
	f.put(layout.Nodes+"member", `{"name":"member"}`)
	f.put(layout.Owed+"shop", `{"db":`+debt+`,"files":`+debt+`}`)
	f.put(layout.Owed+"blog", `{"db":`+debt+`}`)
	f.put(layout.Places+"member", `{"shop":{"db":`+paid+`,"files":`+debt+`},"blog":{"db":`+paid+`}}`)
	f.put(layout.Places+"lost", "{}")
	f.put(layout.Places+"removed", "{}")

	c := f.coordinator(t.Context())
	c.Rollouts["wiki"] = rollout.Rollout{Stable: rollout.Revision{Services: []project.Placement{{Name: "db", DataNode: project.DataNode{Node: "lost"}}}}}
	c.Put(layout.Specs+"wiki", []byte("{}"), 1, false)
	require.True(t, f.commit(c, c.sweep()))

	after := f.open()
	require.Equal(t, []string{"shop"}, slices.Collect(maps.Keys(after.Debts)))
	require.Equal(t, []string{"files"}, slices.Collect(maps.Keys(after.Debts["shop"])))
	require.ElementsMatch(t, []string{"member", "lost"}, slices.Collect(maps.Keys(after.Places)))
}
