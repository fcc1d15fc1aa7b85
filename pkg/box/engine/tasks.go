package engine

import "sync"

// A taskGroup runs the engine's background work. Unlike a sync.WaitGroup, it may be given a task at
// any time: a request can outlive the server that received it, and reach the engine while it closes.
type taskGroup struct {
	mu      sync.Mutex
	closing bool
	running int
	ended   sync.WaitGroup
}

// Go starts a task. Once Close has no task left to wait for, it drops the task instead, as the end
// of the process would.
func (g *taskGroup) Go(task func()) {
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

func (g *taskGroup) finish() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
}

// Close waits for the tasks, including those that they start.
func (g *taskGroup) Close() {
	g.mu.Lock()
	g.closing = true
	g.mu.Unlock()
	g.ended.Wait()
}
