package observe

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file reads the kernel's tables of a container's sockets. See proc_net(5).

// The states of a socket that takes clients, as the tables spell them.
const (
	tcpListens = "0A"
	udpIsBound = "07"
)

// Sockets says where a container takes clients, and where it is declared to.
func (o Observer) Sockets(ctx context.Context, c *state.Container) (state.Sockets, error) {
	found, err := o.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return state.Sockets{}, err
	}
	return socketsOf(found.Container, c.Mounts), nil
}

func socketsOf(c container.InspectResponse, mounts []spec.MountedPlace) (s state.Sockets) {
	for port := range c.Config.ExposedPorts {
		if !isIgnored(c, port.Num()) {
			s.Declared = append(s.Declared, port.String())
		}
	}
	for port := range c.HostConfig.PortBindings {
		s.Published = append(s.Published, port.String())
	}
	if c.HostConfig.NetworkMode.IsHost() { // the node's sockets say nothing about the container
		return s
	}
	pid := c.State.Pid
	s.Open = openPorts(readTable(pid, "tcp")+readTable(pid, "tcp6"), tcpListens, "tcp")
	for _, port := range openPorts(readTable(pid, "udp")+readTable(pid, "udp6"), udpIsBound, "udp") {
		if slices.Contains(s.Declared, port) { // a client's socket looks the same
			s.Open = append(s.Open, port)
		}
	}
	s.SharesSocket = len(withSockets(mounts, readTable(pid, "unix"))) > 0
	return s
}

func readTable(pid int, table string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table)) // the process may have exited
	return string(text)
}

// openPorts returns the ports of a table's sockets in a state, such as "80/tcp". It leaves out the loopback addresses, at one
// of which the engine's resolver listens.
func openPorts(table, inState, protocol string) (ports []string) {
	const loopback6 = "00000000000000000000000001000000"
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 4 || fields[3] != inState {
			continue
		}
		address, port, _ := strings.Cut(fields[1], ":")
		isIPv4 := len(address) == 8 || strings.HasPrefix(address, "0000000000000000FFFF0000")
		isLoopback := address == loopback6 || isIPv4 && strings.HasSuffix(address, "7F")
		if number, err := strconv.ParseUint(port, 16, 16); err == nil && !isLoopback {
			ports = append(ports, fmt.Sprint(number, "/", protocol))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// withSockets returns the mounts that have a listening socket of a table. /var/run is a link to /run in nearly all images.
func withSockets(mounts []spec.MountedPlace, table string) []spec.MountedPlace {
	resolved := func(name string) string { return strings.Replace(name+"/", "/var/run/", "/run/", 1) }
	paths := listeningPaths(table)
	return state.Without(mounts, func(m spec.MountedPlace) bool {
		return !slices.ContainsFunc(paths, func(socket string) bool { return strings.HasPrefix(resolved(socket), resolved(m.Target)) })
	})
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
