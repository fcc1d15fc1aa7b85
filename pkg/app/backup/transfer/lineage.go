package transfer

import (
	"slices"
	"time"
)

// This file has what follows when one cluster has taken the place of another, whose server may come back and go on saving.

// Bequest returns the owner's snapshots from which a cluster that has replaced it at some time may still have to restore.
// It returns none once another cluster has a whole snapshot of its own.
func (o Owner) Bequest(all []Snapshot, replaced time.Time) []Snapshot {
	isOfSuccessor := func(s Snapshot) bool {
		isGood := s.Tag(StateTag) == "" && s.Trial() != Failed && !s.IsEmpty()
		return isGood && s.Tag(ClusterTag) != o.Cluster && s.Time.After(replaced)
	}
	if slices.ContainsFunc(o.Complete(all), isOfSuccessor) {
		return nil
	}
	return slices.DeleteFunc(o.Own(all), func(s Snapshot) bool { return s.Time.After(replaced) })
}
