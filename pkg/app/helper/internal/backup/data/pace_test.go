package data

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestTheCostOfABackupIsThatOfItsHourlySteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &backup{repository: &repository{Backup: &project.Backup{}, owner: transfer.Owner{Group: "shop", Service: "db"}}, limit: limit{time.Hour, errStopped}}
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

		b.saved, b.stops, b.saving, b.failure = runs.Saved{}, true, time.Hour, errors.New("it was killed")
		b.noteWithCost(&r)
		require.Equal(t, runs.Cost{Stops: true, Time: 3 * time.Minute}, r.Cost)
	})
}

func TestWhatABackupGivesWayTo(t *testing.T) {
	local := project.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(local.Path(), 0o700))
	o := &operation{Node: Node{Docker: silentCli{}}, local: local}
	synctest.Test(t, func(t *testing.T) {
		unlock, err := o.host(local).Lock(t.Context(), project.DataLock)
		require.NoError(t, err)
		require.Empty(t, o.waiter(t.Context(), true))
		done := make(chan error)
		go func() {
			unlock, err := o.LockData(t.Context(), local)
			if err == nil {
				unlock()
			}
			done <- err
		}()
		synctest.Wait()
		require.Equal(t, gaveWay("another command"), o.waiter(t.Context(), true))
		require.Empty(t, o.waiter(t.Context(), false), "somebody waits for that backup too")
		unlock()
		require.NoError(t, <-done)
		require.Empty(t, o.waiter(t.Context(), true))

		unlock, err = o.host(local).Lock(t.Context(), restoreLock)
		require.NoError(t, err)
		defer unlock()
		require.Equal(t, gaveWay("a restore"), o.waiter(t.Context(), false))
	})
}
