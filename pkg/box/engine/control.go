package engine

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/blkiodev"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/box/spec"
	group "github.com/corebox-os/corebox/pkg/model/project"
)

// Pause stops all processes of a container, without their noticing, until Unpause.
func (e *Engine) Pause(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if r.Status != container.StateRunning {
		if r.Status == container.StatePaused {
			return errdefs.ErrConflict.WithMessage("Container " + r.ID + " is already paused")
		}
		return notRunning(&r)
	}
	if err := e.runtime.Pause(r.ID); errors.Is(err, runtime.ErrEnded) || err != nil && unix.Kill(r.PID, 0) == unix.ESRCH {
		return notRunning(&r)
	} else if err != nil {
		return err
	}
	defer e.Events.Container("pause", &r, nil) // AFTER the record has changed: listeners inspect it
	return e.noteStatus(c, container.StatePaused)
}

// Unpause lets a paused container go on.
func (e *Engine) Unpause(c *Container) error {
	c.work.Lock()
	defer c.work.Unlock()
	r := c.Record()
	if r.Status != container.StatePaused {
		return errdefs.ErrConflict.WithMessage("Container " + r.ID + " is not paused")
	}
	if err := e.runtime.Resume(r.ID); err != nil {
		return err
	}
	defer e.Events.Container("unpause", &r, nil)
	return e.noteStatus(c, container.StateRunning)
}

// Hold pauses a container until release is called, unless it stands still or has ended anyway.
func (e *Engine) Hold(c *Container) (release func(), err error) {
	if err = e.Pause(c); errdefs.IsConflict(err) {
		return func() {}, nil
	}
	return func() { e.Unpause(c) }, err
}

// noteStatus is for a container that ran a moment ago, and may have ended since.
func (e *Engine) noteStatus(c *Container, status container.ContainerState) error {
	return e.update(c, func(r *Record) {
		if r.Running() {
			r.Status = status
		}
	})
}

// Rename gives a container another name.
func (e *Engine) Rename(c *Container, name string) error {
	name = strings.TrimPrefix(name, "/")
	if err := checkName(name); err != nil {
		return err
	}
	if c.Record().Name == name {
		return wrong("Renaming a container with the same name as its current name")
	}
	return e.renameWith(c, name, e.update, func(*Record) {})
}

// renameWith stores a new name together with another change. store is update or insist.
func (e *Engine) renameWith(c *Container, name string, store func(*Container, func(*Record)) error, change func(*Record)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := c.checkUnpinned(); err != nil {
		return err
	}
	if err := e.checkUnreadable(name); err != nil {
		return err
	}
	if other := e.index.names[name]; other != nil {
		return nameConflict(name, other)
	}
	old := c.Record() // another rename may have been quicker
	err := store(c, func(r *Record) {
		r.Name = name
		change(r)
	})
	if err != nil {
		return err
	}
	delete(e.index.names, old.Name)
	e.index.names[name] = c
	e.Networks.Rename(old.ID, name)
	e.Events.Container("rename", &old, map[string]string{"name": name, "oldName": "/" + old.Name})
	return nil
}

// Update changes limits and the restart policy of a container, at once if it runs.
func (e *Engine) Update(c *Container, ask container.UpdateConfig) error {
	return e.UpdateUnified(c, ask, nil)
}

// UpdateUnified is Update, and also changes the given settings of More.Unified.
func (e *Engine) UpdateUnified(c *Container, ask container.UpdateConfig, settings map[string]string) error {
	c.work.Lock()
	defer c.work.Unlock()
	if err := c.checkUnpinned(); err != nil {
		return err
	}
	r := c.Record()
	host := *r.Host
	change(&host.Resources, &ask.Resources)
	if r.Config.Labels[group.GroupLabel] != "" {
		host.Annotations = map[string]string{group.UpdatedAnnotation: "true"}
		maps.Copy(host.Annotations, r.Host.Annotations)
	}
	if ask.RestartPolicy.Name != "" {
		if r.Host.AutoRemove && !ask.RestartPolicy.IsNone() {
			return errdefs.ErrConflict.WithMessage("Restart policy cannot be updated because AutoRemove is enabled for the container")
		}
		if err := spec.CheckRestart(ask.RestartPolicy, r.Host.AutoRemove); err != nil {
			return err
		}
		host.RestartPolicy = ask.RestartPolicy
	}
	if err := checkProcessors(&ask.Resources); err != nil {
		return err
	}
	translate := spec.Resources
	if r.More.ofPod() {
		translate = spec.PodResources
	}
	limits, err := translate(&host.Resources, unified())
	if err != nil {
		return err
	}
	limits.Unified = settings
	if r.Running() {
		if err := e.runtime.Update(r.ID, limits); err != nil {
			return err
		}
	}
	defer e.Events.Container("update", &r, nil)
	merged := r.More.Unified
	if len(settings) > 0 {
		merged = map[string]string{} // copies of the record share the old map
		maps.Copy(merged, r.More.Unified)
		maps.Copy(merged, settings)
	}
	return e.update(c, func(r *Record) { r.Host, r.More.Unified = &host, merged })
}

// change takes over the limits that are given.
func change(to, from *container.Resources) {
	for _, n := range []struct{ to, from *int64 }{
		{&to.CPUShares, &from.CPUShares}, {&to.Memory, &from.Memory}, {&to.NanoCPUs, &from.NanoCPUs}, {&to.CPUPeriod, &from.CPUPeriod},
		{&to.CPUQuota, &from.CPUQuota}, {&to.MemoryReservation, &from.MemoryReservation}, {&to.MemorySwap, &from.MemorySwap},
		{&to.CPURealtimePeriod, &from.CPURealtimePeriod}, {&to.CPURealtimeRuntime, &from.CPURealtimeRuntime},
	} {
		if *n.from != 0 {
			*n.to = *n.from
		}
	}
	to.CpusetCpus = cmp.Or(from.CpusetCpus, to.CpusetCpus)
	to.CpusetMems = cmp.Or(from.CpusetMems, to.CpusetMems)
	to.BlkioWeight = cmp.Or(from.BlkioWeight, to.BlkioWeight)
	if from.PidsLimit != nil {
		to.PidsLimit = new(max(*from.PidsLimit, 0))
	}
	for _, list := range []struct{ to, from *[]*blkiodev.ThrottleDevice }{
		{&to.BlkioDeviceReadBps, &from.BlkioDeviceReadBps}, {&to.BlkioDeviceWriteBps, &from.BlkioDeviceWriteBps},
		{&to.BlkioDeviceReadIOps, &from.BlkioDeviceReadIOps}, {&to.BlkioDeviceWriteIOps, &from.BlkioDeviceWriteIOps},
	} {
		if len(*list.from) > 0 {
			*list.to = *list.from
		}
	}
	if len(from.BlkioWeightDevice) > 0 {
		to.BlkioWeightDevice = from.BlkioWeightDevice
	}
}

// Top returns what ps says of a container's processes.
func (e *Engine) Top(c *Container, arguments string) (*container.TopResponse, error) {
	r := c.Record()
	if !r.Running() {
		return nil, notRunning(&r)
	}
	arguments = cmp.Or(arguments, "-ef")
	processes, err := e.runtime.Processes(r.ID)
	if err != nil {
		return nil, err
	}
	words := strings.Fields(arguments)
	for _, pid := range processes { // or it shows only those of root without a terminal
		words = append(words, "-p", strconv.Itoa(pid))
	}
	out, err := e.applet("ps", words...).Output()
	if err != nil {
		return nil, wrong("error running ps: %v", err)
	}
	lines := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	top := &container.TopResponse{Titles: strings.Fields(lines[0]), Processes: [][]string{}}
	at := slices.Index(top.Titles, "PID")
	if at < 0 {
		return nil, wrong("Couldn't find PID field in ps output")
	}
	for _, line := range lines[1:] {
		fields := strings.Fields(line)
		if len(fields) <= at {
			continue
		}
		if pid, err := strconv.Atoi(fields[at]); err != nil || !slices.Contains(processes, pid) {
			continue
		}
		last := min(len(top.Titles), len(fields)) - 1 // the last column may have spaces
		top.Processes = append(top.Processes, append(fields[:last:last], strings.Join(fields[last:], " ")))
	}
	return top, nil
}
