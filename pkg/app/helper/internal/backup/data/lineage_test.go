package data

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/rehearsal"
)

func TestAServerThatHasJustBootedKeepsItsLastSnapshot(t *testing.T) {
	now, owner := time.Now(), transfer.Owner{Cluster: "old", Group: "shop", Service: "db"}
	var all []transfer.Snapshot
	for _, age := range []time.Duration{50 * time.Hour, 26 * time.Hour, time.Second} {
		all = append(all, transfer.Snapshot{ID: age.String(), Group: "shop", Time: now.Add(-age), Tags: []string{"db", "cluster=old"}})
	}
	require.Equal(t, all[1:2], bequest(owner, all, time.Time{}, now, time.Minute))
	require.Empty(t, bequest(owner, all, time.Time{}, now, time.Hour))
	require.Equal(t, all[:2], bequest(owner, all, now.Add(-time.Hour), now, 1000*time.Hour))
}

func TestARehearsalOnlyReadsItsBackups(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+rehearsal.File), 0o755))
	require.NoError(t, rehearsal.Mark{}.Save(root))
	r := &repository{operation: &operation{Node: Node{Root: root}}}
	for _, args := range [][]string{{"init"}, {"unlock"}, {"cat", "config"}, {"backup", "--no-lock"}, {"forget", "--no-lock"}, {"tag"}, {"prune"}} {
		require.ErrorIs(t, r.runOnce(t.Context(), run{args: args}), rehearsal.ErrReadOnly, args)
	}
	s := &session{Node: Node{Root: root}}
	reply, isOff, err := s.inRehearsal(transfer.Request{Verb: transfer.BackUp, Names: []string{"db"}, Backup: transfer.Backup{By: transfer.ByDeploy}})
	require.NoError(t, err)
	require.True(t, isOff)
	require.Contains(t, reply.Skipped["db"], "rehearsal", "an upgrade can be rehearsed too")
}
