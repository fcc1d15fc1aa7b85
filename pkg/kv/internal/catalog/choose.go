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
	Cluster  uint64    // if not 0, only this cluster's backups count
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
	var plan Plan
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

// chainFor returns the newest chain that has a snapshot before the point and goes on to it.
func chainFor(chains []*Chain, p Point) (*Chain, error) {
	usable := slices.DeleteFunc(slices.Clone(chains), func(c *Chain) bool {
		return len(c.Snapshots) == 0 || p.Cluster != 0 && c.Cluster != p.Cluster
	})
	if len(usable) == 0 {
		return nil, errors.New("there is no snapshot")
	}
	last := usable[len(usable)-1]
	covering := slices.DeleteFunc(usable, func(c *Chain) bool {
		if p.newest() {
			return c.end().Time.Before(last.start()) && c != last
		}
		first := c.Snapshots[0]
		return !p.Includes(first.Revision, first.Time) || !p.reachedBy(c.end())
	})
	if len(covering) == 0 {
		end := last.end()
		return nil, fmt.Errorf("no backup covers that point; the newest ends with revision %d, at %s", end.Revision, end.Time.UTC().Format(time.RFC3339Nano))
	}
	chosen := covering[len(covering)-1]
	for _, other := range covering {
		if other.Cluster != chosen.Cluster {
			return nil, fmt.Errorf("the backups of the clusters %x and %x both have that point: choose one with --cluster-id", other.Cluster, chosen.Cluster)
		}
	}
	return chosen, nil
}
