package confine

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/nft"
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

func commit(name string, exists bool, fill func(nft.Writer)) (ruleset.Seal, error) {
	if !exists {
		fill = nil
	}
	return ruleset.Commit([]ruleset.Part{{Family: nftables.TableFamilyINet, Table: name}}, func() error { return replace(name, fill) })
}

func (t table) fill(w nft.Writer) {
	confined := w.Chain("confined")
	rejectAllBut(w, confined, t.exceptions())
	w.Rule(w.Filter("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter), nft.Goto(confined.Name))
	if t.cgroup != (Cgroup{}) {
		w.Rule(w.Filter("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter), isIn(t.cgroup), nft.Goto(confined.Name))
	}
}

// exceptions match the packets that stay in the rehearsal, or respond to a visitor.
func (t table) exceptions() []nft.Match {
	all := []nft.Match{
		nft.IsReply(),
		nft.Meta(expr.MetaKeyOIFGROUP).Is(nft.Word(Group)...),
		nft.LeavesThrough("lo"),
		nft.LeavesThrough(layout.TunnelInterface),
	}
	return append(all, lists.Map(t.peers, nft.To)...)
}
