package engine

import (
	"context"
	"sync"

	"go.etcd.io/bbolt"
)

// reviewOldBinds reviews the containers of earlier releases. Their paths may be on a file server
// that hangs, so after a while the engine starts without waiting for the rest.
func (e *Engine) reviewOldBinds() {
	var reviews sync.WaitGroup
	for _, c := range e.List() {
		if !c.Record().BindsReviewed {
			reviews.Go(func() { e.reviewBinds(c, false) }) // not a task: Close must not wait for one that is stuck
		}
	}
	ctx, cancel := context.WithTimeout(e.ctx, healTime)
	go func() {
		reviews.Wait()
		cancel()
	}()
	<-ctx.Done()
}

// renewNeeds covers the containers that an earlier release has created or changed.
func (e *Engine) renewNeeds(tx *bbolt.Tx) error {
	for _, c := range e.List() {
		if err := putNeeds(tx, new(c.Record())); err != nil {
			return err
		}
	}
	return nil
}
