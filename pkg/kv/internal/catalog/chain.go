package catalog

import (
	"cmp"
	"slices"
)

// A Chain is the objects of one directory.
type Chain struct {
	Name            string
	Store           uint64
	Snapshots, Logs []Object // by index. Logs overlap where two members have both shipped them
}

// Chains sorts objects into their chains, by name.
func Chains(objects []Object) []*Chain {
	objects = slices.Clone(objects)
	slices.SortFunc(objects, func(a, b Object) int {
		return cmp.Or(cmp.Compare(a.Chain, b.Chain), cmp.Compare(a.Last, b.Last), cmp.Compare(a.First, b.First))
	})
	var chains []*Chain
	for _, o := range objects {
		if len(chains) == 0 || chains[len(chains)-1].Name != o.Chain {
			chains = append(chains, &Chain{Name: o.Chain, Store: o.Store()})
		}
		c := chains[len(chains)-1]
		if o.Kind == Snapshot {
			c.Snapshots = append(c.Snapshots, o)
		} else {
			c.Logs = append(c.Logs, o)
		}
	}
	return chains
}

// Objects returns the snapshots and the logs.
func (c *Chain) Objects() []Object { return slices.Concat(c.Snapshots, c.Logs) }

// End returns the object that reaches furthest.
func (c *Chain) End() Object {
	return slices.MaxFunc(c.Objects(), byIndex)
}

// After returns the logs that continue from an index without a gap, and the first one beyond a gap, if any.
func (c *Chain) After(index uint64) (logs []Object, beyond *Object) {
	for i, log := range c.Logs {
		switch {
		case log.Last <= index:
		case log.First <= index+1:
			logs, index, beyond = append(logs, log), log.Last, nil
		case beyond == nil || log.First < beyond.First:
			beyond = &c.Logs[i]
		}
	}
	return logs, beyond
}

// A Span is a range of points, all of which can be restored.
type Span struct {
	From, To Object // a snapshot, and the object that the span ends with
}

// Spans returns what a chain can restore, the oldest first. There are several if logs are missing.
func (c *Chain) Spans() []Span {
	var spans []Span
	for _, snapshot := range c.Snapshots {
		if n := len(spans); n > 0 && snapshot.Last <= spans[n-1].To.Last {
			continue
		}
		span := Span{From: snapshot, To: snapshot}
		if logs, _ := c.After(snapshot.Last); len(logs) > 0 {
			span.To = logs[len(logs)-1]
		}
		spans = append(spans, span)
	}
	return spans
}
