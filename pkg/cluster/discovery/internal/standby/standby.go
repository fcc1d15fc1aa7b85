// Package standby keeps this node in the queues of its locks, and has package fence run the units
// of those that it holds. See docs/adr/0066-standbys.md.
//
// A wish is the desired state of one lock on this node: its settings, and whether it is removed or drained.
package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// MaxLocks is how many locks a node queues for. Each costs the store two requests a renewal.
const MaxLocks = 64

// Locks are those of one node. Set the fields before the first call.
type Locks struct {
	Root, Node, BootID string
	System             fence.System
	Store              *clientv3.Client
	Log                *logrus.Entry
	// HasContainer reports whether a container with the label of a lock runs on the node.
	HasContainer func(lock string) bool
	// IsBarred asks a quorum whether the lock's services have got another name or lock while the node was down.
	IsBarred func(ctx context.Context, lock string) (bool, error)
	Changed  func() // States has changed; must not block

	mu         sync.Mutex
	candidates map[string]*candidate
	drain      Drain
	running    sync.WaitGroup
}

// A Drain says whether the node wants to be rid of its locks.
type Drain int

// The values of Drain.
const (
	Unknown Drain = iota // the node neither takes nor gives up a lock for a drain
	InService
	Drained
)

// Set replaces the locks, for which the node queues until ctx ends. It returns why some are left
// out, by name.
func (l *Locks) Set(ctx context.Context, locks []lockfile.Lock) map[string]error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.candidates == nil {
		l.candidates = map[string]*candidate{}
		for _, lock := range l.leftOver() {
			l.add(ctx, lock)
		}
	}
	accepted, refused := accept(locks)
	for name, c := range l.candidates {
		_, stays := accepted[name]
		if !stays {
			c.want(func(w *wish) { w.removed = true })
		}
	}
	for name, lock := range accepted {
		c := l.candidates[name]
		if c == nil {
			c = l.add(ctx, lock)
		}
		c.want(func(w *wish) { w.lock, w.removed = lock, false })
	}
	for _, c := range l.candidates {
		c.begin()
	}
	return refused
}

func accept(locks []lockfile.Lock) (accepted map[string]lockfile.Lock, refused map[string]error) {
	accepted, refused = map[string]lockfile.Lock{}, map[string]error{}
	for _, lock := range locks {
		if len(accepted) == MaxLocks {
			refused[lock.Name] = fmt.Errorf("a node can have %d locks", MaxLocks)
		}
		for _, other := range accepted {
			if err := lock.Conflict(other); err != nil {
				refused[lock.Name] = err
			}
		}
		if refused[lock.Name] == nil {
			accepted[lock.Name] = lock
		}
	}
	return accepted, refused
}

// leftOver returns the locks that an earlier noded held. Their files may be gone.
func (l *Locks) leftOver() (locks []lockfile.Lock) {
	entries, _ := os.ReadDir(filepath.Join(l.Root, lockfile.RunDir)) // missing if there never was one
	for _, entry := range entries {
		name, isTerm := strings.CutSuffix(entry.Name(), fence.TermExtension)
		lock := fence.Files{Root: l.Root, Name: name}.Term().Lock
		if isTerm && lock.Name != "" {
			locks = append(locks, lock)
		}
	}
	return locks
}

// add makes a candidate that starts with its begin. The caller has the mutex.
func (l *Locks) add(ctx context.Context, lock lockfile.Lock) *candidate {
	c := newCandidate(l, wish{lock: lock, drain: l.drain})
	l.candidates[lock.Name] = c
	c.begin = sync.OnceFunc(func() { l.running.Go(func() { c.run(ctx) }) })
	return c
}

// forget drops a candidate that has left its queue, unless its file is back.
func (l *Locks) forget(c *candidate) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !c.wanted().removed {
		return false
	}
	delete(l.candidates, c.files.Name)
	l.Changed()
	return true
}

// SetDrain makes the node hand its locks over, or take them again.
func (l *Locks) SetDrain(drain Drain) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drain = drain
	for _, c := range l.candidates {
		c.want(func(w *wish) { w.drain = drain })
	}
}

// ContainersChanged makes each standby look for containers that must not run on it.
func (l *Locks) ContainersChanged() {
	for _, c := range l.all() {
		if c.files.Phase() == fence.Idle {
			tasks.Wake(c.host.wake)
		}
	}
}

// Wait returns when every candidate has stopped. Call it AFTER the last Set.
func (l *Locks) Wait() { l.running.Wait() }

func (l *Locks) all() []*candidate {
	l.mu.Lock()
	defer l.mu.Unlock()
	return lists.InKeyOrder(l.candidates)
}

// A State is what the node knows of one of its locks.
type State struct {
	Lock lockfile.Lock
	// Holds says that the lock's units run here, or may.
	Holds bool
	// Moving says that a drain has to wait for this lock.
	Moving bool
	// Problem makes the node unhealthy.
	Problem error
}

// States returns the locks, sorted by name.
func (l *Locks) States() []State {
	return lists.Map(l.all(), (*candidate).state)
}

// CheckNow is States for a trial. It asks systemd now, and counts as a problem whatever is unfinished.
func (l *Locks) CheckNow(ctx context.Context) (states []State) {
	for _, c := range l.all() {
		c.host.checked.Store(int64(l.System.Now()))
		s, seen := c.state(), c.seen()
		phase := c.files.Phase()
		switch {
		case seen.problem != nil && !seen.ofUnits:
		case seen.wish.differs(c.wanted()), seen.wish.removed:
			s.Problem = errors.New("noded has not yet applied its file")
		case phase == fence.Active:
			_, s.Problem = l.checkUnits(ctx, s.Lock)
		case phase != fence.Idle, seen.holder:
			s.Problem = errors.New("its units are starting or stopping")
		}
		states = append(states, s)
	}
	return states
}

// checkUnits returns the first problem of the holder's units.
func (l *Locks) checkUnits(ctx context.Context, lock lockfile.Lock) ([]fence.Unit, error) {
	ctx, cancel := context.WithTimeout(ctx, systemdTimeout)
	defer cancel()
	units, err := l.System.Show(ctx, lock.Units)
	return units, cmp.Or(append(lists.Map(units, fence.Unit.Problem), err)...)
}
