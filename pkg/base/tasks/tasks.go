// Package tasks runs the background work of a daemon.
package tasks

import "sync"

// A Group is like a sync.WaitGroup, but may be given a task at any time. That is needed where
// requests start tasks, because a request can outlive the shutdown of its server.
type Group struct {
	mu      sync.Mutex
	closing bool
	running int
	ended   sync.WaitGroup
}

// Go starts a task. Once Close has no task left to wait for, it drops the task instead, as the end
// of the process would.
func (g *Group) Go(task func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing && g.running == 0 {
		return
	}
	g.running++
	g.ended.Go(func() {
		defer g.finish()
		task()
	})
}

func (g *Group) finish() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
}

// Close waits for the tasks, including those that they start.
func (g *Group) Close() {
	g.mu.Lock()
	g.closing = true
	g.mu.Unlock()
	g.ended.Wait()
}

// Wake signals a task that waits on a channel, and never blocks. With a buffer of one, the
// signals that arrive while the task is busy count as one.
func Wake(task chan<- struct{}) {
	select {
	case task <- struct{}{}:
	default:
	}
}
