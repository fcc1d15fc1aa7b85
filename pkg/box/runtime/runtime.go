// Package runtime runs OCI bundles: a folder with config.json and a root file system
// becomes a container. It turns the words of the OCI runtime specification into calls of
// libcontainer and keeps nothing in memory; what it knows lies below Runtime.Root. The
// applet runc is its command line. Images, networks and logs are other packages' business.
package runtime

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/specconv"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// A Runtime finds its containers in the folder Root, one folder each.
type Runtime struct {
	Root    string
	Systemd bool // makes the cgroups of new containers, as scopes
	// Rootless lets a container start without the cgroups that its maker may not have.
	Rootless bool
}

// Launch says how a process starts. Paths are absolute: Create and Run change into Bundle.
type Launch struct {
	Bundle        string
	PIDFile       string     // written when the process is there; "" is none
	ConsoleSocket string     // gets the terminal of a detached process
	Detach        bool       // leave the process alone with the standard streams
	PIDFDSocket   string     // gets a pidfd of the process; "" is none
	Streams       []*os.File // standard input, output and error without a terminal; nil for the caller's
	// Files is how many file descriptors of the caller, from 3 on, the process gets too. The first
	// Sockets of them are from systemd, and a container hears of these as sd_listen_fds(3) says.
	Files, Sockets int

	// For a new container.
	NoPivot      bool // change the root with chroot(2): a ramdisk cannot be pivoted from
	NoNewKeyring bool // share the caller's session keyring
	Keep         bool // Run leaves the stopped container for Delete

	// For one more process.
	Cgroups map[string]string // below the container's, by controller; "" stands for all
	Paused  bool              // the container may be paused; the process then begins when it goes on
}

// A Process is one that was launched. It is a child of the caller.
type Process struct {
	PID  int
	Code int // its exit code, unless it was detached

	waiting *libcontainer.Container // after Create
}

// Start is Runtime.Start for whoever has called Create. Other processes run already.
func (p Process) Start() error {
	if p.waiting == nil {
		return nil
	}
	return p.waiting.Exec()
}

// Create makes a container whose process waits for Start.
func (r Runtime) Create(id string, l Launch) (Process, error) {
	l.Detach = true
	var made *libcontainer.Container
	p, err := r.launch(id, l, func(c *libcontainer.Container, p *libcontainer.Process) error {
		made = c
		return c.Start(p)
	})
	p.waiting = made
	return p, err
}

// Run makes a container and starts it. Unless l.Detach is set it waits, and removes the container.
func (r Runtime) Run(id string, l Launch) (Process, error) {
	return r.launch(id, l, (*libcontainer.Container).Run)
}

func (r Runtime) launch(id string, l Launch, start starter) (Process, error) {
	spec, err := ReadSpec(l.Bundle)
	if err != nil {
		return Process{}, err
	}
	if err := checkProcess(spec.Process); err != nil {
		return Process{}, err
	}
	if err := os.Chdir(l.Bundle); err != nil { // specconv takes the bundle's path from there
		return Process{}, err
	}
	config, err := specconv.CreateLibcontainerConfig(&specconv.CreateOpts{
		CgroupName: id, UseSystemdCgroup: r.Systemd, Spec: spec, RootlessEUID: os.Geteuid() != 0, RootlessCgroups: r.Rootless,
		NoPivotRoot: l.NoPivot, NoNewKeyring: l.NoNewKeyring,
	})
	if err != nil {
		return Process{}, fmt.Errorf("cannot use %s: %w", filepath.Join(l.Bundle, specFile), err)
	}
	container, err := libcontainer.Create(r.Root, id, config)
	if err != nil {
		return Process{}, fmt.Errorf("cannot create the container %s: %w", id, err)
	}
	p, err := run(container, spec.Process, true, l, start)
	if err != nil {
		return Process{}, errors.Join(fmt.Errorf("cannot start the container %s: %w", id, err), container.Destroy())
	}
	if l.Detach || l.Keep {
		return p, nil
	}
	return p, container.Destroy()
}

// Start lets the process of a created container go.
func (r Runtime) Start(id string) error {
	container, status, err := r.find(id)
	if err != nil {
		return err
	}
	if status != libcontainer.Created {
		return fmt.Errorf("cannot start the container %s: it is %s, not created", id, status)
	}
	return container.Exec()
}

// Exec runs one more process in a container and, unless l.Detach is set, waits for its end.
func (r Runtime) Exec(id string, process *specs.Process, l Launch) (Process, error) {
	container, status, err := r.find(id)
	if err != nil {
		return Process{}, err
	}
	if status == libcontainer.Stopped || status == libcontainer.Paused && !l.Paused {
		return Process{}, fmt.Errorf("cannot run a program in the container %s: it is %s", id, status)
	}
	if err := checkProcess(process); err != nil {
		return Process{}, err
	}
	if container, err = r.splitJoinedCalls(container); err != nil {
		return Process{}, err
	}
	p, err := run(container, process, false, l, (*libcontainer.Container).Run)
	if err != nil {
		return Process{}, fmt.Errorf("cannot run %s in the container %s: %w", process.Args[0], id, err)
	}
	return p, nil
}

// Kill sends a signal to the first process of a container, or to all.
func (r Runtime) Kill(id string, signal syscall.Signal, all bool) error {
	container, _, err := r.find(id)
	if err != nil {
		return err
	}
	if !all {
		if err := container.Signal(signal); err != nil {
			return fmt.Errorf("cannot send a signal to the container %s: %w", id, err)
		}
		return nil
	}
	pids, err := container.Processes()
	if err != nil {
		return err
	}
	for _, pid := range pids {
		if err := kill(pid, signal); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("cannot send a signal to the process %d: %w", pid, err)
		}
	}
	return nil
}

// kill sends a signal to a process that a cgroup lists. One that this PID namespace does not know
// is listed as 0, which for unix.Kill is the caller with its whole group.
func kill(pid int, signal syscall.Signal) error {
	if pid == 0 {
		return unix.ESRCH
	}
	return unix.Kill(pid, signal)
}

// Delete removes what is left of a stopped container, or of one that was never started.
// With force it kills a running one first and takes a missing one for success.
func (r Runtime) Delete(id string, force bool) error {
	container, status, err := r.find(id)
	if force && errors.Is(err, libcontainer.ErrNotExist) {
		if id == "." || id == ".." || strings.ContainsRune(id, filepath.Separator) {
			return nil
		}
		return os.RemoveAll(filepath.Join(r.Root, id)) // an earlier one may have been cut short
	}
	if err != nil {
		return err
	}
	if status != libcontainer.Stopped {
		if status != libcontainer.Created && !force {
			return fmt.Errorf("cannot delete the container %s: it is %s; stop it first, or use --force", id, status)
		}
		if err := end(container); err != nil {
			return fmt.Errorf("cannot stop the container %s: %w", id, err)
		}
	}
	return container.Destroy()
}

// end kills a container and waits until its first process, and with it its PID namespace,
// is gone.
func end(container *libcontainer.Container) error {
	state, err := container.State()
	if err != nil {
		return err
	}
	process, err := unix.PidfdOpen(state.InitProcessPid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unix.Close(process)
	if err := container.Signal(unix.SIGKILL); err != nil && !errors.Is(err, libcontainer.ErrNotRunning) {
		return err
	}
	const patience = 30 * time.Second
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		ready := []unix.PollFd{{Fd: int32(process), Events: unix.POLLIN}}
		n, err := unix.Poll(ready, int(time.Until(deadline).Milliseconds())+1)
		if n > 0 {
			return nil
		}
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	}
	return fmt.Errorf("its process %d is still there %s after SIGKILL", state.InitProcessPid, patience)
}

func (r Runtime) find(id string) (*libcontainer.Container, libcontainer.Status, error) {
	container, err := libcontainer.Load(r.Root, id)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot find the container %s: %w", id, err)
	}
	status, err := container.Status()
	if err != nil {
		return nil, 0, fmt.Errorf("cannot determine the state of the container %s: %w", id, err)
	}
	return container, status, nil
}
