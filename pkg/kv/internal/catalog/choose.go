package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A Point is the state to restore. The zero value is the newest one.
type Point struct {
	Revision int64     // if not 0, the last state that had this revision
	Time     time.Time // if not zero, the state at this time
	Store    uint64    // if not 0, only this store's backups count
}

// Includes reports whether something that left the store at a revision, at a time, is not after the point.
func (p Point) Includes(revision int64, at time.Time) bool {
	switch {
	case p.Revision != 0:
		return revision <= p.Revision
	case !p.Time.IsZero():
		return !at.After(p.Time)
	}
	return true
}

// reachedBy reports whether a backup that ends with an object goes at least as far as the point.
func (p Point) reachedBy(end Object) bool {
	switch {
	case p.Revision != 0:
		return end.Revision >= p.Revision
	case !p.Time.IsZero():
		return !end.Time.Before(p.Time)
	}
	return false
}

func (p Point) newest() bool { return p.Revision == 0 && p.Time.IsZero() }

// A Plan is the objects that lead to a point. The last log may go beyond it.
type Plan struct {
	Snapshot Object
	Logs     []Object
	Highest  int64 // revision in any backup at the same place
}

// A GapError says that a log is missing. The one after it names it in its header.
type GapError struct {
	After  uint64 // the last entry that is there
	Beyond Object
}

func (e *GapError) Error() string {
	return fmt.Sprintf("the entries %d to %d are missing before %s", e.After+1, e.Beyond.First-1, e.Beyond.Name())
}

// Choose returns the shortest way to a point. It never settles for an earlier one.
func Choose(chains []*Chain, p Point) (Plan, error) {
	c, err := chainFor(chains, p)
	if err != nil {
		return Plan{}, err
	}
	plan := Plan{Highest: highest(chains)}
	for _, snapshot := range c.Snapshots {
		if p.Includes(snapshot.Revision, snapshot.Time) {
			plan.Snapshot = snapshot
		}
	}
	logs, beyond := c.After(plan.Snapshot.Last)
	end := plan.Snapshot
	for _, log := range logs {
		plan.Logs, end = append(plan.Logs, log), log
		if !p.Includes(log.Revision, log.Time) {
			return plan, nil
		}
	}
	if beyond != nil && !p.reachedBy(end) {
		return Plan{}, &GapError{After: end.Last, Beyond: *beyond}
	}
	if !p.newest() && !p.reachedBy(end) { // only a later snapshot has it
		return Plan{}, fmt.Errorf("the entries after %s are missing", end.Name())
	}
	return plan, nil
}

// chainFor returns the chain that reaches furthest among those that have a snapshot before the
// point and go on to it. It does not choose between stores: the newer one may be an empty successor.
func chainFor(chains []*Chain, p Point) (*Chain, error) {
	chains = slices.DeleteFunc(slices.Clone(chains), func(c *Chain) bool { return p.Store != 0 && c.Store != p.Store })
	slices.SortStableFunc(chains, func(a, b *Chain) int { return a.end().Time.Compare(b.end().Time) })
	if len(chains) == 0 {
		return nil, errors.New("there are no such backups; 'kvctl backup list' shows what there is")
	}
	covering := slices.DeleteFunc(slices.Clone(chains), func(c *Chain) bool { return !p.newest() && !c.covers(p) })
	if len(covering) == 0 {
		end := chains[len(chains)-1].end()
		return nil, fmt.Errorf("no backup covers %v; the last write in them is revision %d, at %s, which a restore without a point gives. See 'kvctl backup list'",
			p, end.Revision, end.Time.UTC().Format(time.RFC3339Nano))
	}
	chosen := covering[len(covering)-1]
	for _, other := range covering {
		if other.Store != chosen.Store {
			return nil, fmt.Errorf("the backups of the stores %x and %x both have %v: see 'kvctl backup list', and choose one with --store-id", other.Store, chosen.Store, p)
		}
	}
	if len(chosen.Snapshots) == 0 {
		return nil, fmt.Errorf("the snapshot of %s is missing or unfinished: choose an earlier point from 'kvctl backup list'", chosen.Name)
	}
	return chosen, nil
}

func (c *Chain) covers(p Point) bool {
	return len(c.Snapshots) > 0 && p.Includes(c.Snapshots[0].Revision, c.Snapshots[0].Time) && p.reachedBy(c.end())
}

func (p Point) String() string {
	switch {
	case p.Revision != 0:
		return fmt.Sprint("revision ", p.Revision)
	case !p.Time.IsZero():
		return p.Time.UTC().Format(time.RFC3339Nano)
	}
	return "a newest state"
}

// highest returns the highest revision in any backup.
func highest(chains []*Chain) (revision int64) {
	for _, c := range chains {
		revision = max(revision, c.end().Revision)
	}
	return revision
}
