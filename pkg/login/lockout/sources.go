package lockout

import (
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// narrow returns a rule with only the sources that limit has too, and whether any are left.
// Sources of different kinds, such as an address and `nodes`, have nothing in common.
func narrow(r, limit rules.Rule) (rules.Rule, bool) {
	if r.IsOn(limit.Interface) {
		r.Interface = limit.Interface
	} else if !limit.IsOn(r.Interface) {
		return r, false
	}
	if limit.FromAnywhere() {
		return r, true
	}
	if r.FromAnywhere() {
		r.Networks, r.Nodes, r.Containers = limit.Networks, limit.Nodes, limit.Containers
		return r, true
	}
	r.Networks, r.Nodes = commonNetworks(r.Networks, limit.Networks), commonNodes(r.Nodes, limit.Nodes)
	r.Containers = r.Containers && limit.Containers
	return r, !r.FromAnywhere()
}

func commonNetworks(these, those []netip.Prefix) (common []netip.Prefix) {
	for _, a := range these {
		for _, b := range those {
			smaller := a
			if b.Bits() > a.Bits() {
				smaller = b
			}
			if a.Overlaps(b) && !slices.Contains(common, smaller) {
				common = append(common, smaller)
			}
		}
	}
	return common
}

func commonNodes(a, b *labels.Selector) *labels.Selector {
	text := func(s *labels.Selector) string { return rules.Rule{Nodes: s}.String() }
	switch all := text(new(labels.Selector)); {
	case a == nil || b == nil:
		return nil
	case text(a) == all:
		return b
	case text(b) == all || text(a) == text(b):
		return a
	}
	return nil
}
