package runs

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// The cluster's backups are all due at once. This file has a node start one group after the other, which spares its
// memory and its disk. A backup that waits has no process, and no claim in the store.

// ScheduleLock is the file in a group's directory that is locked from the claim of its backups to their record.
// Take it BEFORE project.DataLock.
const ScheduleLock = "schedule.lock"

const (
	// restartDelay keeps a run that cannot begin from being started at every look.
	restartDelay = 30 * time.Second
	// patience is how long a run keeps the other groups waiting, because it may hang.
	patience = 2 * time.Hour
	// shortPatience holds instead for a group that has waited that long, because several runs may hang.
	shortPatience = maxHourlyTime
)

// A demand is what one look finds of the backups that a group inherits.
type demand struct {
	isDue bool
	isNew bool // the record lacks the schedule, which a run that saves nothing adds
	// isClaimed says that the record has a run, which is interrupted unless hasProcess.
	isClaimed  bool
	began      time.Time // when that run did
	hasProcess bool
}

// with adds the record of a service.
func (d demand) with(r Record, schedule string, now time.Time) demand {
	_, isDue := r.BeginBackup(schedule, now)
	d.isDue = d.isDue || isDue
	d.isNew = d.isNew || !r.follows(schedule, now)
	if r.Running && (!d.isClaimed || r.Began.After(d.began)) {
		d.isClaimed, d.began = true, r.Began
	}
	return d
}

func (d demand) isRunning() bool { return d.isClaimed && d.hasProcess }

// A queueEntry is what a queue remembers of a group. What runs is not remembered, so it outlasts a restart of noded.
type queueEntry struct {
	waitsSince time.Time // zero unless the group needs a run
	started    time.Time
	queued     time.Time // when it last waited for its first start
}

// hadTurn reports whether the group was started, and still needs that run.
func (p queueEntry) hadTurn() bool { return !p.waitsSince.IsZero() && !p.started.Before(p.waitsSince) }

// A queue has the places by group.
type queue map[string]queueEntry

// next returns the group to start now, or "". It also reports whether others wait.
func (q queue) next(demands map[string]demand, now time.Time) (group string, othersWait bool) {
	maps.DeleteFunc(q, func(name string, _ queueEntry) bool { _, isKnown := demands[name]; return !isKnown })
	var waiting []string
	isStarting, youngestRun := false, patience
	for name, d := range demands {
		p := q[name]
		sinceStart := now.Sub(p.started).Abs()
		isInterrupted := d.isClaimed && !d.hasProcess && sinceStart >= RetryDelay
		needsRun := !d.isRunning() && (d.isDue || d.isNew || isInterrupted)
		if !needsRun {
			p.waitsSince = time.Time{}
		} else if p.waitsSince.IsZero() {
			p.waitsSince = now
		}
		q[name] = p
		switch {
		case d.isRunning():
			youngestRun = min(youngestRun, now.Sub(d.began).Abs())
		case sinceStart < restartDelay:
			isStarting = isStarting || p.hadTurn()
		case needsRun && !d.hasProcess:
			waiting = append(waiting, name)
		}
	}
	slices.SortFunc(waiting, func(a, b string) int { return cmp.Or(q[a].started.Compare(q[b].started), cmp.Compare(a, b)) })
	for _, name := range waiting {
		p := q[name]
		limit := patience
		if now.Sub(p.waitsSince) >= patience {
			limit = shortPatience
		}
		isBehindRun := demands[name].isDue && youngestRun < limit // a run that saves nothing is brief
		if !p.hadTurn() {
			p.queued = now
		}
		if group == "" && !isStarting && !isBehindRun {
			group, p.started = name, now
		} else {
			othersWait = true
		}
		q[name] = p
	}
	return group, othersWait
}

// excuses reports whether a group is late only because others have gone first.
func (q queue) excuses(group string, now time.Time) bool {
	p := q[group]
	return !p.waitsSince.IsZero() && now.Sub(p.queued).Abs() < grace && now.Sub(p.waitsSince) < minBackupTime
}
