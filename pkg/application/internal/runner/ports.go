package runner

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/internal/box/hostport"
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
		case !usesHostNetwork && slices.ContainsFunc(hostport.Listeners(p.Protocol == "udp", uint16(number)), p.overlaps):
			f.failf(s, "publishes the port %d/%s, on which a program of the node listens; %s", number, p.Protocol, fix)
		}
	}
}
