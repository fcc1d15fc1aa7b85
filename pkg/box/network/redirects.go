package network

import (
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// Each address of a replica leads to the container that serves. The rules for that are in the
// CLIENTS' network namespaces, because the host does not filter what stays on a network. They apply
// to new connections, and connection tracking keeps the others where they are.

const redirectsTable = "corebox-replicas"

// redirects has the address that a container reaches in place of another.
type redirects map[netip.Addr]netip.Addr

// updateRedirects brings the rules in all containers up to date. It tries a failure again at the next change. The caller holds mu.
func (n *Networks) updateRedirects() {
	if !n.restored {
		return
	}
	targets := n.targets()
	var writers sync.WaitGroup // each mostly waits for the kernel
	for _, m := range n.members {
		wanted := redirects{}
		for l, to := range targets {
			isPeer := serviceOf(l.Replica) == serviceOf(m.replica) // the members of a cluster must reach a new one before it serves
			if m.plugs[l.Network] != nil && !isPeer {
				wanted[l.Address] = to
			}
		}
		isCurrent := !m.unsteered && maps.Equal(wanted, m.redirects)
		if isCurrent || m.stage == ended {
			continue
		}
		writers.Go(func() {
			err := wanted.write(m.namespace, m.redirects)
			m.redirects, m.unsteered = wanted, err != nil
			if err != nil {
				n.log.WithError(err).WithField("container", m.id).Error("cannot lead the container's connections to a replaced service")
			}
		})
	}
	writers.Wait()
}

// targets returns where each leased address leads, unless that is the address itself.
func (n *Networks) targets() map[lease]netip.Addr {
	targets, leaders := map[lease]netip.Addr{}, n.leaders()
	for _, l := range n.leases {
		leader := leaders[l.Replica]
		if leader == nil || leader.plugs[l.Network] == nil || leader.has(l) {
			continue
		}
		if slices.ContainsFunc(n.twins(leader), func(twin *member) bool { return twin.lingers && twin.has(l) }) {
			continue
		}
		for _, to := range addresses(leader.plugs[l.Network]) {
			if to.Is6() == l.Address.Is6() {
				targets[l] = to
			}
		}
	}
	return targets
}

func (m *member) has(l lease) bool {
	s := m.plugs[l.Network]
	return s != nil && slices.Contains(addresses(s), l.Address)
}

// write replaces the rules of a namespace in one transaction.
func (wanted redirects) write(namespace string, before redirects) error {
	file, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	conn, err := nft.Inside(file)
	if err != nil {
		return err
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		r := ruler{nft.NewWriter(conn, family, redirectsTable)}
		r.Create()
		r.redirecting(wanted)
	}
	if err := conn.Flush(); err != nil {
		return err
	}
	return inside(namespace, func(_ netlink.NsFd, h *netlink.Handle) error {
		_, v4 := h.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, movedFlows{before, wanted})
		_, v6 := h.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET6, movedFlows{before, wanted})
		return errors.Join(v4, v6)
	})
}

func (r ruler) redirecting(wanted redirects) {
	c := r.Hook("output", nftables.ChainTypeNAT, nftables.ChainHookOutput, nftables.ChainPriorityNATDest)
	r.Conn.FlushChain(c)
	// A connection that is older than the namespace's connection tracking looks new. The match on
	// the state also keeps that tracking on while there is no other rule.
	r.Rule(c, nft.HasState(expr.CtStateBitNEW), nft.Protocol(unix.IPPROTO_TCP), nft.TCPFlags().Masked(nft.SYN).Is(0), nft.Return())
	for from, to := range wanted {
		if from.Is6() == r.IsIPv6() {
			r.Rule(c, nft.ToNetwork(exactly(from)), nft.DNAT(to, 0))
		}
	}
}

// movedFlows matches the UDP flows to an address that now leads elsewhere. They would never end by themselves.
type movedFlows struct{ before, now redirects }

func (f movedFlows) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	to, _ := netip.AddrFromSlice(flow.Forward.DstIP)
	return flow.Forward.Protocol == unix.IPPROTO_UDP && f.before[to.Unmap()] != f.now[to.Unmap()]
}
