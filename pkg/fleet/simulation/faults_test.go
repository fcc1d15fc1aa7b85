//go:build !client

package simulation

import (
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// This file has what happens to a fleet. Each fault ends by itself, and begins with the fleet's lock.

func (n *node) losePower(d time.Duration) {
	if n.boot == nil {
		return
	}
	n.note(fmt.Sprint("FAULT: loses its power for ", d))
	n.isLost, n.lastFault = true, time.Now()
	n.stop(d)
}

// suffer changes the node's connections for some time.
func (n *node) suffer(what string, d time.Duration, set func(isOn bool)) {
	n.note(fmt.Sprint("FAULT: ", what, " for ", d))
	apply := func(isOn bool) {
		set(isOn)
		n.lastFault = time.Now()
		n.connect()
	}
	apply(true)
	n.f.later(n.f.ctx, d, func() { apply(false) })
}

func (n *node) partition(d time.Duration) {
	n.suffer("is cut off", d, func(isOn bool) { n.isCut = isOn })
}

func (n *node) slowDown(by, d time.Duration) {
	n.suffer(fmt.Sprint("is slow by ", by), d, func(isOn bool) {
		if n.delay = 0; isOn {
			n.delay = by
		}
	})
}

// depose takes the lease from the leader of an election. The leader does not notice, and its requests arrive late.
func (f *fleet) depose(purpose string, d time.Duration) {
	key := f.store.Get(leaderKeyOf(purpose))
	if key == nil {
		return
	}
	n := f.byName[string(key.Value)]
	if !n.isReachable() {
		return
	}
	n.note(fmt.Sprint("FAULT: stalls", purpose, " for ", d))
	conn := n.conns[purpose]
	conn.Delay(2 * time.Second)
	f.later(f.ctx, d, func() {
		conn.Freeze()
		f.store.Expire(clientv3.LeaseID(key.Lease))
	})
	f.later(f.ctx, d+leaseTTL, n.connect)
}
