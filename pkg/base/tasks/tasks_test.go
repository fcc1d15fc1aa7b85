package tasks

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCloseWaitsForTheTasksOfTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks Group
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
		var tasks Group
		tasks.Close()
		tasks.Go(func() { t.Error("a task ran after Close") })
		synctest.Wait()
	})
}
