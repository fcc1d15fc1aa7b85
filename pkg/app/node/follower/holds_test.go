package follower

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheStoreEndsTheHoldOfAMove(t *testing.T) {
	store, l := storetest.Start(t).Client(), projectdir.Local{Root: t.TempDir(), Group: "shop"}
	put := func(key, value string) {
		_, err := store.Put(t.Context(), key, value)
		require.NoError(t, err)
	}
	assign := func(services ...project.Assigned) {
		text, err := json.Marshal(project.Assignment{Services: services})
		require.NoError(t, err)
		require.NoError(t, os.MkdirAll(filepath.Join(l.Root, project.AssignmentsDir), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(l.Root, project.AssignmentPath("shop")), text, 0o600))
	}
	isReleased := func(ctx context.Context) bool {
		require.NoError(t, l.SetHold(project.Hold{Services: []string{"db"}, Move: "ours"}))
		released, problem := Settle(ctx, l, store, "a", io.Discard)
		require.NoError(t, problem)
		require.Equal(t, released, !l.Hold().Has("db"))
		return released
	}
	on := func(number int, node string) rollout.Revision {
		return rollout.Revision{Number: number, Services: []project.Placement{{Name: "db", DataNode: project.DataNode{Node: node}}}}
	}
	before, after := on(1, "a"), on(2, "b")
	require.NoError(t, os.MkdirAll(l.Path(), 0o700))
	assign(project.Assigned{Name: "db"})
	put(layout.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{before}}))
	put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: before, Stable: before, Phase: rollout.Done}))

	put(string(transfer.Claims.At("shop")), `{"id": "ours"}`)
	require.False(t, isReleased(t.Context()), "the move may still be stored")
	put(string(transfer.Claims.At("shop")), `{"id": "the next"}`)
	require.True(t, isReleased(t.Context()), "it has failed")
	cutOff, cancel := context.WithCancel(t.Context())
	cancel()
	require.False(t, isReleased(cutOff), "there is no quorum")

	put(layout.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{before, after}}))
	require.False(t, isReleased(t.Context()), "it is stored, and its rollout has not begun")
	put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: after, Stable: before, Phase: rollout.Reverting}))
	require.True(t, isReleased(t.Context()), "it is reverted")
	put(layout.GroupRollouts+"shop", encode(rollout.Rollout{Target: after, Stable: before, Phase: rollout.Paused}))
	require.False(t, isReleased(t.Context()), "the other node has written")
	back := on(3, "a")
	back.Digest = "of a rollback"
	put(layout.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{before, after, back}}))
	require.False(t, isReleased(t.Context()), "the other node has yet to stop it")
	assign()
	require.True(t, isReleased(t.Context()), "the node has had its turn")
}
