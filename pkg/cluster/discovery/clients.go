//go:build !client

package discovery

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// maxFlows bounds the memory for a copy of the kernel's table. A node with more has clients.
const maxFlows = 10000

// hasNoClients reports whether nobody but noded has lately connected to a group's service that has the default drain time.
// The kernel tracks a TCP connection until two minutes after it was closed. In doubt there are clients.
func (d *daemon) hasNoClients(e registrar.Expectation) bool {
	labels := d.labelsOf(e.Container)
	if labels[project.GroupLabel] == "" || hasSetting(labels, "drain") {
		return false
	}
	text, _ := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count") // without it there is no number
	count, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || count == 0 || count > maxFlows {
		return false
	}
	isClient := func(f *netlink.ConntrackFlow) bool {
		source, _ := netip.AddrFromSlice(f.Forward.SrcIP)
		return f.Forward.DstPort == e.Instance.Port && !probe.CameFrom(netip.AddrPortFrom(source.Unmap(), f.Forward.SrcPort))
	}
	for _, family := range []netlink.InetFamily{unix.AF_INET, unix.AF_INET6} {
		flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, family)
		if err != nil || slices.ContainsFunc(flows, isClient) {
			return false
		}
	}
	return true
}

// registerSuccessors comes BEFORE a group's container is withdrawn, so that its service's name does not vanish while a
// container that has just started waits for its next check.
func (d *daemon) registerSuccessors(ctx context.Context, container string) {
	isRegistered := slices.ContainsFunc(d.registrar.Expectations(), func(e registrar.Expectation) bool { return e.Container == container })
	if !isRegistered || d.labelsOf(container)[project.GroupLabel] == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	d.engine.Reload(ctx)
	for _, successor := range d.registrar.CheckSiblings(ctx, container) {
		_, _ = d.settle(ctx, successor) // the caller's own settle reports a store that is away
	}
}

// hasSuccessor reports whether another container serves at the same port of the node, so that no client has to turn elsewhere.
func (d *daemon) hasSuccessor(old registrar.Expectation) bool {
	return !hasSetting(d.labelsOf(old.Container), "drain") && slices.ContainsFunc(d.registrar.Expectations(), func(e registrar.Expectation) bool {
		next, was := e.Instance, old.Instance
		return e.Present && next.Service == was.Service && next.Port == was.Port && next.Protocol == was.Protocol && slices.Equal(next.Addresses, was.Addresses)
	})
}
