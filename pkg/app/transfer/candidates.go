package transfer

import (
	"slices"
	"strconv"
	"time"
)

// This file decides whether a restore may take a service's latest snapshot unasked. See docs/adr/0153-restores.md.

// recently is how long the start of an installation or the end of another cluster's backups puts later snapshots in doubt.
const recently = 7 * 24 * time.Hour

// A Past is what a group's history says about the data in the latest snapshot of its own cluster. Zero values are not known.
type Past struct {
	// Began is when a restore has brought that data or, with FromNothing, when the service has started without any.
	Began       time.Time
	FromNothing bool
	// Harmed is the time of a revision that may have damaged it. Harm completes the sentence "the snapshot ...".
	Harmed time.Time
	Harm   string
	// Restored is the ID of the snapshot whose data a restore has since put in its place.
	Restored string
}

// A Candidate is a snapshot that the operator may mean.
type Candidate struct {
	Snapshot
	Reasons []string
}

// Latest returns the last snapshot of its own cluster, or else of any, or the zero value.
func (o Owner) Latest(all []Snapshot) Snapshot {
	return o.last(all, func(Snapshot) bool { return true })
}

// last is Latest among the snapshots that match.
func (o Owner) last(all []Snapshot, matches func(Snapshot) bool) Snapshot {
	for _, s := range slices.Backward(slices.Concat(o.Complete(all), o.Own(all))) {
		if matches(s) {
			return s
		}
	}
	return Snapshot{}
}

// Candidates returns the snapshots among which the operator has to choose, newest first, or none if the latest is in no doubt.
func (o Owner) Candidates(all []Snapshot, past Past) []Candidate {
	latest := o.Latest(all)
	found := []Candidate{{latest, []string{"the latest"}}}
	if latest.Tag(ClusterTag) == o.Cluster {
		found[0].Reasons[0] += " of this cluster"
	} else {
		past = Past{}
	}
	offer := func(s Snapshot, doubt, reason string) {
		if s.ID == "" || s.ID == latest.ID {
			return
		}
		at := slices.IndexFunc(found, func(c Candidate) bool { return c.ID == s.ID })
		if at < 0 {
			at, found = len(found), append(found, Candidate{Snapshot: s})
		}
		found[at].Reasons = append(found[at].Reasons, reason)
		if doubt != "" {
			found[0].Reasons = append(found[0].Reasons, doubt)
		}
	}
	for _, s := range o.rivals(all, latest, past) {
		offer(s, "", "the latest of another cluster")
	}
	offer(o.last(all, func(s Snapshot) bool { return s.Time.Before(past.Harmed) }), "it "+past.Harm, "the last before that revision")
	if past.Restored != "" {
		offer(o.last(all, func(s Snapshot) bool { return s.HasID(past.Restored) }), "a restore has since replaced its data", "the one that was restored then")
	}
	if past.FromNothing && latest.Time.Sub(past.Began) < recently {
		isEarlierData := func(s Snapshot) bool { return s.Time.Before(past.Began) && !s.isEmpty() }
		offer(o.last(all, isEarlierData), "it is of an installation that has started without data", "the last before that installation")
	}
	if latest.isEmpty() {
		hasMore := func(s Snapshot) bool { return !s.isEmpty() && (s.tables() > 0 || s.Bytes() > latest.Bytes()) }
		offer(o.last(all, hasMore), "its data is no more than that of a new instance", "the last with data")
	}
	if slices.Contains(latest.Tags, StateTag+Shrunk) {
		offer(o.Baseline(all), "the data had suddenly shrunk", "the last of the full size")
	}
	if slices.Contains(latest.Tags, StateTag+Partial) {
		offer(o.Baseline(all), "it lacks a volume or a directory", "the last that lacks nothing")
	}
	if len(found) == 1 {
		return nil
	}
	slices.SortStableFunc(found, func(a, b Candidate) int { return b.Time.Compare(a.Time) })
	return found
}

// rivals returns the last snapshot of each other cluster that may have writes which the latest lacks.
func (o Owner) rivals(all []Snapshot, latest Snapshot, past Past) (found []Snapshot) {
	seen := map[string]bool{latest.Tag(ClusterTag): true}
	hasNoOwn := latest.Tag(ClusterTag) != o.Cluster // so any of the others may only have rehearsed a restore
	for _, s := range slices.Backward(o.Complete(all)) {
		if seen[s.Tag(ClusterTag)] {
			continue
		}
		seen[s.Tag(ClusterTag)] = true
		// This cluster may be a rehearsal, whose nightly backup came after the last one of the cluster that it replaces.
		// But a recovery of the store also changes the ID, while the data stays. So that doubt ends.
		wasRestored := !past.Began.IsZero() && !past.FromNothing
		hasGoneOn := wasRestored && s.Time.After(past.Began) && latest.Time.Sub(s.Time) < recently
		if hasNoOwn || s.Time.After(latest.Time) || hasGoneOn {
			found = append(found, s)
		}
	}
	return found
}

func (s Snapshot) isEmpty() bool { return s.Trial() == Empty || s.Tag(TablesTag) == "0" }

func (s Snapshot) tables() int {
	count, _ := strconv.Atoi(s.Tag(TablesTag)) // most have no such tag
	return count
}
