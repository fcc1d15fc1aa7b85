package overview

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAGlimpseSeesWhatTheCommandHasReadLast(t *testing.T) {
	var g Glimpse
	writer := storetest.Start(t).Client()
	store, err := local.Access{Endpoints: writer.Endpoints(), Interceptor: g.Interceptor()}.Dial()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Close()) })
	publish := func(findings ...finding.Finding) {
		text, err := json.Marshal(registry.Status{Compose: project.BaseAbility, Findings: findings})
		require.NoError(t, err)
		_, err = writer.Put(t.Context(), layout.Live+"n1", string(text))
		require.NoError(t, err)
	}
	seen := func() (subjects []string) {
		backups, updates := g.Neglect()
		for _, p := range append(backups, updates...) {
			subjects = append(subjects, p.plain().ID())
		}
		return subjects
	}
	with := func(severity finding.Severity, topic string) finding.Finding {
		f := finding.New(topic, "so it is")
		f.Severity = severity
		return f
	}

	publish(with(finding.Warning, "upgrade job"), with(finding.Problem, "backup shop/db"), with(finding.Pending, "backup shop/web"),
		with(finding.Problem, "job shop/report"), with(finding.Warning, "update check"), with(finding.Problem, "store backup"))
	require.Empty(t, seen(), "it reads nothing by itself")
	_, err = records.Snapshot(t.Context(), store, true)
	require.NoError(t, err)
	require.Equal(t, []string{"n1: backup shop/db", "n1: store backup", "n1: upgrade job"}, seen())

	publish(with(finding.Warning, "old release"))
	_, _, err = registry.List(t.Context(), store)
	require.NoError(t, err)
	_, err = store.Txn(t.Context()).Then(clientv3.OpGet(layout.Live, clientv3.WithPrefix(), clientv3.WithKeysOnly())).Commit()
	require.NoError(t, err)
	_, err = store.Get(t.Context(), layout.FormatKey)
	require.NoError(t, err)
	require.Equal(t, []string{"n1: old release"}, seen())
}
