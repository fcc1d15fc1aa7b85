package execute_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file tests the verdict of a transaction on services that start together, and on replicas.

const skippedMigration = "has exited with code 3 after it had changed the data"

func TestACrashedMigrationIsFoundIfTheNextRunWritesToItsFiles(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw = 2, stumbles })
	u.crashWrites, u.rewritesAfter, u.trial.Services[migrate].Changed = true, time.Second, false
	u.unchecked, u.workers = []string{"app"}, []string{"app"}
	require.ErrorContains(t, u.try(t.Context()), skippedMigration)
}

func TestAHealthyDatabaseExcusesNoCrash(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version, f[app].version, f[app].flaw = 2, 2, stumbles })
	u.crashWrites, u.trial.Services[migrate].Changed = true, false
	u.trial.Services[app].Dependencies = []spec.Dependency{{Name: "db", Condition: "service_healthy", Required: true}}
	require.ErrorContains(t, u.try(t.Context()), skippedMigration)
}

func TestADatabaseThatIsStartingExcusesACrash(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[db].version, f[app].version, f[app].flaw = 2, 2, stumbles })
	u.crashWrites = true // and the migration waits for the database's health
	require.NoError(t, u.try(t.Context()))
}

func TestServersThatHavePassedExcuseNoCrashOfAWorker(t *testing.T) {
	s := newStoryOn(t, secondDisk)
	u := s.upgrade(func(f *file) { f[app].version, f[proxy].version, f[proxy].flaw = 2, 2, stumbles })
	u.crashWrites, u.workers, u.trial.Services[migrate].Changed, u.sleepTime = true, []string{"proxy"}, false, time.Second
	require.ErrorContains(t, u.try(t.Context()), "service proxy "+skippedMigration)
}

func TestAWorkerWithAPortForMetricsIsHeldBackToo(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw, f[proxy].version = 2, sick, 2 })
	u.unchecked, u.trial.Services[proxy].Image = []string{"app"}, u.trial.Services[app].Image
	require.ErrorContains(t, u.try(t.Context()), "service app has not opened its port")
	require.Empty(t, u.where(func(b *box) bool { return b.Service == "proxy" && b.runs() && !b.isCutOff }))
}

func TestOneReplicaMigratesAlone(t *testing.T) {
	s := newStoryOn(t, secondDisk)
	s.mustDeploy(web, func(d *definition) { d.replicas = 3 })
	u := s.upgrade(func(f *file) { f[db].setting, f[web].version = 1, 2 })
	require.NoError(t, u.try(t.Context()))
	replicas := u.of("web")
	slices.SortFunc(replicas, func(a, b *box) int { return a.start - b.start })
	require.Len(t, replicas, 3)
	require.GreaterOrEqual(t, replicas[1].StartedAt.Sub(replicas[0].StartedAt), conversion)
}

func TestAReplicaMayWaitForItsPeers(t *testing.T) {
	s := newStoryOn(t, secondDisk)
	s.mustDeploy(web, func(d *definition) { d.replicas = 3 })
	u, began := s.upgrade(func(f *file) { f[db].setting, f[web].version = 1, 2 }), s.now
	u.isBlocked = func(b *box) bool {
		return b.Service == "web" && len(u.where(func(peer *box) bool { return peer.Service == "web" && peer.runs() })) < 2
	}
	require.NoError(t, u.try(t.Context()))
	require.Less(t, u.now.Sub(began), timeout/2)
}

func TestOnlyTheLeaderHasToOpenItsPort(t *testing.T) {
	for _, leader := range []string{"1", "2"} {
		s := newStoryOn(t, secondDisk)
		s.mustDeploy(web, func(d *definition) { d.replicas = 2 })
		s.unchecked = []string{"web"}
		s.isFollower = func(b *box) bool { return b.Service == "web" && b.Number != leader }
		s.mustDeploy(web, func(d *definition) { d.setting = 1 })
		require.NoError(t, s.upgrade(func(f *file) { f[db].setting, f[web].version = 1, 2 }).try(t.Context()))
	}
}

// newClientUpgrade changes the database, and a service without a port that starts beside it.
func newClientUpgrade(t *testing.T) upgrade {
	u := newUpgrade(t, func(f *file) { f[db].version, f[app].version = 2, 2 })
	u.unchecked, u.workers, u.sleepTime = []string{"app"}, []string{"app"}, time.Second
	u.trial.Services[migrate].Changed = false
	u.trial.Services[app].Dependencies = []spec.Dependency{{Name: "db", Required: true}}
	u.trial.Services[proxy].Dependencies = []spec.Dependency{{Name: "app", Required: true}} // so it is not held back
	return u
}

func TestToWaitForADatabaseIsNoRest(t *testing.T) {
	u := newClientUpgrade(t)
	require.NoError(t, u.try(t.Context()))
	require.GreaterOrEqual(t, u.now.Sub(u.of("db")[0].workEnds), 3*time.Second)
}

func TestAMigrationInAChangedDatabaseIsNoRest(t *testing.T) {
	const migration = 2 * time.Minute
	u := newClientUpgrade(t)
	u.activity = func(b *box) state.Activity {
		if b.Service != "db" || b.format() != 2 {
			return state.Activity{}
		}
		return state.Activity{Bytes: uint64(min(u.now.Sub(b.StartedAt), migration).Seconds()) << 20}
	}
	require.NoError(t, u.try(t.Context()))
	require.Greater(t, u.now.Sub(u.of("db")[0].StartedAt), migration)
}

func TestAServerThatLogsWhileItWaitsGetsTheMigrationOfItsWorker(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[proxy].version = 2, 2 })
	u.workers, u.isLogging = []string{"proxy"}, true
	u.isBlocked = func(b *box) bool {
		return b.Service == "app" && b.format() == 2 && !slices.ContainsFunc(u.of("proxy"), func(w *box) bool { return w.format() == 2 })
	}
	require.NoError(t, u.try(t.Context()))
}

func TestAnOldContainerThatCannotBeRemovedHoldsUpNoBootAndNeverComesBack(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	require.NoError(t, u.try(t.Context()))
	u.keepsRetired = true
	u.cutPower()
	require.NoError(t, u.end(t.Context(), true, spec.Boot))
	require.True(t, u.of("db")[0].runs())

	u.assigned = u.next
	before, failed := u.ids(), u.upgrade(sickDatabase)
	require.Error(t, failed.try(t.Context()))
	require.NoError(t, failed.end(t.Context(), false, spec.Revert))
	require.Equal(t, before, u.ids())

	u.keepsRetired = false
	require.NoError(t, failed.end(t.Context(), false, spec.Boot))
	require.Empty(t, u.retired)
}

// A brokenIndexer cannot rebuild an index of the service db.
type brokenIndexer struct{}

func (brokenIndexer) Expect(context.Context, *state.Container, bool) error { return nil }
func (brokenIndexer) IsDue(service string) bool                            { return service == "db" }

func (brokenIndexer) Rebuild(context.Context, *state.Container) error {
	return errors.New("has duplicate keys")
}

// A yieldingNode lets real time pass too, for the goroutine of a rebuild.
type yieldingNode struct{ *node }

func (n yieldingNode) Sleep(ctx context.Context, d time.Duration) {
	time.Sleep(20 * time.Millisecond)
	n.node.Sleep(ctx, d)
}

func TestOnlyANewImageOfTheDatabaseFailsForItsIndexes(t *testing.T) {
	for _, version := range []int{1, 2} {
		u := newUpgrade(t, func(f *file) { f[db].version, f[db].setting, f[app].version = version, 1, 2 })
		executor := u.executor()
		executor.Host, executor.Indexer, u.mayMigrate = yieldingNode{u.node}, brokenIndexer{}, true
		_, err := executor.Converge(t.Context(), u.trial)
		if version == 1 {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "has duplicate keys")
		}
	}
}
