package runner

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/node/resolv"
)

type publishedPort struct {
	HostIP              netip.Addr `json:"host_ip"`
	Published, Protocol string
}

func (p publishedPort) overlaps(address netip.Addr) bool {
	isAny := func(a netip.Addr) bool { return !a.IsValid() || a.IsUnspecified() }
	return isAny(p.HostIP) || isAny(address) || p.HostIP == address.Unmap()
}

func (f *forecast) checkPorts(s service) {
	usesHostNetwork := slices.ContainsFunc(f.containers, func(c container.Summary) bool { return f.isOwn(c) && c.HostConfig.NetworkMode == "host" })
	for _, p := range field[[]publishedPort](s.Definition, "ports") {
		number, err := strconv.ParseUint(p.Published, 10, 16)
		if err != nil || number == 0 || field[string](s.Definition, "network_mode") == "host" { // the engine chooses, or publishes nothing
			continue
		}
		holder := slices.IndexFunc(f.containers, func(c container.Summary) bool {
			return slices.ContainsFunc(c.Ports, func(has container.PortSummary) bool {
				return has.PublicPort == uint16(number) && has.Type == p.Protocol && p.overlaps(has.IP)
			})
		})
		const fix = "publish another port, or choose another node with deploy.placement.constraints"
		switch {
		case holder >= 0 && f.isOwn(f.containers[holder]):
		case holder >= 0:
			f.failf(s, "publishes the port %d/%s, which the container %s has; %s", number, p.Protocol, strings.TrimPrefix(f.containers[holder].Names[0], "/"), fix)
		case !usesHostNetwork && s.Lock == nil && isBound(p, uint16(number)): // a standby's container may have started since the list was made
			f.failf(s, "publishes the port %d/%s, on which a program of the node listens; %s", number, p.Protocol, fix)
		}
	}
}

// isBound asks the kernel, because binding the port could take it from a container that is starting.
func isBound(p publishedPort, number uint16) bool {
	list := netlink.SocketDiagTCP
	if p.Protocol == "udp" {
		list = netlink.SocketDiagUDP
	}
	v4, _ := list(unix.AF_INET) // without an answer, the turn finds out
	v6, _ := list(unix.AF_INET6)
	return slices.ContainsFunc(slices.Concat(v4, v6), func(socket *netlink.Socket) bool {
		address, _ := netip.AddrFromSlice(socket.ID.Source) // the kernel's is valid
		listens := socket.ID.DestinationPort == 0
		isResolver := address.Unmap().String() == resolv.Local // boxd publishes around it
		return listens && socket.ID.SourcePort == number && p.overlaps(address.Unmap()) && !isResolver
	})
}
