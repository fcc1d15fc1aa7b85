package engine

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestARestartGetsItsTurnOnlyWhileATrialSleeps(t *testing.T) {
	observer := observe.Observer{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}}
	trial, restart := &Engine{Observer: observer}, &Engine{Observer: observer}
	ended, end := context.WithCancel(t.Context())
	end()
	unlock, err := trial.LockSteps(t.Context())
	require.NoError(t, err)
	defer unlock()
	_, err = restart.LockSteps(ended)
	require.Error(t, err)

	sleep, wake := context.WithTimeout(t.Context(), 5*time.Second)
	result := make(chan error)
	go func() {
		unlock, err := restart.LockSteps(sleep)
		if err == nil {
			unlock()
		}
		wake()
		result <- err
	}()
	trial.Sleep(sleep, time.Minute)
	require.NoError(t, <-result)
	_, err = restart.LockSteps(ended)
	require.Error(t, err)
}
