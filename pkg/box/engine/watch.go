package engine

import (
	"context"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// watch waits for the end of a container. It needs no relation to the shim: after the engine
// was started anew there is none.
func (e *Engine) watch(c *Container, shimPID int) {
	ctx, stop := context.WithCancel(e.ctx)
	r := c.Record()
	if command := healthCommand(&r); command != nil {
		c.setHealth(e.savedHealth(r.ID))
		e.tasks.Go(func() { e.check(ctx, c, command) })
	}
	if written, err := os.ReadFile(e.earlyResolverPath(r.ID)); err == nil {
		e.tasks.Go(func() { e.completeResolver(ctx, c, written) })
	}
	var memory sync.WaitGroup
	memory.Go(func() { e.watchMemory(ctx, c) })
	e.tasks.Go(func() {
		gone := e.gone(shimPID)
		stop()
		if memory.Wait(); gone {
			e.ended(c, false)
		}
	})
}

// watchMemory tells of processes that are killed for memory while their container lives on. (To be
// told by the kernel would take a thread for each container, and one of the user's 128 inotify queues.)
func (e *Engine) watchMemory(ctx context.Context, c *Container) {
	interval := time.Second
	if c.Record().Host.Memory == 0 { // then a kill is rare: the whole host has to run short
		interval = 10 * time.Second
	}
	for cadence.Wait(ctx, interval) {
		r := c.Record()
		if kills, _ := runtime.OOMKills(e.cgroup(&r)); kills > c.kills.Load() && e.update(c, func(r *Record) { r.OOMKilled = true }) == nil {
			c.kills.Store(kills)
			e.reportOOM(&r)
		}
	}
}

// gone waits until a process has ended. It is false when the engine ends first.
func (e *Engine) gone(pid int) bool {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil {
		return true
	}
	process := os.NewFile(uintptr(fd), "process")
	defer process.Close()
	conn, err := process.SyscallConn()
	if err != nil {
		return true
	}
	stop := context.AfterFunc(e.ctx, func() { process.SetReadDeadline(time.Now()) })
	defer stop()
	err = conn.Read(func(fd uintptr) bool { // sleeps in the runtime's poller: no thread for each container
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return n > 0
	})
	if err != nil {
		return false
	}
	unix.Wait4(pid, nil, unix.WNOHANG, nil) // fails when another engine started it
	return true
}
