package data

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheDefaultKeepsTheLast48Hours(t *testing.T) {
	forget := func(stored string, own map[string]int) string {
		var setting project.ClusterBackup
		require.NoError(t, json.Unmarshal([]byte(`{"keep": `+stored+`}`), &setting))
		db := project.Service{Name: "db", Data: []string{"/srv/db"}, Definition: project.NewDefinition(map[string]json.RawMessage{
			"volumes": json.RawMessage(`[{"type": "bind", "source": "/srv/db", "target": "/data"}]`),
		})}
		inherited := project.Inherit("shop", []project.Service{db.WithBackupOptions(project.BackupOptions{Keep: own})}, &setting)[0].Inherited

		r, e, _ := newRepository(t)
		r.Keep, r.KeepWithin = inherited.Keep, inherited.KeepWithin
		b := &backup{repository: r, task: withEmptyStore(), shared: dueForExpiry(), earlier: e.snapshots, snapshot: snapshotOf("new", 10, transfer.ByTag+transfer.BySchedule)}
		require.NoError(t, b.findExpired(t.Context()))
		return e.commands[0]
	}
	const of070 = `{"daily": 7, "monthly": 6, "weekly": 4}`
	require.Contains(t, forget(of070, nil), "--keep-daily=7 --keep-monthly=6 --keep-weekly=4 --keep-within=48h")
	require.NotContains(t, forget(`{"last": 2}`, nil), "--keep-within")
	require.NotContains(t, forget(of070, map[string]int{"last": 2}), "--keep-within")
}
