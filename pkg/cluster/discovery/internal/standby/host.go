package standby

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

const (
	systemdTimeout = 30 * time.Second
	inspectEvery   = 5 * time.Second
	// restOfConfig is how long a config that has changed a lock's file gets to write its units.
	restOfConfig = time.Second
)

const cannotStartYet = "cannot start"

// A report is what a host has found.
type report struct {
	ready   wish   // systemd has the drop-ins of this one, and none of its units runs without the lock
	unfit   string // for the node's claim
	problem error
	ofUnits bool
}

func (r report) prepared(w wish) bool {
	return r.ready.lock.SameWork(w.lock) && r.ready.removed == w.removed
}

// A host does a candidate's work with systemd, which must not delay the renewals.
type host struct {
	c    *candidate
	wake chan struct{}

	fitness  fitness
	restarts map[string]string // by unit, at the last inspection
	checked  atomic.Int64      // when a trial last asked, by System.Now

	mu   sync.Mutex
	last report
}

func newHost(c *candidate) *host { return &host{c: c, wake: make(chan struct{}, 1)} }

func (h *host) report() report {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

func (h *host) run(ctx context.Context) {
	for ctx.Err() == nil {
		before := h.report()
		now := h.inspect(ctx, before)
		h.mu.Lock()
		h.last = now
		h.mu.Unlock()
		if now.ready.differs(before.ready) || now.unfit != before.unfit {
			tasks.Wake(h.c.wake)
		}
		pause := inspectEvery
		if now.unfit == cannotStartYet {
			pause = time.Second // the node is repairing that
		}
		select {
		case <-ctx.Done():
		case <-h.wake:
		case <-cadence.Next(pause):
		}
	}
}

func (h *host) inspect(ctx context.Context, before report) report {
	w := h.c.wanted()
	if !before.prepared(w) {
		if err := h.prepare(ctx, w); err != nil {
			return report{ready: before.ready, problem: err}
		}
	}
	if !w.removed {
		h.killStrays()
	}
	now := report{ready: w}
	if err := h.startGuard(ctx); err != nil {
		now.unfit, now.problem = cannotStartYet, err
		return now
	}
	if err := fence.CheckAddresses(w.lock); err != nil {
		now.unfit, now.problem = lockqueue.CannotCarry, err
		return now
	}
	now.unfit, now.problem = h.watchUnits(ctx, w.lock)
	now.ofUnits = true
	return now
}

// prepare brings systemd in line with the lock's file.
func (h *host) prepare(ctx context.Context, w wish) error {
	if h.needsReload(w) {
		clock.Sleep(ctx, restOfConfig) // which also reloads
	}
	ctx, cancel := context.WithTimeout(ctx, 2*systemdTimeout)
	defer cancel()
	if h.needsReload(w) {
		if err := h.c.files.Reload(ctx); err != nil {
			return err
		}
	}
	if w.removed {
		return nil
	}
	if err := h.checkAddressesAreFree(ctx, w.lock); err != nil {
		return err
	}
	if h.c.files.Phase() != fence.Idle {
		return nil
	}
	return h.c.files.StopStrays(ctx, w.lock)
}

// checkAddressesAreFree keeps a mistyped address from cutting off a node of the cluster, or another lock.
func (h *host) checkAddressesAreFree(ctx context.Context, lock lockfile.Lock) error {
	if len(lock.Addresses) == 0 {
		return nil
	}
	queues, err := lockqueue.Read(ctx, h.c.locks.Store, layout.Locks, keyspace.Stale())
	if err != nil {
		return err
	}
	for _, address := range lock.Addresses {
		if owner := queues.OwnerOf(address); owner != "" && owner != lock.Name {
			return fmt.Errorf("the floating address %s is that of the lock %s", address, owner)
		}
	}
	nodes, _, err := registry.List(ctx, h.c.locks.Store, keyspace.Stale())
	for _, n := range nodes {
		for _, address := range []netip.Addr{n.Address, n.SecondAddress} {
			if slices.Contains(lock.Addresses, address) {
				return fmt.Errorf("the floating address %s is that of the node %s", address, n.Name)
			}
		}
	}
	return err
}

// needsReload reports whether the generated drop-ins are those of another file.
func (h *host) needsReload(w wish) bool {
	for _, unit := range w.lock.Guarded() {
		text, _ := os.ReadFile(filepath.Join(h.c.files.Root, "/run/systemd/generator", unit+".d", lockfile.DropIn)) // missing is outdated
		generated := string(text) == w.lock.DropInText(unit)
		if generated == w.removed {
			return true
		}
	}
	return false
}

// killStrays ends the lock's containers on a standby. Somebody has started one by hand, or a slow
// boxd has carried out a request of the last term.
func (h *host) killStrays() {
	files := h.c.files
	mayRun := files.Term().Running(files.Now()) || files.Phase() != fence.Idle
	if !mayRun && h.c.locks.HasContainer(files.Name) && files.KillContainers(h.c.log) {
		h.c.log.Warn("killed a container that ran without the lock")
	}
}

func (h *host) startGuard(ctx context.Context) error {
	if !h.c.files.Term().Running(h.c.files.Now()) || h.c.files.Phase() != fence.Idle {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, systemdTimeout)
	defer cancel()
	return h.c.files.StartGuard(ctx, h.c.files.Name)
}

// watchUnits returns the problem of the units, and why the node would rather not hold the lock.
func (h *host) watchUnits(ctx context.Context, lock lockfile.Lock) (unfit string, problem error) {
	files := h.c.files
	cannotStart, broken := projectdir.JudgeLock(files.Root, files.Name)
	checked := time.Duration(h.checked.Load())
	switch files.Phase() {
	case fence.Active:
		var units []fence.Unit
		units, problem = h.c.locks.checkUnits(ctx, lock)
		h.fitness.holding(files.Now(), checked, cmp.Or(h.crashed(units), broken))
	case fence.Starting:
		h.fitness.holding(files.Now(), checked, cmp.Or(cannotStart, broken))
		problem = h.fitness.failure
	default:
		h.restarts = nil
		h.fitness.waiting(files.Now(), checked)
		problem = h.fitness.failure
		if cannotStart != nil {
			return cannotStartYet, problem // the node reports the service itself
		}
	}
	if h.fitness.failure != nil {
		return "failed", problem
	}
	return "", problem
}

// crashed returns the problem of a unit that has failed, or that systemd has restarted since the last call.
func (h *host) crashed(units []fence.Unit) (problem error) {
	before := h.restarts
	h.restarts = map[string]string{}
	for _, u := range units {
		h.restarts[u.Name] = u.Restarts
		last, known := before[u.Name]
		switch {
		case u.Failed(), u.Restarting():
			problem = u.Problem()
		case known && last != u.Restarts:
			problem = fmt.Errorf("%s keeps restarting", u.Name)
		}
	}
	return problem
}
