package confine

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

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
	seal, err := commit(limitsTable, !l.IsEmpty(), func(w writer) {
		l.limit(w)
		l.guardSites(w)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot write the nftables table %s: %w", limitsTable, err)
	}
	return seal, nil
}

// limit comes AFTER the translation of published ports, so it sees which container a connection leads to.
func (l Limits) limit(w writer) {
	verdicts := map[string]match{"": verdict(expr.VerdictAccept)}
	for _, name := range slices.Sorted(maps.Keys(l.Policies)) {
		c := w.chain(fmt.Sprint("policy-", len(verdicts)))
		l.Policies[name].fill(w, c)
		verdicts[name] = goTo(c)
	}
	bridges, cgroups := w.chain("bridges"), w.chain("cgroups")
	for _, c := range l.Clients {
		if c.IsKeptFromStore {
			w.rule(cgroups, isIn(c.Cgroup), opensTCP(), toPort(layout.ClientPort), goesToType(unix.RTN_LOCAL), reset())
		}
		switch {
		case c.Bridge == "":
			w.rule(cgroups, isIn(c.Cgroup), verdicts[c.Policy])
		case c.Address.IsValid():
			w.rule(bridges, arrivesThrough(c.Bridge), comesFrom(c.Address), verdicts[c.Policy])
		default:
			w.rule(bridges, arrivesThrough(c.Bridge), verdicts[c.Policy])
		}
	}
	w.rule(w.base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter), isNew(), goTo(bridges))
	w.rule(w.base("input", nftables.ChainHookInput, nftables.ChainPriorityFilter), isNew(), goTo(bridges))
	w.rule(w.base("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter), isNew(), goTo(cgroups))
}

func (p Policy) fill(w writer, c *nftables.Chain) {
	const dns = 53
	for _, address := range p.Metadata {
		w.rule(c, goesTo(address), opensTCP(), not(toPort(dns)), reset())
	}
	if !p.IsConfined {
		return
	}
	w.rule(c, hasState(expr.CtStateBitINVALID), verdict(expr.VerdictDrop)) // an error for a late segment might end its connection
	w.confine(c, p.exceptions())
}

// exceptions match the packets that stay in the application.
func (p Policy) exceptions() (all []match) {
	const neighborSolicitation, neighborAdvertisement = 135, 136
	for _, kind := range []byte{neighborSolicitation, neighborAdvertisement} {
		all = append(all, slices.Concat(protocol(unix.IPPROTO_ICMPV6), equals(transport(0, 1), []byte{kind})))
	}
	for _, address := range p.Addresses {
		all = append(all, goesTo(address))
	}
	for _, port := range p.Ports {
		kind := byte(unix.IPPROTO_TCP)
		if port.UDP {
			kind = unix.IPPROTO_UDP
		}
		all = append(all, slices.Concat(goesTo(port.Address.Addr()), protocol(kind), toPort(port.Address.Port())))
	}
	return all
}

// isNew matches all but the packets of connections that the rules have let through, or that a visitor has opened.
func isNew() match {
	known := expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED
	return hasBits(&expr.Ct{Key: expr.CtKeySTATE, Register: register}, binaryutil.NativeEndian.PutUint32(known), make([]byte, 4))
}

// WriteInside replaces a container's table in its network namespace. The zero Policy removes it.
// A container that shares another's namespace names its cgroup.
func (p Policy) WriteInside(namespace *os.File, cgroup Cgroup) error {
	name, sender := limitsTable, match{}
	if cgroup != (Cgroup{}) {
		name, sender = fmt.Sprint(limitsTable, "-", cgroup.inode), isIn(cgroup)
	}
	fill := func(w writer) {
		c := w.chain("policy")
		w.rule(c, leavesThrough("lo"), verdict(expr.VerdictAccept))
		p.fill(w, c)
		w.rule(w.base("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter), isNew(), sender, goTo(c))
	}
	if !p.IsConfined && len(p.Metadata) == 0 {
		fill = nil
	}
	if err := replace(name, fill, nftables.WithNetNSFd(int(namespace.Fd()))); err != nil {
		return fmt.Errorf("cannot write the nftables table %s in the container: %w", name, err)
	}
	return nil
}
