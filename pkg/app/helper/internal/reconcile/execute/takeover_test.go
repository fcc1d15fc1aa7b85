package execute_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARestoreTakesOverFromAWayBackThatIsStuck(t *testing.T) {
	u := newUpgrade(t, sickDatabase)
	place := u.of("db")[0].Mounts[0]
	u.snapshots[db] = []snapshot{{data: new(*u.disk[place.Location]), version: u.assigned.file[db].version}}
	require.Error(t, u.try(t.Context()))
	u.hasNoBackup = true
	require.ErrorAs(t, u.end(t.Context(), false, spec.Revert), new(execute.WayBackError))
	failed := *u.disk[place.Location]

	u.revisions++
	next := revision{file: u.assigned.file, number: u.revisions}
	next.consents[db] = project.Consent{Arriving: true, Revision: next.number}
	request := u.request(next, spec.Trial, u.assigned.file)
	for i, s := range request.Services { // a restore runs no migration
		request.Services[i].Changed = s.Changed && !s.Once
	}
	require.NoError(t, u.preview(request).Refusal())
	_, err := u.executor().Converge(t.Context(), request)
	require.ErrorContains(t, err, "'appctl restore -p shop' takes over", "nothing is staged yet")

	from, _ := u.stage(db, place, next.number)
	u.restoring = &restoring{strconv.Itoa(next.number), db, from.data}
	u.hasNoBackup = false // for the data of the other services
	_, err = u.executor().Converge(t.Context(), request)
	require.NoError(t, err)
	require.Same(t, from.data, u.disk[place.Location])
	require.Equal(t, failed, *u.disk["aside"+strconv.Itoa(next.number)])
	require.Nil(t, u.sealed)
	require.False(t, u.isClosed)
	require.True(t, u.of("db")[0].runs())
	require.True(t, u.of("app")[0].runs())
}
