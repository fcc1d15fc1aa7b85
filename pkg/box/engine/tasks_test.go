package engine

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCloseWaitsForTheTasksOfTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks taskGroup
		first, second := make(chan struct{}), make(chan struct{})
		tasks.Go(func() {
			<-first
			tasks.Go(func() { <-second })
		})
		closed := make(chan bool, 1)
		go func() {
			tasks.Close()
			closed <- true
		}()
		for _, release := range []chan struct{}{first, second} {
			synctest.Wait()
			require.Empty(t, closed)
			close(release)
		}
		<-closed
	})
}

func TestNoTaskRunsAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks taskGroup
		tasks.Close()
		tasks.Go(func() { t.Error("a task ran on a closed engine") })
		synctest.Wait()
	})
}
