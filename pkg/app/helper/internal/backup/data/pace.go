package data

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file measures what a backup costs, and reads those costs for runs.WhyDaily.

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
	r.Cost.Stops = r.Cost.Stops || b.stops
	if !b.saved.Snapshot.IsZero() {
		r.Cost = runs.Cost{Stops: b.stops, Time: b.hourlyTime()}
	}
}

func (b *backup) hourlyTime() time.Duration {
	switch {
	case len(b.owner.Own(b.earlier)) == 0:
		return 0
	case b.isOnlyDump:
		return b.saving
	}
	return max(0, b.saving-b.taken.took)
}

// isHourly takes the tasks of the group's services on this node, and those services. In doubt the backups are daily.
func isHourly(ctx context.Context, tasks []*task, services []project.Service) bool {
	var candidates []runs.Candidate
	for i, s := range services {
		if !s.Tasks().MayBeHourly() {
			continue
		}
		record, err := tasks[i].Read(ctx, tasks[i].store)
		if err != nil {
			return false
		}
		candidates = append(candidates, runs.Candidate{Service: s.Name, Backup: *s.Tasks().Backup, Record: record})
	}
	return runs.WhyDaily(candidates) == ""
}
