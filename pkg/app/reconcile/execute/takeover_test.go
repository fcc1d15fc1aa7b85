package execute_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// newTakeover has a way back that is stuck, and the request of a restore that is not staged yet.
func newTakeover(t *testing.T) (u upgrade, place spec.MountedPlace, request spec.Request) {
	u = newUpgrade(t, sickDatabase)
	place = u.of("db")[0].Mounts[0]
	u.snapshots[db] = []snapshot{{data: new(*u.disk[place.Location]), version: u.assigned.file[db].version}}
	require.Error(t, u.try(t.Context()))
	u.hasNoBackup = true
	require.ErrorAs(t, u.end(t.Context(), false, spec.Revert), new(execute.WayBackError))

	u.revisions++
	next := revision{file: u.assigned.file, number: u.revisions}
	next.consents[db] = project.Consent{Arriving: true, Revision: next.number}
	request = u.request(next, spec.Trial, u.assigned.file)
	for i, s := range request.Services { // a restore runs no migration
		request.Services[i].Changed = s.Changed && !s.Once
	}
	return u, place, request
}

func TestARestoreTakesOverFromAWayBackThatIsStuck(t *testing.T) {
	u, place, request := newTakeover(t)
	failed := *u.disk[place.Location]
	require.NoError(t, u.preview(request).Refusal())
	_, err := u.executor().Converge(t.Context(), request)
	require.ErrorContains(t, err, "'appctl restore -p shop' takes over", "nothing is staged yet")

	from, _ := u.stage(db, place, u.revisions)
	u.restoring = &restoring{strconv.Itoa(u.revisions), db, from.data}
	u.hasNoBackup = false // for the data of the other services
	_, err = u.executor().Converge(t.Context(), request)
	require.NoError(t, err)
	require.Same(t, from.data, u.disk[place.Location])
	require.Equal(t, failed, *u.disk["aside"+strconv.Itoa(u.revisions)])
	require.Nil(t, u.sealed)
	require.False(t, u.isClosed)
	require.True(t, u.of("db")[0].runs())
	require.True(t, u.of("app")[0].runs())
}

func TestAnInterruptedTakeoverDoesNotSayThatTheDataIsBack(t *testing.T) {
	u, place, request := newTakeover(t)
	u.stage(db, place, u.revisions)
	u.hasNoBackup = false
	u.onDiscard = func() error {
		u.hasCrashed = true
		return errCrashed
	}
	_, err := u.executor().Converge(t.Context(), request)
	require.Error(t, err)
	outcome := u.record.Transaction.Outcome()
	require.Contains(t, outcome, place.Path+`" has not gone back`)
	require.NotContains(t, outcome, "no acknowledged write is lost")
}
