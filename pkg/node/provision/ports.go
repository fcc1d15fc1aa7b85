//go:build !client

package provision

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides which of the ports that Compose services publish need a listener after a trial: those that have had one.

// closedPorts returns the IDs of the groups' TCP ports that accept no connection although their checks may pass.
// A container's own health check, for one, passes for all its ports alike. A port that is open for one client counts as closed.
func closedPorts(ctx context.Context, groups []string, results []drainer.Result) (ids []string) {
	dialer := net.Dialer{Timeout: time.Second}
	for _, r := range results {
		isUntried := r.Port.Endpoint.IsValid() && !r.Presumed
		if !isUntried || !slices.Contains(groups, r.Group) {
			continue
		}
		conn, err := dialer.DialContext(ctx, "tcp", r.Port.Endpoint.String())
		if err != nil {
			ids = append(ids, r.ID)
			continue
		}
		_ = conn.Close() // connecting was the test
	}
	return append(ids, portsOfTransfers(results)...)
}

// portsOfTransfers returns the IDs of the open ports that Compose services have only for one client.
func portsOfTransfers(results []drainer.Result) (ids []string) {
	for _, r := range results {
		if !r.Presumed || r.Problem != "" {
			continue
		}
		own := lists.Filter(results, func(other drainer.Result) bool { return isSameService(r, other) })
		open := lists.Filter(own, func(other drainer.Result) bool { return other.Problem == "" })
		target := func(r drainer.Result) uint16 { return r.Port.Target }
		if slices.Contains(project.PortsForOneClient(lists.Map(own, target), lists.Map(open, target)), r.Port.Target) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// workedPorts returns serviceGate.worked for the node that has this root directory.
func workedPorts(root string, results []drainer.Result) (ids []string) {
	for _, r := range results {
		if r.Presumed && (projectdir.Local{Root: root, Group: r.Group}).HasWorked(r.Port.Service, r.Port.Target) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// isSamePort reports whether two results are about one TCP port of a Compose service, on the node or in its containers.
// The name does not tell: a UDP port shares it, and it passes to any lower port that is added.
func isSamePort(a, b drainer.Result) bool {
	if a.ID == b.ID {
		return true
	}
	return isSameService(a, b) && (a.Port.Target == b.Port.Target || a.Port.Endpoint.Port() == b.Port.Endpoint.Port())
}

func isSameService(a, b drainer.Result) bool {
	return a.Port.Service != "" && a.Port.Service == b.Port.Service && a.Group == b.Group
}

// predecessors returns what a port was before the trial, for each container of its service.
func (g serviceGate) predecessors(r drainer.Result) []drainer.Result {
	return slices.DeleteFunc(slices.Clone(g.Before), func(old drainer.Result) bool { return !isSamePort(old, r) })
}

// wasOpen takes one of Before.
func (g serviceGate) wasOpen(old drainer.Result) bool {
	return old.Problem == "" && !slices.Contains(g.Closed, old.ID)
}

// isUnused reports whether a Compose service's port has never been seen to accept a connection. Many files publish
// ports for features that are off.
func (g serviceGate) isUnused(r drainer.Result, now []drainer.Result) bool {
	if !r.Presumed || slices.Contains(g.worked, r.ID) {
		return false
	}
	if before := g.predecessors(r); len(before) > 0 {
		return !slices.ContainsFunc(before, g.wasOpen)
	}
	container, _, _ := strings.Cut(r.ID, ":")
	hasStarted := slices.ContainsFunc(now, func(other drainer.Result) bool {
		return other.Problem == "" && other.Port.Service != "" && strings.HasPrefix(other.ID, container+":")
	})
	return hasStarted || !g.awaitsListeners && !g.replacesOpenPort(r, now)
}

// replacesOpenPort reports whether a new port has taken the name of an open one that its service no longer publishes.
// The service has then moved to other numbers, and its clients need it there.
func (g serviceGate) replacesOpenPort(r drainer.Result, now []drainer.Result) bool {
	return slices.ContainsFunc(g.Before, func(old drainer.Result) bool {
		isStillPublished := slices.ContainsFunc(now, func(other drainer.Result) bool { return isSamePort(old, other) })
		return isSameService(old, r) && old.Name == r.Name && g.wasOpen(old) && !isStillPublished
	})
}

// unusedPorts returns the names of a group's ports that have had no listener since they were deployed, after a trial has
// accepted them. It takes the names from before. A port that has lost its listener is not among them.
func (g serviceGate) unusedPorts(group string, before []string, now []drainer.Result) []string {
	hasLostListener := func(old drainer.Result) bool { return old.Presumed && !slices.Contains(before, old.Name) }
	unused := slices.Clone(before)
	for _, r := range now {
		switch {
		case r.Group != group || !r.Presumed:
		case r.Problem == "", slices.Contains(g.worked, r.ID):
			unused = slices.DeleteFunc(unused, func(name string) bool { return name == r.Name })
		case !slices.ContainsFunc(g.predecessors(r), hasLostListener) && !slices.Contains(unused, r.Name):
			unused = append(unused, r.Name)
		}
	}
	return unused
}
