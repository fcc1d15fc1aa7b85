package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/internal/deployed"
	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/box/shim"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// Start runs a container's process. A container that runs already is an error of the kind
// errdefs.ErrNotModified.
func (e *Engine) Start(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if r.Status == container.StatePaused {
		return errdefs.ErrConflict.WithMessage("cannot start a paused container, try unpause instead")
	}
	if r.Running() {
		return errdefs.ErrNotModified
	}
	return e.start(c)
}

func (e *Engine) start(c *Container) error {
	r := c.Record()
	if c.removed || r.Status == container.StateRemoving {
		return errdefs.ErrNotFound.WithMessage("No such container: " + r.ID)
	}
	if err := departing(&r); err != nil {
		return err
	}
	if len(r.Arriving) > 0 { // or it would start with empty volumes
		if _, err := e.arrived(c); err != nil {
			return fmt.Errorf("cannot complete the incoming migration: %w", err)
		}
	}
	if err := e.followShared(c); err != nil {
		return err
	}
	e.reviewBinds(c, true)
	r = c.Record()
	starting, err := e.launch(&r)
	if err != nil {
		defer e.unmountVolumes(&r)
		c.refuse(err)
		noted := e.update(c, func(r *Record) {
			r.ExitCode, r.Error, r.FinishedAt = startExitCode(err), err.Error(), time.Now().UTC()
			if r.Status != container.StateCreated || len(r.More.Origin) > 0 { // Docker's stays one that has never run
				r.Status = container.StateExited
			}
		})
		if err = errors.Join(err, e.clean(r.ID), noted); r.Host.AutoRemove {
			err = errors.Join(err, e.remove(c, true))
		}
		return err
	}
	err = e.update(c, func(to *Record) {
		if to.Status != container.StateRestarting { // a person's start: its policy counts anew
			to.Restarts = 0
		}
		to.Status, to.PID, to.Shim, to.StartedAt = container.StateRunning, r.PID, r.Shim, time.Now().UTC()
		to.Error, to.ExitCode, to.OOMKilled, to.Stopped, to.Arrived = "", 0, false, false, false
		to.Networks, to.Ports = r.Networks, r.Ports
	})
	if err != nil {
		starting.CallOff()
		c.refuse(err)
		return errors.Join(err, e.clean(r.ID))
	}
	c.connect(e.run(r.ID))
	if err = starting.Begin(); err == nil {
		err = os.RemoveAll(e.Saved(r.ID))
	}
	r = c.Record()
	if err == nil {
		e.tellNetworks(events.ActionConnect, &r)
		e.Events.Container("start", &r, nil)
	}
	e.watch(c, r.Shim) // the process may have ended: not until now does anybody tell of that and clean up
	if err != nil {
		return errors.Join(err, e.kill(c))
	}
	return nil
}

// launch makes the container's process, which waits. r has its PID then, and its shim's.
func (e *Engine) launch(r *Record) (*shim.Starting, error) {
	if err := deployed.CheckDisks(nodeRoot(), r.Config.Labels); err != nil {
		return nil, err
	}
	if err := e.checkDataDisks(r); err != nil {
		return nil, err
	}
	if err := e.clean(r.ID); err != nil { // after a power cut
		return nil, err
	}
	s, err := e.startShim(e.run(r.ID))
	if err != nil {
		return nil, err
	}
	if err := e.prepare(r); err != nil { // while the shim starts
		s.CallOff()
		return nil, err
	}
	if r.PID, r.Shim, err = s.Launch(e.shimConfig(r)); err != nil {
		return nil, reason("failed to create task for container", err)
	}
	if err := e.limitGuest(r); err != nil {
		s.CallOff()
		return nil, err
	}
	if r.More.Users != nil && spec.IsSystem(r.Host) {
		if err := runtime.Delegate(e.cgroup(r), r.firstUser()); err != nil {
			s.CallOff()
			return nil, err
		}
	}
	return s, nil
}

// prepare makes all that a container's process needs: its files, its networks, its bundle.
func (e *Engine) prepare(r *Record) error {
	if err := e.confine(r); err != nil {
		return err
	}
	if users := r.More.Users; users != nil { // its root has to get to its files
		if err := os.Chown(e.run(r.ID), 0, int(users.First)); err != nil {
			return err
		}
	}
	if r.More.Users != nil && plugged(r) {
		if err := r.More.Users.make(e.usersPath(r.ID), e.namespacePath(r.ID)); err != nil {
			return err
		}
	}
	if err := e.mount(r); err != nil {
		return err
	}
	if err := e.mountVolumes(r); err != nil {
		return err
	}
	if spec.IsSystem(r.Host) {
		if err := e.personalize(r); err != nil {
			return err
		}
	}
	e.showToCAdvisor(r.ID)                  // BEFORE it sees the cgroup
	early := machineResolver().incomplete() // BEFORE the container's is written
	if err := e.plugIn(r); err != nil {
		return err
	}
	if err := e.bundle(r); err != nil {
		return err
	}
	if early {
		return e.markEarlyResolver(r)
	}
	return nil
}

// shimConfig returns how a shim starts the process of a container.
func (e *Engine) shimConfig(r *Record) shim.Config {
	size, files := logLimits(r.Host.LogConfig)
	s := shim.Config{
		Runtime: e.runtime, ID: r.ID, Terminal: r.Config.Tty, Loose: spec.IsSystem(r.Host), Rows: uint16(r.Host.ConsoleSize[0]), Columns: uint16(r.Host.ConsoleSize[1]),
		Stdin: r.Config.OpenStdin, StdinOnce: r.Config.StdinOnce, LogSize: size, LogFiles: files,
	}
	if e.isSaved(r.ID) {
		s.Saved = new(e.processes(r.ID))
	}
	if r.More.Log != "" {
		s.Log, s.LogPlain, s.LogSize = r.More.Log, true, 0
	} else if r.Host.LogConfig.Type != "none" {
		s.Log = e.logPath(r.ID)
	}
	if !r.More.ofPod() || r.Host.LogConfig.Type == "journald" { // pods do not depend on a log server
		configureLogDriver(&s, r)
	}
	if s.Logging != nil && isConfined(r) { // the shim is not confined
		s.Logging.Remote = nil
	}
	return s
}

// bundle writes the runtime's configuration.
func (e *Engine) bundle(r *Record) error {
	user, home, err := ownUser(e.rootfs(r.ID), r)
	if err != nil {
		return err
	}
	if err := e.setTimezone(r); err != nil {
		return fmt.Errorf("cannot set the time zone: %w", err)
	}
	hostname, own, err := e.ownFiles(r)
	if err != nil {
		return err
	}
	memory, err := e.sharedMemory(r)
	if err != nil {
		return err
	}
	root, err := e.reachableRoot(r)
	if err != nil {
		return err
	}
	in := spec.Input{
		ID: r.ID, Config: r.Config, Host: r.Host, Args: r.Args, Rootfs: root, Hostname: hostname, User: user, Ambient: r.More.Ambient,
		Mounts: slices.Concat(own, memory, e.volumeMounts(r)), Cgroup: e.cgroup(r), CgroupV2: unified(), Allowed: bounding(),
		Seccomp: e.config.Seccomp, UserNamespace: r.More.Users != nil, Pod: r.More.ofPod(),
	}
	if r.Host.Init != nil && *r.Host.Init {
		const place = "/sbin/docker-init"
		in.Args = append([]string{place, "--"}, in.Args...)
		in.Mounts = append(in.Mounts, e.program(place))
	}
	if r.More.Pause {
		in.Mounts = append(in.Mounts, e.program(pause))
	}
	for _, share := range []struct {
		mode string
		kind string
		to   *string
	}{{string(r.Host.PidMode), "pid", &in.PID}, {string(r.Host.IpcMode), "ipc", &in.IPC}, {string(r.Host.UTSMode), "uts", &in.UTS}} {
		if *share.to, err = e.namespace(share.mode, share.kind); err != nil {
			return err
		}
	}
	if in.Network, err = e.networkNamespace(r); err != nil {
		return err
	}
	if in.AppArmor, err = loadProfile(r); err != nil {
		return err
	}
	s, err := spec.Make(in)
	if err != nil {
		return err
	}
	s.Process.Env = atHome(s.Process.Env, home)
	if len(r.Links) > 0 {
		s.Process.Env = spec.MergeEnv(e.linkEnv(r), s.Process.Env)
	}
	s.Process.OOMScoreAdj = cmp.Or(s.Process.OOMScoreAdj, new(OOMScore(0))) // not the engine's, which the kernel spares
	openNetwork(r, s)
	if r.More.Users != nil {
		if err := e.shift(r, s); err != nil {
			return err
		}
	}
	if err := e.injectDevices(s, r.Host.DeviceRequests); err != nil {
		return err
	}
	if s.Linux.Resources.Unified, err = cgroupFiles(r); err != nil {
		return err
	}
	for size, limit := range r.More.Hugepages {
		if countsHugepages() {
			s.Linux.Resources.HugepageLimits = append(s.Linux.Resources.HugepageLimits, specs.LinuxHugepageLimit{Pagesize: size, Limit: limit})
		}
	}
	if e.isSaved(r.ID) {
		if err := e.closeConnections(r.ID, s); err != nil {
			return err
		}
	}
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(e.run(r.ID), "config.json"), data, 0o600)
}

// pause is the program of a container that has none.
const pause = "/pause"

// program puts corebox into a container; its name there says what it does.
func (e *Engine) program(place string) specs.Mount {
	return specs.Mount{Destination: place, Type: "bind", Source: cmp.Or(e.config.Inside, e.config.Program), Options: []string{"bind", "ro"}}
}

// atHome adds HOME to an environment that has none.
func atHome(env []string, home string) []string {
	if slices.ContainsFunc(env, func(e string) bool { return strings.HasPrefix(e, "HOME=") }) {
		return env
	}
	return append(env, "HOME="+home)
}

// namespace returns what a mode such as "host" or "container:NAME" means: see spec.Input.
func (e *Engine) namespace(mode, kind string) (string, error) {
	other, ok := strings.CutPrefix(mode, inContainer)
	if !ok {
		if mode == "host" {
			return mode, nil
		}
		return "", nil
	}
	c, err := e.Find(other)
	if err != nil {
		return "", err
	}
	r := c.Record()
	if !r.Running() && kind == "pid" {
		return "", fmt.Errorf("failed to join PID namespace: container %s is not running", r.ID)
	}
	if !r.Running() {
		return "", errdefs.ErrConflict.WithMessage(fmt.Sprintf("cannot join %s namespace of a non running container: %s", kind, r.ID))
	}
	return fmt.Sprintf("/proc/%d/ns/%s", r.PID, kind), nil
}

// clean removes what a run of a container leaves: its cgroup, its networks, its mounts, its
// shim's folder.
func (e *Engine) clean(id string) error {
	if err := errors.Join(e.runtime.Delete(id, true), e.unplug(id), e.unmountParts(id), unmount(e.memoryPath(id)), e.unmount(id)); err != nil {
		return err // what is still mounted there must not be removed with the folder
	}
	if err := errors.Join(e.removeDockerLayout(id), os.RemoveAll(e.run(id))); err != nil {
		return err
	}
	e.leftovers.note(containerLeftover(id), nil)
	return nil
}

// Settle removes what a container that does not run has left, if that failed when it ended.
func (e *Engine) Settle(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	if r := c.Record(); !r.Running() {
		return errors.Join(e.clean(r.ID), runtime.EndCgroup(e.cgroup(&r)))
	}
	return nil
}
