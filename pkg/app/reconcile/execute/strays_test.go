package execute_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

func (n *node) FillMounts(_ context.Context, c *state.Container, from state.Succession) ([]string, error) {
	if n.unmounted[c.Service] == "" {
		return nil, nil
	}
	n.check(!c.HasStarted, "%s is filled after its start", c.Name)
	n.fills++
	return from.Fills, nil
}

func (n *node) NewDatabase(_ context.Context, c *state.Container, _ state.Succession) (string, error) {
	return n.strayDatabases[c.Service], nil
}

func TestAnUpgradeThatBeginsADatabaseBesideItsVolumeFails(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	u.strayDatabases = map[string]string{"proxy": "/unchanged.db"}
	require.NoError(t, u.try(t.Context()))
	v, err := u.executor().Check(t.Context(), u.trial)
	require.NoError(t, err)
	require.Empty(t, v.Problem)

	u.strayDatabases["app"] = "/app/shop.db"
	v, err = u.executor().Check(t.Context(), u.trial)
	require.NoError(t, err)
	require.True(t, v.Final)
	require.Contains(t, v.Problem, "service app has begun the database /app/shop.db beside its data")
}

func TestNoWorkerFetchesWorkForADatabaseBesideTheData(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[proxy].version = 2, 2 })
	u.workers, u.strayDatabases = []string{"proxy"}, map[string]string{"app": "/app/shop.db"}
	require.ErrorContains(t, u.try(t.Context()), "service app has begun the database /app/shop.db")
	require.Empty(t, u.where(func(b *box) bool { return b.Service == "proxy" && b.runs() && !b.isCutOff }))
}

func TestANewMountIsFilledOnceBeforeItsFirstStart(t *testing.T) {
	s := newStory(t)
	s.unmounted = map[string]string{"app": "/strays/app"}
	old := s.of("app")[0]
	old.Mounts, old.Targets, s.owed[app] = nil, nil, "" // it has had no mount
	delete(s.record.Data, "app")
	_, request := s.next(app, func(d *definition) { d.source = "uploads" })
	for range 2 { // the second time without its container, as after a prune
		require.NoError(t, s.try(t.Context(), request))
		s.delete(s.of("app")[0])
	}
	require.Equal(t, 1, s.fills)
	require.Len(t, s.record.Unreported, 1)
	require.Contains(t, s.record.Unreported[0], "service app has the files of its old container")
}
