package agent

import (
	"context"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// placesInterval is how soon the store has a record that a boot or a repair has changed. A turn publishes its own.
const placesInterval = 30 * time.Second

var placesLock sync.Mutex

func placesOf(env *Env) follower.RecordSync {
	return follower.RecordSync{Root: string(env.Root), Node: env.Name, Store: env.Store, Log: env.Log, Lock: &placesLock}
}

// runPlaces keeps the records of data on the node and in the store the same.
func runPlaces(ctx context.Context, env *Env) error {
	var following sync.WaitGroup
	defer following.Wait()
	changes := newCell(0)
	following.Go(func() {
		followRecords(ctx, env, layout.Owed, func(map[string]datarecord.Group) { changes.update(func(count int) int { return count + 1 }) })
	})
	for {
		_, changed := changes.get()
		brief, cancel := context.WithTimeout(ctx, callTimeout)
		if err := placesOf(env).Sync(brief); err != nil {
			env.Log.WithError(err).Debug("not exchanging the records of data")
		}
		cancel()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-cadence.Next(placesInterval):
		}
	}
}
