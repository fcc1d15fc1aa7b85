package save

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheCostOfABackupIsThatOfItsHourlySteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &backup{repo: &repository.Repository{Settings: &project.Backup{}, Owner: transfer.Owner{Group: "shop", Service: "db"}}, limit: limit{time.Hour, operation.ErrStopped}}
		work := func(d time.Duration) {
			b.step(t.Context(), func(context.Context) error {
				time.Sleep(d)
				return nil
			})
		}
		work(10 * time.Minute) // the queue
		stop := timeSaving([]*backup{b})
		work(7 * time.Minute)
		time.Sleep(time.Hour) // the other services
		stop()
		work(10 * time.Minute) // the trial
		b.taken.took, b.saved.Snapshot = 4*time.Minute, time.Now()

		var r runs.Record
		b.noteWithCost(&r)
		require.Zero(t, r.Cost, "a first upload")
		b.earlier = []transfer.Snapshot{{Group: "shop", Tags: []string{"db"}}}
		b.noteWithCost(&r)
		require.Equal(t, runs.Cost{Time: 3 * time.Minute}, r.Cost)

		b.saved, b.capture.stops, b.saving, b.failure = runs.Saved{}, true, time.Hour, errors.New("it was killed")
		b.noteWithCost(&r)
		require.Equal(t, runs.Cost{Stops: true, Time: 3 * time.Minute}, r.Cost)
	})
}
