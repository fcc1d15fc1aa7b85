package observe

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/shipping"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has what only a transaction looks at.

// findEntrance comes AFTER the record and the places.
func (v observation) findEntrance() {
	facts := &v.Entrance
	facts.IsClosed = entrance.IsClosed(v.Local)
	facts.HasRebooted = v.Record.Transaction.IsOpen() && !Exists(BootMark(v.Local, state.TransactionMark))
	if v.Purpose != spec.Trial {
		return
	}
	for _, p := range v.Places() {
		found := v.Volumes[p.Volume]
		hasDevice := found.Options["device"] != "" && found.BoundPath() == "" && !found.IsInMemory()
		if hasDevice || IsOnNetwork(p.Path) {
			facts.Remote = append(facts.Remote, p.Location)
		}
	}
	facts.Sockets = map[string][]spec.MountedPlace{}
	isOrdered := v.Transaction() != project.Transaction{}
	for i, c := range v.Containers {
		if !c.Condition.Runs() {
			continue
		}
		pid := v.Engine.Containers[i].State.Pid
		if len(c.Mounts) > 0 {
			facts.Sockets[c.Service] = append(facts.Sockets[c.Service], withSockets(c.Mounts, readTable(pid, "unix"))...)
		}
		if isOrdered && socketsOf(v.Engine.Containers[i], c.Mounts).IsServer() {
			facts.Servers = append(facts.Servers, c.Service)
		}
	}
}

// Activity returns the counters of a container that runs.
func (o Observer) Activity(ctx context.Context, c *state.Container) (a state.Activity, err error) {
	response, err := o.Engine.ContainerStats(ctx, c.ID, client.ContainerStatsOptions{})
	if err != nil {
		return a, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	var stats container.StatsResponse
	err = json.NewDecoder(response.Body).Decode(&stats)
	a.CPU = time.Duration(stats.CPUStats.CPUUsage.TotalUsage)
	for _, entry := range stats.BlkioStats.IoServiceBytesRecursive {
		a.Bytes += entry.Value
	}
	for _, traffic := range stats.Networks {
		a.Received += traffic.RxBytes
	}
	if err != nil {
		return a, err
	}
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return a, err
	}
	a.Bytes = max(a.Bytes, diskTraffic(strconv.Itoa(found.Container.State.Pid)))
	return a, nil
}

// diskTraffic returns the bytes that a process and its descendants have read from disks, or have written for them. A cgroup
// counts a write only when it reaches the disk, which can be half a minute later. See proc_pid_io(5).
func diskTraffic(pid string) (bytes uint64) {
	counters, _ := os.ReadFile("/proc/" + pid + "/io") // the parent of a process that has exited has its counters
	for line := range strings.Lines(string(counters)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if count, err := strconv.ParseUint(value, 10, 64); err == nil && (name == "read_bytes" || name == "write_bytes") {
			bytes += count
		}
	}
	threads, _ := filepath.Glob("/proc/" + pid + "/task/*/children") // the pattern is valid
	for _, thread := range threads {
		children, _ := os.ReadFile(thread) // it may have exited
		for child := range strings.FieldsSeq(string(children)) {
			bytes += diskTraffic(child)
		}
	}
	return bytes
}

// WroteBetween reports whether a file below some paths has last been written between two times. It gives up where Stamp does.
func (Observer) WroteBetween(paths []string, from, to time.Time) (wrote bool) {
	count := 0
	for _, top := range paths {
		_ = filepath.WalkDir(top, func(_ string, entry fs.DirEntry, err error) error { // it returns no error
			count++
			if wrote || count > maxStamped {
				return fs.SkipAll
			}
			if err != nil || !shipping.IsContent(entry) {
				return nil
			}
			info, err := entry.Info()
			wrote = err == nil && !info.ModTime().Before(from) && !info.ModTime().After(to)
			return nil
		})
	}
	return wrote
}

// Stamp changes with the content of some paths, unless they are too large.
func (Observer) Stamp(paths []string) string {
	return strings.Join(lists.Map(paths, Stamp), "")
}
