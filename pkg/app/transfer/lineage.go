package transfer

import (
	"slices"
	"time"
)

// This file has what follows when one cluster has taken the place of another, whose server may come back and go on saving.

// Stray is a whole tag that only Mark gives: the snapshot's cluster had been replaced when it made the snapshot.
const Stray = "saved=after-replacement"

// IsStray reports whether the snapshot has the tag Stray. Only its ID then chooses it.
func (s Snapshot) IsStray() bool { return slices.Contains(s.Tags, Stray) }

// Replaced says when clusters were replaced, by their IDs.
type Replaced map[string]time.Time

// Mark returns all snapshots, with the tag Stray where that applies.
func (r Replaced) Mark(all []Snapshot) []Snapshot {
	marked := slices.Clone(all)
	for i, s := range marked {
		at, wasReplaced := r[s.Tag(ClusterTag)]
		if wasReplaced && s.Time.After(at) && !s.IsStray() {
			marked[i].Tags = append(slices.Clip(s.Tags), Stray)
		}
	}
	return marked
}

// Line returns the snapshots of a cluster, and the snapshots that its ancestors made before they were replaced.
func (r Replaced) Line(all []Snapshot, cluster string) []Snapshot {
	return slices.DeleteFunc(r.Mark(all), func(s Snapshot) bool {
		_, isOfAncestor := r[s.Tag(ClusterTag)]
		return s.IsStray() || !isOfAncestor && s.Tag(ClusterTag) != cluster
	})
}

// Bequest returns the owner's snapshots from which a cluster that has replaced it at some time may still have to restore.
// It returns none once another cluster has a whole snapshot of its own.
func (o Owner) Bequest(all []Snapshot, replaced time.Time) []Snapshot {
	isOfSuccessor := func(s Snapshot) bool {
		isGood := s.Tag(StateTag) == "" && s.Trial() != Failed && !s.isEmpty()
		return isGood && s.Tag(ClusterTag) != o.Cluster && s.Time.After(replaced)
	}
	if slices.ContainsFunc(o.Complete(all), isOfSuccessor) {
		return nil
	}
	return slices.DeleteFunc(o.Own(all), func(s Snapshot) bool { return s.Time.After(replaced) })
}
