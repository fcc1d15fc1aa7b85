package catalog

import (
	"cmp"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A History is the chains of one store. An index means the same entry in all of them, so indexes
// order them. The times in their names are only what some member's clock said.
type History struct {
	Store           uint64
	Chains          []*Chain // the one that reaches furthest is the last
	Snapshots, Logs []Object // of all chains, by index
}

// Histories sorts chains by their stores, which come in the order of their first chains.
func Histories(chains []*Chain) []*History {
	var all []*History
	for _, c := range chains {
		h := Find(all, c.Store)
		if h == nil {
			h = &History{Store: c.Store}
			all = append(all, h)
		}
		h.Chains = append(h.Chains, c)
		h.Snapshots = append(h.Snapshots, c.Snapshots...)
		h.Logs = append(h.Logs, c.Logs...)
	}
	for _, h := range all {
		slices.SortStableFunc(h.Chains, func(a, b *Chain) int { return byIndex(a.End(), b.End()) })
		slices.SortStableFunc(h.Snapshots, byIndex)
		slices.SortStableFunc(h.Logs, byIndex)
	}
	return all
}

func byIndex(a, b Object) int { return cmp.Compare(a.Last, b.Last) }

// Find returns the history of a store, or nil.
func Find(all []*History, store uint64) *History {
	return lists.First(all, func(h *History) bool { return h.Store == store })
}

// End returns the object that reaches furthest.
func (h *History) End() Object { return h.Chains[len(h.Chains)-1].End() }

// Chain returns the chain that an object of the history is in.
func (h *History) Chain(o Object) *Chain {
	return h.Chains[slices.IndexFunc(h.Chains, func(c *Chain) bool { return c.Name == o.Chain })]
}

// after is Chain.After for the chain of an object or, where that has nothing next, for another.
func (h *History) after(o Object) (logs []Object, beyond *Object) {
	for _, c := range append([]*Chain{h.Chain(o)}, h.Chains...) {
		logs, gap := c.After(o.Last)
		if len(logs) > 0 {
			return logs, nil
		}
		beyond = cmp.Or(beyond, gap)
	}
	return nil, beyond
}
