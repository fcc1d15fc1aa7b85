package confine

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const tableName = "corebox-rehearsal"

// A table is all that the rules depend on. Bridges are known by their Group, so a new network changes nothing.
type table struct {
	isOn   bool
	peers  []netip.Addr
	cgroup Cgroup
}

// commit replaces the kernel's table in one transaction.
func (t table) commit() (ruleset.Seal, error) {
	return commit(tableName, t.isOn, t.fill)
}

func commit(name string, exists bool, fill func(writer)) (ruleset.Seal, error) {
	if !exists {
		fill = nil
	}
	return ruleset.Commit([]ruleset.Part{{Family: nftables.TableFamilyINet, Table: name}}, func() error { return replace(name, fill) })
}

func (t table) fill(w writer) {
	confined := w.chain("confined")
	w.confine(confined, t.exceptions())
	w.rule(w.base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter), goTo(confined))
	if t.cgroup != (Cgroup{}) {
		w.rule(w.base("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter), isIn(t.cgroup), goTo(confined))
	}
}

// exceptions match the packets that stay in the rehearsal, or respond to a visitor.
func (t table) exceptions() []match {
	all := []match{
		isReply(),
		equals(meta(expr.MetaKeyOIFGROUP), binaryutil.NativeEndian.PutUint32(Group)),
		leavesThrough("lo"),
		leavesThrough(layout.TunnelInterface),
	}
	for _, peer := range t.peers {
		all = append(all, goesTo(peer))
	}
	return all
}
