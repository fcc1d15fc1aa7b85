package save

import (
	"time"

	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file measures what a backup costs, for runs.WhyDaily.

// timeSaving adds to each backup's saving what its own steps take until the result is called.
func timeSaving(all []*backup) (stop func()) {
	for _, b := range all {
		b.saving += b.limit.left
	}
	return func() {
		for _, b := range all {
			b.saving -= b.limit.left
		}
	}
}

// noteWithCost is note with the runs.Cost. The time of a backup that has failed says nothing, as when its destination is down.
func (b *backup) noteWithCost(r *runs.Record) {
	b.note(r)
	r.Cost.Stops = r.Cost.Stops || b.capture.stops
	if !b.saved.Snapshot.IsZero() {
		r.Cost = runs.Cost{Stops: b.capture.stops, Time: b.hourlyTime()}
	}
}

func (b *backup) hourlyTime() time.Duration {
	switch {
	case len(b.repo.Owner.Own(b.earlier)) == 0:
		return 0
	case b.db.isOnlyDump:
		return b.saving
	}
	return max(0, b.saving-b.taken.took)
}
