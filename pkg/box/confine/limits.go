package confine

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A container's limits are written twice. The node's rules hold against a container that forges packets or edits its own rules.
// The rules in the container's network namespace also see what stays on a network, and outlast a flush of the node's ruleset.
// See docs/adr/0185-limits-of-a-container.md.

const limitsTable = "corebox-egress"

// A Policy says where a container may not open connections to. The zero value allows everything.
type Policy struct {
	Metadata []netip.Addr // it gets no TCP to these, except for DNS

	IsConfined bool // it reaches only what follows
	Addresses  []netip.Addr
	Ports      []Port
}

// A Client is a source of packets: an address on a bridge, all of a bridge, or a cgroup in the node's network namespace.
type Client struct {
	Bridge  string
	Address netip.Addr
	Cgroup  Cgroup

	Policy string // a key of Limits.Policies, or "" for none
	// Application keeps a cgroup from the ports of sites. It is "" for what may reach them.
	Application string
	// IsKeptFromStore closes the node's own store to a cgroup. The store lets every local program write.
	IsKeptFromStore bool
}

// Limits are all that the node's rules depend on.
type Limits struct {
	Policies map[string]Policy
	Clients  []Client // the first that matches decides
	Sites    []Site
	// Marked are the bridges whose connections to other nodes get the mark of a container. Without any, nothing gets it.
	Marked []string
}

// IsEmpty reports whether the node needs no rules.
func (l Limits) IsEmpty() bool { return len(l.Clients)+len(l.Sites)+len(l.Marked) == 0 }

// Commit replaces the node's table in one transaction.
func (l Limits) Commit() (ruleset.Seal, error) {
	seal, err := commit(limitsTable, !l.IsEmpty(), func(w nft.Writer) {
		l.limit(w)
		l.guardSites(w)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot write the nftables table %s: %w", limitsTable, err)
	}
	return seal, nil
}

// limit comes AFTER the translation of published ports, so it sees which container a connection leads to.
func (l Limits) limit(w nft.Writer) {
	verdicts := map[string]nft.Action{"": nft.Accept()}
	for _, name := range slices.Sorted(maps.Keys(l.Policies)) {
		c := w.Chain(fmt.Sprint("policy-", len(verdicts)))
		l.Policies[name].fill(w, c)
		verdicts[name] = nft.Goto(c.Name)
	}
	bridges, cgroups := w.Chain("bridges"), w.Chain("cgroups")
	for _, c := range l.Clients {
		if c.IsKeptFromStore {
			w.Rule(cgroups, isIn(c.Cgroup), nft.OpensTCP(), nft.ToPort(layout.ClientPort), nft.ToLocal(), reset())
		}
		switch {
		case c.Bridge == "":
			w.Rule(cgroups, isIn(c.Cgroup), verdicts[c.Policy])
		case c.Address.IsValid():
			w.Rule(bridges, nft.ArrivesThrough(c.Bridge), nft.From(c.Address), verdicts[c.Policy])
		default:
			w.Rule(bridges, nft.ArrivesThrough(c.Bridge), verdicts[c.Policy])
		}
	}
	w.Rule(w.Filter("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter), isNew(), nft.Goto(bridges.Name))
	w.Rule(w.Filter("input", nftables.ChainHookInput, nftables.ChainPriorityFilter), isNew(), nft.Goto(bridges.Name))
	w.Rule(w.Filter("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter), isNew(), nft.Goto(cgroups.Name))
}

func (p Policy) fill(w nft.Writer, c *nftables.Chain) {
	const dns = 53
	for _, address := range p.Metadata {
		w.Rule(c, nft.To(address), nft.OpensTCP(), nft.Not(nft.ToPort(dns)), reset())
	}
	if !p.IsConfined {
		return
	}
	w.Rule(c, nft.HasState(expr.CtStateBitINVALID), nft.Drop()) // an error for a late segment might end its connection
	rejectAllBut(w, c, p.exceptions())
}

// exceptions match the packets that stay in the application.
func (p Policy) exceptions() (all []nft.Match) {
	const neighborSolicitation, neighborAdvertisement = 135, 136
	for _, kind := range []byte{neighborSolicitation, neighborAdvertisement} {
		all = append(all, slices.Concat(nft.Protocol(unix.IPPROTO_ICMPV6), nft.ICMPType().Is(kind)))
	}
	all = append(all, lists.Map(p.Addresses, nft.To)...)
	for _, port := range p.Ports {
		all = append(all, slices.Concat(nft.To(port.Address.Addr()), nft.ToService(port.UDP, port.Address.Port())))
	}
	return all
}

// isNew matches all but the packets of connections that the rules have let through, or that a visitor has opened.
func isNew() nft.Match { return nft.Not(nft.Established()) }

// WriteInside replaces a container's table in its network namespace. The zero Policy removes it.
// A container that shares another's namespace names its cgroup.
func (p Policy) WriteInside(namespace *os.File, cgroup Cgroup) error {
	name, sender := limitsTable, nft.Match{}
	if cgroup != (Cgroup{}) {
		name, sender = fmt.Sprint(limitsTable, "-", cgroup.inode), isIn(cgroup)
	}
	fill := func(w nft.Writer) {
		c := w.Chain("policy")
		w.Rule(c, nft.LeavesThrough("lo"), nft.Accept())
		p.fill(w, c)
		w.Rule(w.Filter("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter), isNew(), sender, nft.Goto(c.Name))
	}
	if !p.IsConfined && len(p.Metadata) == 0 {
		fill = nil
	}
	if err := replace(name, fill, nftables.WithNetNSFd(int(namespace.Fd()))); err != nil {
		return fmt.Errorf("cannot write the nftables table %s in the container: %w", name, err)
	}
	return nil
}
