package v3api

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/server"
)

func TestHeartbeatsShareRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h heartbeats
		var mu sync.Mutex
		var sizes []int
		echo := func(ids []int64) ([]int64, error) {
			mu.Lock()
			defer mu.Unlock()
			sizes = append(sizes, len(ids))
			return ids, nil
		}
		var clients sync.WaitGroup
		beat := func(id int64, after time.Duration) {
			clients.Go(func() {
				time.Sleep(after)
				began := time.Now()
				batch, first := h.add([]int64{id, -id}, echo)
				<-batch.done
				if got := batch.ttls[first : first+2]; got[0] != id || got[1] != -id {
					t.Errorf("lease %d got the results of %v", id, got)
				}
				if waited := time.Since(began); waited > heartbeatInterval || after == 0 && waited > 0 {
					t.Errorf("lease %d waited %v", id, waited)
				}
			})
		}
		beat(1, 0)
		for id := range int64(600) {
			beat(2+id, time.Millisecond)
		}
		clients.Wait()
		if slices.Sort(sizes); !slices.Equal(sizes, []int{2, 1200 - server.MaxRenewals, server.MaxRenewals}) {
			t.Errorf("the batches had %v leases", sizes)
		}
	})
}
