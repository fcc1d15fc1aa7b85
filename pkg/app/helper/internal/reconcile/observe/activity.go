package observe

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/entrance"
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
	facts.Sockets = map[string][]spec.Place{}
	isOrdered := v.Transaction() != project.Transaction{}
	for i, c := range v.Containers {
		if !c.Condition.Runs() {
			continue
		}
		pid := v.Engine.Containers[i].State.Pid
		if len(c.Mounts) > 0 {
			facts.Sockets[c.Service] = append(facts.Sockets[c.Service], withSockets(c.Mounts, readTable(pid, "unix"))...)
		}
		if isOrdered && isServer(pid) {
			facts.Servers = append(facts.Servers, c.Service)
		}
	}
}

// withSockets returns the mounts that have a listening socket of a table. /var/run is a link to /run in nearly all images.
func withSockets(mounts []spec.Place, table string) []spec.Place {
	resolved := func(name string) string { return strings.Replace(name+"/", "/var/run/", "/run/", 1) }
	paths := listeningPaths(table)
	return state.Without(mounts, func(m spec.Place) bool {
		return !slices.ContainsFunc(paths, func(socket string) bool { return strings.HasPrefix(resolved(socket), resolved(m.Target)) })
	})
}

// IsServer reports whether a container listens on a socket that other containers can reach.
func (o Observer) IsServer(ctx context.Context, c *state.Container) bool {
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	return err == nil && isServer(found.Container.State.Pid)
}

func isServer(pid int) bool {
	return listensOnTCP(readTable(pid, "tcp")+readTable(pid, "tcp6")) || len(listeningPaths(readTable(pid, "unix"))) > 0
}

func readTable(pid int, table string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table)) // the process may have exited
	return string(text)
}

// listensOnTCP leaves out the loopback addresses, at one of which the engine's resolver listens. See proc_net(5).
func listensOnTCP(table string) bool {
	const listen, loopback6 = "0A", "00000000000000000000000001000000"
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 4 || fields[3] != listen {
			continue
		}
		address, _, _ := strings.Cut(fields[1], ":")
		isIPv4 := len(address) == 8 || strings.HasPrefix(address, "0000000000000000FFFF0000")
		isLoopback := address == loopback6 || isIPv4 && strings.HasSuffix(address, "7F")
		if !isLoopback {
			return true
		}
	}
	return false
}

func listeningPaths(table string) (paths []string) {
	const accepts = "00010000" // __SO_ACCEPTCON
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > 7 && fields[3] == accepts && strings.HasPrefix(fields[7], "/") {
			paths = append(paths, fields[7])
		}
	}
	return paths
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
	return a, err
}

// Stamp changes with the content of some paths, unless they are too large.
func (Observer) Stamp(paths []string) (all string) {
	for _, name := range paths {
		all += Stamp(name)
	}
	return all
}
