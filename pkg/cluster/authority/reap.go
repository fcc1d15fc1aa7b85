package authority

import (
	"context"
	"maps"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// A fate is what reaping does with a node.
type fate int

const (
	spared  fate = iota
	marked       // DownSince begins
	cleared      // DownSince ends
	reaped
)

func fateOf(e registry.Entry, settings registry.Settings, now time.Time) fate {
	_, reserved := settings.Reserved[e.Name]
	reapable := settings.ReapAfter > 0 && !e.Replica && !reserved
	down := reapable && e.Status == nil
	switch {
	case !down && e.DownSince.IsZero():
		return spared
	case !down:
		return cleared
	case e.DownSince.IsZero():
		return marked
	case min(now.Sub(e.DownSince), now.Sub(settings.TakenOver)) >= settings.ReapAfter:
		return reaped
	}
	return spared
}

// Reap notes which watchers are down, and removes those that have been for Settings.ReapAfter. It
// returns their names. The caller must have given the nodes time to connect to the store.
func (a Authority) Reap(ctx context.Context) (removed []string, err error) {
	keys, err := registry.ReadKeys(ctx, a.Store)
	if err != nil {
		return nil, err
	}
	entries, _, err := registry.List(ctx, a.Store)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(a.SeenUp, func(_ string, at time.Time) bool { return time.Since(at) >= keys.Settings.ReapAfter })
	for _, e := range entries {
		if e.Status != nil && a.SeenUp != nil {
			a.SeenUp[e.Name] = time.Now()
		}
		_, upLately := a.SeenUp[e.Name]
		due := fateOf(e, keys.Settings, a.Now())
		tooEarly := due == reaped && upLately
		if due == spared || tooEarly {
			continue
		}
		decided, err := a.reap(ctx, e.Name)
		if err != nil {
			return removed, err
		}
		if decided == reaped {
			removed = append(removed, e.Name)
		}
	}
	return removed, nil
}

// reap decides again, in a transaction: the node may have returned, or another replica been faster.
func (a Authority) reap(ctx context.Context, name string) (decided fate, err error) {
	_, err = a.update(ctx, func(s *snapshot, c *change) error {
		decided = spared
		n, _, err := registry.Get(ctx, a.Store, name)
		if err == registry.UnknownError(name) {
			return nil
		}
		if err != nil {
			return err
		}
		live, err := registry.Live.At(name).Range().Count(ctx, a.Store)
		if err != nil {
			return err
		}
		e := registry.Entry{Node: n}
		if live > 0 {
			e.Status = &registry.Status{}
		}
		decided = fateOf(e, s.settings, a.Now())
		c.isQuiet = decided != reaped
		switch decided {
		case marked:
			n.DownSince = a.Now().UTC()
			c.add(registry.Nodes.At(name).Put(n))
		case cleared:
			n.DownSince = time.Time{}
			c.add(registry.Nodes.At(name).Put(n))
		case reaped:
			a.evict(s, c, n)
			c.putTrust(s)
		}
		return nil
	})
	return decided, err
}
