package bus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

const (
	// maxInhibitDelay is logind's InhibitDelayMaxSec. It is long because it cannot be configured:
	// a kubelet that needs more would ask systemd to reload logind, and fail.
	maxInhibitDelay = 10 * time.Minute
	maxInhibitors   = 64
)

var (
	errShuttingDown = errors.New("the node is already shutting down")
	errTooManyLocks = fmt.Errorf("the bus holds at most %d inhibitor locks", maxInhibitors)
)

// A lockInfo is a row of ListInhibitors; see org.freedesktop.login1(5).
type lockInfo struct {
	What, Who, Why, Mode string
	UID, PID             uint32
}

// A lock is held until all copies of the writing end of its pipe are closed.
type lock struct {
	lockInfo
	delaysShutdown bool
	released       chan struct{}
}

// inhibitors are the locks that are held, and the shutdown that waits for them.
type inhibitors struct {
	ctx context.Context // of the bus

	mu       sync.Mutex
	locks    []*lock
	deadline time.Time // zero unless a shutdown was announced
}

func newInhibitors(ctx context.Context) *inhibitors { return &inhibitors{ctx: ctx} }

// take returns the file that holds a new lock. The caller closes it.
func (in *inhibitors) take(info lockInfo, delaysShutdown bool) (*os.File, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if delaysShutdown && !in.deadline.IsZero() {
		return nil, errShuttingDown
	}
	if len(in.locks) >= maxInhibitors {
		return nil, errTooManyLocks
	}
	ours, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	l := &lock{info, delaysShutdown, make(chan struct{})}
	in.locks = append(in.locks, l)
	go in.watch(l, ours)
	return theirs, nil
}

func (in *inhibitors) watch(l *lock, pipe *os.File) {
	stop := context.AfterFunc(in.ctx, func() { _ = pipe.Close() }) // that ends the copy
	_, _ = io.Copy(io.Discard, pipe)                               // an error releases the lock too
	stop()
	_ = pipe.Close() // it was only read
	in.mu.Lock()
	defer in.mu.Unlock()
	in.locks = slices.DeleteFunc(in.locks, func(other *lock) bool { return other == l })
	close(l.released)
}

func (in *inhibitors) list() []lockInfo {
	in.mu.Lock()
	defer in.mu.Unlock()
	return lists.Map(in.locks, func(l *lock) lockInfo { return l.lockInfo })
}

// begin refuses new locks, and returns those that delay the shutdown. Only the first call sets
// the deadline, so the delays of several requests do not add up.
func (in *inhibitors) begin(delay time.Duration) (held []*lock, first bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	first = in.deadline.IsZero()
	if first {
		in.deadline = time.Now().Add(delay)
	}
	return slices.DeleteFunc(slices.Clone(in.locks), func(l *lock) bool { return !l.delaysShutdown }), first
}

// await returns the locks that are still held at the deadline.
func (in *inhibitors) await(held []*lock) (overdue []lockInfo) {
	in.mu.Lock()
	ctx, cancel := context.WithDeadline(in.ctx, in.deadline)
	in.mu.Unlock()
	defer cancel()
	for _, l := range held {
		select {
		case <-l.released:
		case <-ctx.Done():
			overdue = append(overdue, l.lockInfo)
		}
	}
	return overdue
}

// cancel takes back begin.
func (in *inhibitors) cancel() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.deadline = time.Time{}
}

func (in *inhibitors) preparing() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return !in.deadline.IsZero()
}
