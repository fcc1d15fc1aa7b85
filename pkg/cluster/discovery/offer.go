//go:build !client

package discovery

import (
	"context"
	"errors"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// ordersPatience is how long a starting node waits to hear whether it was drained, or a service has moved away.
const ordersPatience = 10 * time.Second

// offerServices gives the node's proxy the node's own services, also if the store never responds.
func (d *daemon) offerServices(ctx context.Context) {
	waiting, cancel := context.WithTimeout(ctx, ordersPatience)
	defer cancel()
	for !d.knowsItsOrders() && waiting.Err() == nil {
		clock.Sleep(waiting, 100*time.Millisecond)
	}
	d.drains.mu.Lock()
	d.drains.isOverdue = !d.drains.known
	d.drains.mu.Unlock()
	d.board.touch()
	if d.Offer == nil {
		return
	}
	d.Offer(d.registrar.Serving)
	<-ctx.Done()
	d.Offer(nil)
}

func (d *daemon) knowsItsOrders() bool {
	d.drains.mu.Lock()
	knowsDrain := d.drains.known
	d.drains.mu.Unlock()
	d.barred.mu.Lock()
	defer d.barred.mu.Unlock()
	return knowsDrain && d.barred.revision > 0
}

// whyLocksWait returns nil unless the node has reached no quorum since noded started.
func (d *daemon) whyLocksWait() error {
	d.drains.mu.Lock()
	defer d.drains.mu.Unlock()
	if !d.drains.isOverdue {
		return nil
	}
	return errors.New("cannot take the lock without a quorum of the store, so its units wait")
}
