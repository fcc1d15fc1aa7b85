package engine

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/box/shim"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// An Exec is one more process of a container.
type Exec struct {
	ID        string
	Container *Container
	Ask       container.ExecCreateRequest

	mu       sync.Mutex
	pid      int
	exitCode *int // nil until it has ended
	done     chan struct{}
}

// State returns the process's PID, 0 when it does not run, and its exit code, nil until it
// has ended.
func (x *Exec) State() (pid int, exitCode *int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.pid, x.exitCode
}

// Done is closed when the process has ended.
func (x *Exec) Done() <-chan struct{} { return x.done }

func (e *Engine) execDir(x *Exec) string { return filepath.Join(e.config.Run, "execs", x.ID) }

// Exec prepares one more process for a running container. ExecStart starts it.
func (e *Engine) Exec(c *Container, ask container.ExecCreateRequest) (*Exec, error) {
	r := c.Record()
	if !r.Running() {
		return nil, notRunning(&r)
	}
	if r.Status == container.StatePaused {
		return nil, errdefs.ErrConflict.WithMessage("Container " + r.Name + " is paused, unpause the container before exec")
	}
	if len(ask.Cmd) == 0 {
		return nil, wrong("No exec command specified")
	}
	if ask.User != "" {
		if _, _, err := findUser(fileRoot(&r), ask.User, nil); err != nil {
			return nil, err
		}
	}
	x := &Exec{ID: NewID(), Container: c, Ask: ask, done: make(chan struct{})}
	e.mu.Lock()
	if c.execs == nil {
		c.execs = map[string]*Exec{}
	}
	e.execs[x.ID], c.execs[x.ID] = x, x
	e.mu.Unlock()
	e.Events.Container(events.Action("exec_create: "+strings.Join(ask.Cmd, " ")), &r, map[string]string{"execID": x.ID})
	return x, nil
}

// FindExec returns the process with an ID.
func (e *Engine) FindExec(id string) (*Exec, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := e.execs[id]; x != nil {
		return x, nil
	}
	return nil, errdefs.ErrNotFound.WithMessage("No such exec instance: " + id)
}

// ExecStart starts a process and, unless detach is set, returns its streams.
func (e *Engine) ExecStart(_ context.Context, x *Exec, detach bool) (*Streams, error) {
	defer x.Container.keepThawed()()
	r := x.Container.Record()
	if !r.Running() {
		return nil, notRunning(&r)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.pid != 0 || x.exitCode != nil {
		return nil, errdefs.ErrConflict.WithMessage("exec " + x.ID + " has already run")
	}
	dir := e.execDir(x)
	s := shim.Config{Runtime: e.runtime, ID: r.ID, Terminal: x.Ask.Tty, Stdin: x.Ask.AttachStdin, StdinOnce: true}
	if size := x.Ask.ConsoleSize; size != nil {
		s.Rows, s.Columns = uint16(size[0]), uint16(size[1])
	}
	starting, err := e.startShim(dir)
	if err != nil {
		return nil, err
	}
	if s.Exec, err = e.process(&r, &x.Ask); err != nil { // while the shim starts
		starting.CallOff()
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	pid, shimPID, err := starting.Launch(s)
	if err != nil {
		os.RemoveAll(dir)
		err = reason("OCI runtime exec failed: exec failed", err)
		code := execExitCode(err)
		x.exitCode = &code
		close(x.done)
		e.retire(x)
		return nil, err
	}
	x.pid = pid
	var streams *Streams
	if !detach {
		streams, err = dial(dir)
	}
	starting.Begin() // it runs already; if the shim has ended, its exit code says so
	e.Events.Container(events.Action("exec_start: "+strings.Join(x.Ask.Cmd, " ")), &r, map[string]string{"execID": x.ID})
	e.tasks.Go(func() {
		if e.gone(shimPID) {
			e.execEnded(x)
		}
	})
	return streams, err
}

// execsKept is how many processes of a container that have ended can still be asked about.
const execsKept = 256

// retire forgets the oldest process of a container that has ended, when x is one too many:
// health checks come for ever.
func (e *Engine) retire(x *Exec) {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := x.Container
	if c.retired = append(c.retired, x.ID); len(c.retired) > execsKept {
		delete(e.execs, c.retired[0])
		delete(c.execs, c.retired[0])
		c.retired = c.retired[1:]
	}
}

func (e *Engine) execEnded(x *Exec) {
	code := 255
	if end, err := shim.ReadEnd(e.execDir(x)); err == nil {
		code = end.Code
	}
	os.RemoveAll(e.execDir(x))
	x.mu.Lock()
	x.pid, x.exitCode = 0, &code
	close(x.done)
	x.mu.Unlock()
	e.retire(x)
	r := x.Container.Record()
	e.Events.Container("exec_die", &r, map[string]string{"execID": x.ID, "exitCode": strconv.Itoa(code)})
}

// process is the container's own, changed by what was asked for.
func (e *Engine) process(r *Record, ask *container.ExecCreateRequest) (*specs.Process, error) {
	s, err := runtime.ReadSpec(e.run(r.ID))
	if err != nil {
		return nil, err
	}
	p := s.Process
	p.Args, p.Terminal, p.ConsoleSize = ask.Cmd, ask.Tty, nil
	if size := ask.ConsoleSize; size != nil { // the shim sets it, too, but only when the process may have looked
		p.ConsoleSize = &specs.Box{Height: size[0], Width: size[1]}
	}
	p.Env = spec.MergeEnv(p.Env, ask.Env)
	if ask.Tty {
		p.Env = spec.MergeEnv([]string{"TERM=xterm"}, p.Env)
	}
	p.Cwd = cmp.Or(ask.WorkingDir, p.Cwd)
	if ask.User != "" {
		user, home, err := findUser(fileRoot(r), ask.User, r.Host.GroupAdd)
		if err != nil {
			return nil, err
		}
		p.User, p.Env = user, spec.MergeEnv(p.Env, atHome(slices.Concat(r.Config.Env, ask.Env), home))
		if user.UID == 0 {
			p.Capabilities.Effective, p.Capabilities.Permitted = p.Capabilities.Bounding, p.Capabilities.Bounding
		}
	}
	if ask.Privileged {
		all := bounding()
		p.Capabilities = &specs.LinuxCapabilities{Bounding: all, Effective: all, Permitted: all}
	}
	return p, nil
}

// fileRoot is the root folder that a running container's processes see.
func fileRoot(r *Record) string { return "/proc/" + strconv.Itoa(r.PID) + "/root" }

// ExecResize gives the terminal of a process another size.
func (e *Engine) ExecResize(x *Exec, columns, rows uint16) error {
	if r := x.Container.Record(); !r.Running() {
		return notRunning(&r)
	}
	if pid, _ := x.State(); pid == 0 {
		return errdefs.ErrConflict.WithMessage("exec " + x.ID + " is not running")
	}
	return resize(e.execDir(x), columns, rows)
}
