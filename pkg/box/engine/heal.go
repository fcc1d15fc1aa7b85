package engine

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/box/shim"
)

// healTime is how long the engine's start waits for the clean-ups of containers, and healsAtOnce
// how many of them run together.
const healTime, healsAtOnce = 10 * time.Second, 32

// heal removes what an engine that was killed has left half made: containers that it had not
// noted yet or had nearly removed, and processes that never got the word to start. What fails is
// retried in the background. It returns the clean-ups that are stuck, by container; each channel is
// closed when its clean-up has ended.
func (e *Engine) heal() map[string]chan struct{} {
	ids := map[string]bool{}
	for _, parent := range []string{filepath.Dir(e.dir("x")), filepath.Dir(e.run("x")), e.runtime.Root, filepath.Dir(e.dockerDir("x"))} {
		names, err := names(parent)
		e.leftovers.note(parent, err)
		for _, id := range names {
			ids[id] = true
		}
	}
	shims := e.shims()
	pending, slots := map[string]chan struct{}{}, make(chan struct{}, healsAtOnce)
	for id := range ids {
		if e.unreadable[id] != nil {
			continue
		}
		c := e.containers[id]
		if c == nil {
			c = &Container{record: Record{ID: id, Host: &container.HostConfig{}}}
		} else {
			os.Remove(e.placeMark(id)) // it has arrived
		}
		r := c.Record()
		if r.Running() && e.isShim(r.Shim, id) {
			continue
		}
		if _, err := shim.ReadEnd(e.run(id)); err == nil && r.Running() {
			continue // adopt wants to know how it ended
		}
		done := make(chan struct{})
		pending[id] = done
		c.work.Lock()
		go func() { // not a task: Close must not wait for one that is stuck
			defer close(done)
			defer c.work.Unlock()
			slots <- struct{}{}
			defer func() { <-slots }()
			e.healContainer(c, shims[id])
		}()
	}
	patience, cancel := context.WithTimeout(e.ctx, healTime)
	defer cancel()
	for id, done := range pending {
		select {
		case <-done:
		case <-patience.Done():
		}
		select {
		case <-done:
			delete(pending, id)
		default:
			e.config.Log.WithField("container", id).Warn("serving before the container is cleaned up")
		}
		if e.containers[id] == nil {
			e.removeUnnoted(id)
		}
	}
	execs := filepath.Join(e.config.Run, "execs")
	left, err := names(execs)
	e.leftovers.note(execs, err)
	for _, id := range left {
		if shims[id] == 0 {
			e.tidy("exec "+id, func() error { return os.RemoveAll(filepath.Join(execs, id)) })
		}
	}
	return pending
}

// healContainer ends what is left of a container's processes. The caller holds work.
func (e *Engine) healContainer(c *Container, shimPID int) {
	r := c.Record()
	what := containerLeftover(r.ID)
	e.leftovers.note(what, errors.New("its processes or mounts do not respond"))
	if shimPID != 0 { // it may be in the middle of a launch
		unix.Kill(-shimPID, unix.SIGKILL)
		e.gone(shimPID)
	}
	err := errors.Join(e.cleanAtStart(&r), runtime.EndCgroup(e.cgroup(&r)))
	e.leftovers.note(what, err)
	unfinished := err != nil || r.More.Outside
	if unfinished && !r.Running() && e.ctx.Err() == nil { // if it counts as running, ended does this
		e.settleLater(c)
	}
}

// cleanAtStart is clean, but leaves a pod's network to settleLater. Its plugins may need other
// pods, and so an engine that serves.
func (e *Engine) cleanAtStart(r *Record) error {
	if r.More.Outside {
		return e.runtime.Delete(r.ID, true)
	}
	return e.clean(r.ID)
}

// removeUnnoted removes the directory of a container without a record. A failure is not retried,
// because a new migration may use the directory once the engine serves.
func (e *Engine) removeUnnoted(id string) {
	if _, err := os.Stat(e.placeMark(id)); err == nil {
		e.leftovers.note("the incomplete migration of container "+id, e.Displace(id))
		return
	}
	os.Remove(e.dir(id)) // Create had only made it; one with something in it is never thrown away unasked
}

// shims returns the PIDs of the shims of this engine that run, by container or exec.
func (e *Engine) shims() map[string]int {
	found := map[string]int{}
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline") // only a bad pattern fails
	for _, file := range processes {
		line, err := os.ReadFile(file)
		if err != nil {
			continue // it has ended
		}
		arguments := strings.Split(string(line), "\x00")
		if len(arguments) > 1 && arguments[0] == "boxshim" && filepath.Dir(filepath.Dir(arguments[1])) == e.config.Run {
			found[filepath.Base(arguments[1])], _ = strconv.Atoi(filepath.Base(filepath.Dir(file)))
		}
	}
	return found
}

// names returns what is in a folder, nothing if there is none.
func names(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return lists.Map(entries, os.DirEntry.Name), err
}
