package network

import (
	"fmt"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// A drop in one nftables table cannot be overruled from another. So routing is blocked where VPN
// servers and libvirt add their accept rules: in the policy of iptables' chain FORWARD, as dockerd
// does. Only expressions that iptables can decode may go into that table.
const (
	filterTable  = "filter"
	forwardChain = "FORWARD"
	acceptChain  = "COREBOX-FORWARD" // exempts containers from the policy

	// policySet is an empty chain in our own table. It tells the next boxd that the policy is
	// not the administrator's.
	policySet = "policy-set"
)

// A filter is the state of iptables' table of one family.
type filter struct {
	table   *nftables.Table
	forward *nftables.Chain  // nil if there is none
	accept  *nftables.Chain  // likewise
	jumps   []*nftables.Rule // from the first to the second
}

func readFilter(conn *nftables.Conn, family nftables.TableFamily) (*filter, error) {
	f := &filter{table: &nftables.Table{Name: filterTable, Family: family}}
	chains, err := conn.ListChainsOfTableFamily(family)
	if err != nil {
		return nil, fmt.Errorf("cannot read the nftables chains: %w", err)
	}
	for _, c := range chains {
		if c.Table.Name != filterTable {
			continue
		}
		switch c.Name {
		case forwardChain:
			f.forward = c
		case acceptChain:
			f.accept = c
		}
	}
	if f.forward == nil || f.accept == nil {
		return f, nil
	}
	rules, err := conn.GetRules(f.table, f.forward)
	if err != nil {
		return nil, fmt.Errorf("cannot read the chain %s: %w", forwardChain, err)
	}
	for _, rule := range rules {
		if slices.ContainsFunc(rule.Exprs, isAcceptJump) {
			f.jumps = append(f.jumps, rule)
		}
	}
	return f, nil
}

func isAcceptJump(e expr.Any) bool {
	v, ok := e.(*expr.Verdict)
	return ok && v.Chain == acceptChain
}

func (f *filter) drops() bool {
	return f.forward != nil && f.forward.Policy != nil && *f.forward.Policy == nftables.ChainPolicyDrop
}

// setPolicy creates the chain FORWARD if need be.
func (f *filter) setPolicy(conn *nftables.Conn, policy nftables.ChainPolicy) {
	if f.forward == nil {
		f.forward = &nftables.Chain{
			Name: forwardChain, Table: conn.AddTable(f.table),
			Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter,
		}
	}
	f.forward.Policy = &policy
	conn.AddChain(f.forward)
}

// policing adds to the transaction what blocks or unblocks routing between other interfaces, and
// notes in w who has set the policy.
func (r ruler) policing(w *wall) error {
	blocked, wasBlocked, ours := w.blocked.of(r.IsIPv6()), w.wasBlocked.of(r.IsIPv6()), w.policy.of(r.IsIPv6())
	if !blocked && !wasBlocked {
		return nil
	}
	f, err := readFilter(r.Conn, r.Table.Family)
	if err != nil {
		return err
	}
	if !blocked {
		w.policy.set(r.IsIPv6(), false)
		return f.unblock(r.Conn, ours)
	}
	// An administrator who has since changed the policy to ACCEPT keeps that.
	overruled := ours && f.forward != nil
	if !f.drops() && !overruled {
		f.setPolicy(r.Conn, nftables.ChainPolicyDrop)
		ours = true
	}
	w.policy.set(r.IsIPv6(), ours)
	if ours {
		r.Chain(policySet)
	}
	r.Chain(noRouting)
	f.exempt(r.Conn, w)
	return nil
}

// exempt leaves the packets of containers to our own table, and lets other bridges switch.
func (f *filter) exempt(conn *nftables.Conn, w *wall) {
	r := nft.Writer{Conn: conn, Table: f.table}
	c := r.Chain(acceptChain)
	conn.FlushChain(c)
	for _, b := range w.bridges {
		r.Rule(c, nft.ArrivesThrough(b.name), nft.Accept())
		r.Rule(c, nft.LeavesThrough(b.name), nft.Accept())
	}
	for _, name := range w.switches {
		r.Rule(c, nft.ArrivesThrough(name), nft.LeavesThrough(name), nft.Accept())
	}
	if len(f.jumps) == 0 {
		r.Rule(f.forward, nft.Jump(acceptChain))
	}
}

// unblock undoes policing. Under the administrator's own DROP, containers keep their exemption.
func (f *filter) unblock(conn *nftables.Conn, ours bool) error {
	if f.drops() && !ours {
		return nil
	}
	if f.drops() {
		f.setPolicy(conn, nftables.ChainPolicyAccept)
	}
	for _, jump := range f.jumps {
		if err := conn.DelRule(jump); err != nil {
			return err
		}
	}
	if f.accept != nil {
		conn.FlushChain(f.accept) // not deleted: other chains may jump to it
	}
	return nil
}
