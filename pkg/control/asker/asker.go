// Package asker is a node's side of the permit: it puts a request into the node's status, and waits for the coordinator's response.
// noded has one Asker, which the updater, `nodectl reboot` and the agent of Kubernetes share. The package uses no files.
// See docs/adr/0260-one-permit.md.
package asker

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

const (
	// Timeout is how long Ask waits for a response. It outlasts the election of another coordinator.
	Timeout = 12 * time.Second
	// Lapse is how long a grant lasts after its last Ask or Renew, so that a caller which has died holds up nobody.
	Lapse = 5 * time.Minute
	// waitLapse is the same for a wait. Under FleetLock, an updater asks only every five minutes or so.
	waitLapse = 3 * Lapse
)

const silence = "for the cluster's coordinator, which does not respond"

// IsSilence reports whether a refusal only says that no response has come: the store has no quorum or is full, or no coordinator runs.
func IsSilence(r *permit.Refusal) bool { return r != nil && r.Reason == silence }

// An Asker has at most one request at a time. It is safe for concurrent use.
type Asker struct {
	Store *clientv3.Client
	Node  string
	// Publish puts a request into the node's status. The zero value removes it. Publish must not block.
	Publish func(permit.Request)
	// Migration names a migration that runs on the node, as in "the migration of shop/db", or returns "".
	Migration func(context.Context) string
	// Report shows a problem of the node, until it is called with the same topic and nil. It must not block.
	Report func(topic string, problem error)

	mu      sync.Mutex
	request permit.Request // that is published
	callers map[permit.Purpose]*caller
}

// A caller holds the permit, or waits for it.
type caller struct {
	lapse        *time.Timer
	refusedSince time.Time
}

// Ask returns nil if the node may be disrupted now. Each call is judged afresh. A grant lasts until Return, or for Lapse.
// A refusal also ends an earlier grant, so it needs no Return.
func (a *Asker) Ask(ctx context.Context, purpose permit.Purpose, isRepair bool) *permit.Refusal {
	request := permit.Request{ID: rand.Text(), Purpose: purpose, IsRepair: isRepair}
	refusal := askLocally(request, a.Node, a.Migration(ctx))
	if refusal == nil {
		refusal = a.publish(request)
	}
	if refusal == nil {
		refusal = a.await(ctx, request)
	}
	return a.conclude(request, refusal)
}

// askLocally is the part of Ask that needs no store.
func askLocally(request permit.Request, node, migration string) *permit.Refusal {
	if migration == "" {
		return nil
	}
	running := permit.Disruption{Node: node, Project: migration, What: migration}
	return permit.Facts{}.With(running).Ask(request.Disruption(node))
}

// publish refuses while another purpose has the node's request. Only an operator's reboot takes over, from the updater's.
func (a *Asker) publish(request permit.Request) *permit.Refusal {
	a.mu.Lock()
	defer a.mu.Unlock()
	isFree := a.request.ID == "" || a.request.Purpose == request.Purpose
	takesOver := request.Purpose == permit.Reboot && a.request.Purpose == permit.Update
	if !isFree && !takesOver {
		return a.taken()
	}
	a.renew(request.Purpose) // the timer of an earlier grant must not withdraw this request
	a.request = request
	a.Publish(request)
	return nil
}

func (a *Asker) taken() *permit.Refusal {
	return &permit.Refusal{Reason: "for " + a.request.Disruption(a.Node).What, Passes: true}
}

// await returns the coordinator's response. A stale read will do, because no earlier record has the request's ID.
func (a *Asker) await(ctx context.Context, request permit.Request) *permit.Refusal {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	key := keys.Permits.At(a.Node)
	for {
		if a.hasPreviousCoordinator(ctx) {
			return nil
		}
		record, err := key.Read(ctx, a.Store, keyspace.Stale())
		if err == nil && record.Value.Request.ID == request.ID {
			return record.Value.Refusal
		}
		if err == nil {
			err = mirror.Await(ctx, a.Store, record.ReadAt, string(key))
		}
		if err != nil && !clock.Sleep(ctx, time.Second) {
			return &permit.Refusal{Reason: silence}
		}
	}
}

// conclude withdraws a request that was refused, so that a node which waits holds up no other.
func (a *Asker) conclude(request permit.Request, refusal *permit.Refusal) *permit.Refusal {
	a.mu.Lock()
	defer a.mu.Unlock()
	wasTakenOver := a.request.ID != "" && a.request.Purpose != request.Purpose
	if wasTakenOver && (refusal == nil || IsSilence(refusal)) {
		refusal = a.taken()
	}
	c := a.renew(request.Purpose)
	if refusal == nil {
		c.refusedSince = time.Time{}
		a.Report(topic(request.Purpose), nil)
		return nil
	}
	a.withdraw(request.Purpose)
	c.lapse.Reset(waitLapse)
	if c.refusedSince.IsZero() {
		c.refusedSince = time.Now()
	}
	if time.Since(c.refusedSince) >= permit.LongWait {
		a.Report(topic(request.Purpose), a.longWait(request, refusal))
	}
	return refusal
}

func topic(purpose permit.Purpose) string { return "permit for " + string(purpose) }

func (a *Asker) longWait(request permit.Request, refusal *permit.Refusal) finding.Finding {
	f := finding.Finding{Cause: request.Disruption(a.Node).What + " " + refusal.Error()}
	switch request.Purpose {
	case permit.Update:
		f.Remedy = finding.Advise("to reboot all the same, run %s", finding.OnNode("updatectl", "reboot", "--force"))
	case permit.Reboot:
		f.Remedy = finding.Advise("to reboot all the same, run %s", finding.Nodectl("reboot", "--force", a.Node))
	}
	return f
}

// Renew keeps a grant for another Lapse, without a new judgement. It is for a disruption that has begun.
func (a *Asker) Renew(purpose permit.Purpose) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.renew(purpose)
}

func (a *Asker) renew(purpose permit.Purpose) *caller {
	if c := a.callers[purpose]; c != nil {
		c.lapse.Reset(Lapse)
		return c
	}
	if a.callers == nil {
		a.callers = map[permit.Purpose]*caller{}
	}
	a.callers[purpose] = &caller{lapse: time.AfterFunc(Lapse, func() { a.Return(purpose) })}
	return a.callers[purpose]
}

// Return gives a grant back, or ends a wait. It does nothing if the purpose has neither.
func (a *Asker) Return(purpose permit.Purpose) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.callers[purpose]; c != nil {
		c.lapse.Stop()
		delete(a.callers, purpose)
		a.withdraw(purpose)
		a.Report(topic(purpose), nil)
	}
}

func (a *Asker) withdraw(purpose permit.Purpose) {
	if a.request.Purpose == purpose {
		a.request = permit.Request{}
		a.Publish(a.request)
	}
}
