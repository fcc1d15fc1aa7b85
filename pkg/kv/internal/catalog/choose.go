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

func (p Point) String() string {
	switch {
	case p.Revision != 0:
		return fmt.Sprint("revision ", p.Revision)
	case !p.Time.IsZero():
		return stamp(p.Time)
	}
	return "a newest state"
}

// A Target is a point in Raft's terms. The zero value is the newest state.
type Target struct {
	Revision int64  // if not 0, the last state that had this revision
	Index    uint64 // if not 0, the state after this entry
}

// Includes reports whether an entry that left the store at a revision is not after the target.
func (t Target) Includes(index uint64, revision int64) bool {
	switch {
	case t.Revision != 0:
		return revision <= t.Revision
	case t.Index != 0:
		return index <= t.Index
	}
	return true
}

// reachedBy reports whether a backup that ends with an object goes at least as far as the target.
func (t Target) reachedBy(end Object) bool {
	switch {
	case t.Revision != 0:
		return end.Revision >= t.Revision
	case t.Index != 0:
		return end.Last >= t.Index
	}
	return false
}

// A Plan is the objects that lead to a target. The last log may go beyond it.
type Plan struct {
	Snapshot Object
	Logs     []Object
	Target   Target
	Highest  int64 // revision in any backup at the same place

	history *History
}

// Earlier returns the plan that reaches the same target from the snapshot before, if the logs allow.
func (p Plan) Earlier() (Plan, bool) {
	at := slices.Index(p.history.Snapshots, p.Snapshot)
	for _, snapshot := range slices.Backward(p.history.Snapshots[:at]) {
		if logs, err := p.history.logsTo(snapshot, p.Target); err == nil {
			p.Snapshot, p.Logs = snapshot, logs
			return p, true
		}
	}
	return p, false
}

// A GapError says that a log is missing. The one after it names it in its header.
type GapError struct {
	After  uint64 // the last entry that is there
	Beyond Object
}

func (e *GapError) Error() string {
	return fmt.Sprintf("the entries %d to %d are missing before %s", e.After+1, e.Beyond.First-1, e.Beyond.Name())
}

// Choose returns the shortest way to a point. It never settles for an earlier one, and does not
// choose between stores: the newer one may be an empty successor.
func Choose(all []*History, p Point, read LabelReader) (Plan, error) {
	var plan Plan
	var chosen, furthest *History
	var failure error
	for _, h := range all {
		if p.Store != 0 && h.Store != p.Store {
			continue
		}
		if furthest == nil || h.End().Revision > furthest.End().Revision {
			furthest = h
		}
		own, err := h.plan(p, read)
		if errors.Is(err, errNotCovered) {
			continue
		}
		if chosen != nil {
			return Plan{}, fmt.Errorf("the backups of the stores %x and %x both have %v: see 'kvctl backup list', and choose one with --store-id", chosen.Store, h.Store, p)
		}
		chosen, plan, failure = h, own, err
	}
	if furthest == nil {
		return Plan{}, errors.New("there are no such backups; 'kvctl backup list' shows what there is")
	}
	if chosen == nil {
		for _, gap := range furthest.Gaps() {
			if gap.After.Revision < p.Revision && p.Revision < gap.Before.Revision {
				return Plan{}, fmt.Errorf("no backup covers %v: %v. See 'kvctl backup list'", p, gap)
			}
		}
		end := furthest.End()
		return Plan{}, fmt.Errorf("no backup covers %v; the last write in them is revision %d, at %s, which a restore without a point gives. See 'kvctl backup list'",
			p, end.Revision, stamp(end.Time))
	}
	for _, h := range all {
		plan.Highest = max(plan.Highest, h.End().Revision)
	}
	return plan, failure
}

// Covers reports whether a point is within a history, even if its restore would fail.
func (h *History) Covers(p Point, read LabelReader) bool {
	_, err := h.plan(p, read)
	return !errors.Is(err, errNotCovered)
}

func (h *History) plan(p Point, read LabelReader) (plan Plan, err error) {
	plan.Target.Revision, plan.history = p.Revision, h
	if p.Revision == 0 && !p.Time.IsZero() {
		plan.Target.Index, err = h.indexAt(p.Time, read)
		if err != nil {
			return plan, err
		}
	}
	newest := plan.Target == Target{}
	earlier := slices.DeleteFunc(slices.Clone(h.Snapshots), func(o Object) bool { return !plan.Target.Includes(o.Last, o.Revision) })
	switch {
	case len(earlier) == 0 && newest:
		return plan, errNoSnapshot(h.End().Chain)
	case len(earlier) == 0, !newest && !plan.Target.reachedBy(h.End()):
		return plan, errNotCovered
	}
	plan.Snapshot = earlier[len(earlier)-1]
	plan.Logs, err = h.logsTo(plan.Snapshot, plan.Target)
	return plan, err
}

// logsTo follows the chain of a snapshot, and other chains only if the target is beyond that.
func (h *History) logsTo(snapshot Object, t Target) (path []Object, err error) {
	end := snapshot
	logs, _ := h.Chain(snapshot).After(snapshot.Last)
	for {
		for _, log := range logs {
			if t.Index != 0 && t.reachedBy(end) {
				return path, nil
			}
			path, end = append(path, log), log
			if !t.Includes(log.Last, log.Revision) {
				return path, nil
			}
		}
		if t.reachedBy(end) || end.Last == h.End().Last {
			return path, nil
		}
		var beyond *Object
		logs, beyond = h.after(end)
		if len(logs) == 0 {
			return nil, h.gap(end, beyond, t)
		}
	}
}

// gap says why there is no way on from an object.
func (h *History) gap(end Object, beyond *Object, t Target) error {
	switch {
	case beyond == nil: // only a later snapshot has it
		return fmt.Errorf("the entries after %s are missing", end.Name())
	case beyond.Chain == end.Chain:
		return &GapError{After: end.Last, Beyond: *beyond}
	case t == Target{}:
		return errNoSnapshot(h.End().Chain)
	}
	return errNotCovered
}

func errNoSnapshot(chain string) error {
	return fmt.Errorf("the snapshot of %s is missing or unfinished: choose an earlier point from 'kvctl backup list'", chain)
}
