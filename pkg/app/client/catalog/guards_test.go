package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestPlaceRefusesWhatANodeCouldNotRun(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1","replica":true}`)
	f.put(layout.Nodes+"n2", `{"name":"n2"}`)
	f.put(layout.Live+"n1", `{"compose":9}`)
	require.ErrorContains(t, f.setProject(project.Service{Name: "web", RegistryAuth: "login"}), "needs the secret login")
}

func TestPlacingARevisionAgainChangesOnlyItsConsents(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	require.NoError(t, f.setProject(project.Service{Name: "db", Data: []string{"the volume data"}}))
	c := f.open()
	text, err := c.Document(t.Context(), "shop", c.InEffect("shop"))
	require.NoError(t, err)
	again, err := c.Place(t.Context(), c.Draft("shop", text))
	require.NoError(t, err)
	require.Equal(t, string(text), string(again.Text))
	config := c.Draft("base", file("/etc/motd", "hello"))
	_, err = c.Place(t.Context(), config)
	require.NoError(t, err)

	again.Consents.KeepFiles, config.Consents.KeepFiles = []string{"typo"}, []string{"typo"}
	_, err = c.Place(t.Context(), again)
	require.ErrorContains(t, err, `no service "typo"`)
	_, err = c.Place(t.Context(), config)
	require.ErrorContains(t, err, "are for Compose projects")
}

func TestWhichRevisionKnowsBestWhereTheDataIs(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	f.put(layout.Live+"n1", `{"compose":9}`)
	db := project.Placement{Name: "db", DataNode: project.DataNode{Node: "n1"}}
	// Each pair of revisions disagrees about one volume.
	var all []rollout.Revision
	for i, volumes := range [][2]string{{"1 or 2", "1 or 3"}, {"1 or 2", "2 or 3"}, {"1 or 3", "2 or 3"}} {
		dataNode := project.DataNode{Node: fmt.Sprint(i + 1)}
		m := project.Manifest{Compose: project.Format, Services: []project.Entry{{Placement: db}}, DataNodes: map[string]project.DataNode{volumes[0]: dataNode, volumes[1]: dataNode}}
		all = append(all, rollout.Revision{Number: i + 1, Digest: rollout.Digest(m.Encode()), Services: []project.Placement{db}})
		f.put(string(keys.Document("shop", all[i].Digest)), string(m.Encode()))
	}
	c, deletion, other := f.open(), rollout.Revision{Number: 4}, rollout.Revision{Services: []project.Placement{{Name: "web"}}}
	for name, test := range map[string]struct {
		rollout   rollout.Rollout
		later     []rollout.Revision
		winners   string
		unguarded bool
	}{
		"all were done":            {rollout: rollout.Rollout{Target: all[2]}, winners: "233"},
		"the last has not begun":   {rollout: rollout.Rollout{Target: all[1]}, winners: "233"},
		"the last was reverted":    {rollout: rollout.Rollout{Target: all[2], Stable: all[0], Phase: rollout.Reverted}, winners: "112"},
		"the second was reverted":  {rollout: rollout.Rollout{Target: all[2], History: rollout.History{Earlier: map[int]rollout.Phase{2: rollout.Reverted}}}, winners: "133"},
		"the group was deleted":    {rollout: rollout.Rollout{Target: deletion}, later: []rollout.Revision{deletion}, winners: "233"},
		"paused after db has run":  {rollout: rollout.Rollout{Target: all[2], Stable: all[1], Phase: rollout.Paused}, winners: "233"},
		"paused before db has run": {rollout: rollout.Rollout{Target: all[2], Stable: other, Phase: rollout.Paused}, winners: "233", unguarded: true},
	} {
		c.Groups["shop"], c.Rollouts["shop"] = rollout.Group{Revisions: append(all[:3:3], test.later...)}, test.rollout
		dataNodes, last, err := c.pastDataNodes(t.Context(), "shop")
		require.NoError(t, err, name)
		require.Equal(t, test.winners, dataNodes["1 or 2"].Node+dataNodes["1 or 3"].Node+dataNodes["2 or 3"].Node, name)
		require.Len(t, last, 1, name)
		require.Equal(t, test.unguarded, last[0].Unguarded, name)
	}
}

func TestAServiceLeavesNoFileOnANodeThatCannotBeAsked(t *testing.T) {
	for _, readOnly := range []bool{false, true} {
		f := newFleet(t, 0)
		f.put(layout.Nodes+"n1", `{"name":"n1","labels":{"site":"a"}}`)
		f.put(layout.Nodes+"n2", `{"name":"n2","labels":{"site":"b"}}`)
		mounts := fmt.Appendf(nil, `[{"type":"bind","source":"./files/project/app.ini","read_only":%t}]`, readOnly)
		require.NoError(t, f.setProject(project.Service{Name: "web", Definition: project.Definition{"volumes": mounts}}))
		c := f.open()
		before := c.InEffect("shop")
		text, err := c.Document(t.Context(), "shop", before)
		require.NoError(t, err)
		before.Selector, err = rollout.ParseSelector("site=a")
		require.NoError(t, err)
		c.Rollouts["shop"] = rollout.Rollout{Target: before, Stable: before, Phase: rollout.Done}
		d := c.Draft("shop", text)
		d.Selector = before.Selector
		require.NoError(t, c.CheckUnasked(t.Context(), d, []string{"n1"}), "it stays")
		d.Selector, err = rollout.ParseSelector("site=b")
		require.NoError(t, err)
		require.NoError(t, c.CheckUnasked(t.Context(), d, []string{"n2"}), "its node has answered")
		require.Equal(t, readOnly, c.CheckUnasked(t.Context(), d, []string{"n1"}) == nil)
		d.Consents.EmptyVolumes = []string{"web"}
		require.NoError(t, c.CheckUnasked(t.Context(), d, []string{"n1"}))
	}
}
