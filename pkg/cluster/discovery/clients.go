//go:build !client

package discovery

import (
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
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
